package main

// This file has what the workloads of Iceberg tables share. Each round has new nodes, whose store is a directory.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/protocol/config"
)

var icebergWorkloads = []workload{
	{
		name: "tables-cpu", what: "ottla and Spark Structured Streaming write 400 MB to a table, in each mode",
		variants: ottlaOnly, sandboxed: tableCPU{bytes: 400e6}.load,
		targets: map[string]figureTarget{
			config.TableKeyValue + tableCPURatio: {atMost: 0.2}, config.TableSchema + tableCPURatio: {atMost: 0.2},
		},
	},
	{
		name: "tables-latency", what: "a producer's p99 without a table, with one, and beside a backfill",
		variants: ottlaOnly, sandboxed: tableLatency{bytes: 400e6}.load, cold: true,
		targets: map[string]figureTarget{tableDisturbance: {atMost: 1.5}, backfillDisturbance: {atMost: 1.5}},
	},
	{
		name: "tables-upsert", what: "updates of a table with 1 and with 10 million keys, beside Spark's MERGE",
		variants: ottlaOnly, sandboxed: tableUpserts{}.load, cold: true,
	},
	{
		name: "tables-json", what: "a table that follows steady JSON, beside one with a registered schema",
		variants: ottlaOnly, sandboxed: loadFollowing, targets: map[string]figureTarget{followingCost: {atMost: 1.2}},
	},
	{
		name: "tables-widening", what: "the widening of a column with 1 and with 10 million rows",
		variants: ottlaOnly, sandboxed: loadWidening, cold: true,
	},
	{
		name: "tables-memory", what: "the memory of a node with 10 and with 100 busy topics, without and with tables",
		variants: ottlaOnly, sandboxed: loadTableMemory, cold: true,
	},
}

const (
	tablePartitions = 4
	eventSchema     = `{"type": "record", "name": "Event", "fields": [
		{"name": "id", "type": "long"}, {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
		{"name": "customer", "type": "string"}, {"name": "country", "type": "string"},
		{"name": "session", "type": "string"}, {"name": "page", "type": "string"}, {"name": "agent", "type": "string"},
		{"name": "amount", "type": "double"}, {"name": "quantity", "type": ["null", "int"]},
		{"name": "tags", "type": {"type": "array", "items": "string"}}]}`
)

// appendEvent appends about 200 bytes of eventSchema. Some fields have few values, and others never repeat.
func appendEvent(b []byte, id int64, random *rand.Rand) []byte {
	text := func(format string, args ...any) {
		s := fmt.Sprintf(format, args...)
		b = append(binary.AppendVarint(b, int64(len(s))), s...)
	}
	b = binary.AppendVarint(binary.AppendVarint(b, id), 1_800_000_000_000+id)
	text("customer-%d", random.IntN(1e6))
	text("C%d", random.IntN(50))
	text("%016x%016x", random.Uint64(), random.Uint64())
	text("https://shop.example/products/%d?campaign=%d", random.IntN(1e5), random.IntN(100))
	text("Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/%d.0", random.IntN(200))
	b = binary.LittleEndian.AppendUint64(b, math.Float64bits(float64(random.IntN(1e5))/100))
	b = binary.AppendVarint(binary.AppendVarint(b, 1), random.Int64N(10)) // the union's second branch
	b = binary.AppendVarint(b, 2)
	text("tag-%d", random.IntN(20))
	text("tag-%d", random.IntN(500))
	return append(b, 0)
}

// tableNode is a single node with topics of events.
type tableNode struct {
	*tieredCluster
	broker   broker
	producer *kgo.Client
	random   *rand.Rand
	schemaID int32
	records  map[string]int64 // produced, by topic
}

// onTableNode measures on a new node.
func onTableNode(
	ctx context.Context, commitInterval time.Duration, measure func(*tableNode) ([]figure, error),
) (_ []figure, err error) {
	setting := fmt.Sprint("ottla.iceberg.commit.interval.ms=", commitInterval.Milliseconds())
	c, err := startTieredNode(ctx, []string{"--set", setting})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	n := &tableNode{
		tieredCluster: c, broker: c.nodes[0].broker, random: rand.New(rand.NewPCG(1, 1)), records: map[string]int64{},
	}
	n.producer, err = kgo.NewClient(kgo.SeedBrokers(n.broker.address), kgo.ProducerBatchMaxBytes(128<<10),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(pollInterval))
	if err != nil {
		return nil, err
	}
	defer n.producer.Close()
	return measure(n)
}

// createEvents creates a topic without a table, and registers its schema.
func (n *tableNode) createEvents(ctx context.Context, topic string) error {
	s := api.Schema{Subject: topic + "-value", Content: api.Content{Text: eventSchema}}
	s, err := client.OverKafka(n.client).Register(ctx, s, false)
	if err != nil {
		return fmt.Errorf("register the schema of %s: %w", topic, err)
	}
	n.schemaID = *s.ID
	return n.create(ctx, topic, tablePartitions, nil)
}

func (n *tableNode) event(topic string, id int64) *kgo.Record {
	value := appendEvent(schema.AppendID(make([]byte, 0, 256), n.schemaID), id, n.random)
	return &kgo.Record{Topic: topic, Key: binary.BigEndian.AppendUint64(nil, uint64(id)), Value: value}
}

// sendEvents produces so many bytes of keys and values to each topic.
func (n *tableNode) sendEvents(ctx context.Context, bytes float64, topics ...string) error {
	sent := kgo.AbortingFirstErrPromise(n.producer)
	for _, topic := range topics {
		for left := int(bytes); left > 0; n.records[topic]++ {
			r := n.event(topic, n.records[topic])
			left -= len(r.Key) + len(r.Value)
			n.producer.Produce(ctx, r, sent.Promise())
		}
	}
	return sent.Err()
}

// loadEvents creates and fills a topic without a table.
func (n *tableNode) loadEvents(ctx context.Context, topic string, bytes float64) error {
	if err := n.createEvents(ctx, topic); err != nil {
		return err
	}
	defer flushPageCache()
	return n.sendEvents(ctx, bytes, topic)
}

// backfill gives a topic a table, and returns when that has all its records.
func (n *tableNode) backfill(ctx context.Context, topic, mode string) error {
	if err := n.configure(ctx, topic, map[string]*string{config.IcebergMode: &mode}); err != nil {
		return err
	}
	return n.flush(ctx, topic)
}

// checkTable fails unless a topic's table has a row for each record. It returns the size of the data files.
func (n *tableNode) checkTable(ctx context.Context, topic string) (bytes int64, err error) {
	status, err := storageadmin.DescribeStorage(ctx, n.client, topic)
	if err != nil {
		return 0, err
	}
	if len(status.Tables) != 1 || status.Tables[0].Rows != n.records[topic] {
		return 0, fmt.Errorf("topic %s has %d records, and the table %+v", topic, n.records[topic], status.Tables)
	}
	return status.Tables[0].Bytes, nil
}
