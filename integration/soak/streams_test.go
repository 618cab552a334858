//go:build soak

package soak

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/txnclient"
)

const (
	partitions    = 3
	clientLife    = 20 * time.Second
	compactionLag = 2 * time.Minute
	lastingKeys   = 20 // the first records of a compacted stream, whose keys get no tombstone
)

// stream is a topic that lives for the whole run. Its writer sends record N to every partition, and then
// N+1. A group follows it, and an audit reads all that is left of it again and again.
type stream struct {
	*soak
	topic                              string
	configs                            []string
	compacted, transactional, mirrored bool
	groupOptions                       []kgo.Opt

	latest   link         // of the record that the writer has sent last
	acked    atomic.Int64 // N of the latest acknowledged record
	followed [partitions]cursor
}

func (s *soak) createStreams() []*stream {
	const tiered, json = "remote.storage.enable=true", "ottla.iceberg.mode=json"
	streams := []*stream{
		{topic: "plain"},
		{topic: "tiered", configs: []string{tiered}, transactional: true},
		{topic: "diskless", configs: []string{"diskless.enable=true"}},
		{topic: "compacted", configs: []string{tiered}, compacted: true},
		{topic: "table", configs: []string{json, fmt.Sprint("ottla.iceberg.retention.ms=", retention.Milliseconds())}},
		{topic: "upserts", configs: []string{json, "ottla.iceberg.upsert=true"}, compacted: true},
		{topic: "mirrored", mirrored: true},
	}
	for i, st := range streams {
		st.soak = s
		if i%2 == 1 {
			st.groupOptions = []kgo.Opt{kgo.ServerSideBalancer()}
		}
		if st.compacted {
			st.configs = append(st.configs, "cleanup.policy=compact",
				fmt.Sprint("min.compaction.lag.ms=", compactionLag.Milliseconds()))
		}
		if st.mirrored {
			s.source.Ottla(topicCreate(st.topic, st.configs)...)
		} else {
			s.Ottla(topicCreate(st.topic, st.configs)...)
		}
	}
	s.Ottla("mirror", "create", "source", "--from", s.source.Brokers(), "--topics", "mirrored", "--skip-acls")
	s.Ottla("mirror", "status", "source", "--wait", "2m")
	return streams
}

func topicCreate(topic string, configs []string) []string {
	args := []string{"topic", "create", topic, "--partitions", fmt.Sprint(partitions)}
	for _, config := range configs {
		args = append(args, "--config", config)
	}
	return args
}

func (st *stream) start() {
	st.repeat("write-"+st.topic, time.Second, st.write)
	st.repeat("follow-"+st.topic, time.Second, st.follow)
	st.repeat("audit-"+st.topic, time.Minute, st.audit)
}

// write is the life of one producer. Every fifth of its transactions is aborted.
func (st *stream) write(ctx context.Context, name string) error {
	options := []kgo.Opt{kgo.DefaultProduceTopic(st.topic), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if st.transactional {
		options = append(options, kgo.TransactionalID(name))
	}
	if st.mirrored {
		options = append(options, kgo.SeedBrokers(st.source.Brokers()))
	}
	return st.withClient(name, func(client *kgo.Client) error {
		life, cancel := context.WithTimeout(st.load, clientLife)
		defer cancel()
		for i := 1; sleep(life, 500*time.Millisecond); i++ {
			if st.transactional && i%5 == 0 {
				if err := st.produce(ctx, client, link{}, time.Now()); err != nil {
					return err
				}
			}
			st.latest.N++
			now := time.Now()
			if err := st.produce(ctx, client, st.latest, now); err != nil {
				return err
			}
			st.latest.Previous, st.latest.PreviousMs = st.latest.N, now.UnixMilli()
			st.acked.Store(st.latest.N)
		}
		return nil
	}, options...)
}

func (st *stream) produce(ctx context.Context, client *kgo.Client, l link, now time.Time) error {
	header, err := json.Marshal(l)
	if err != nil {
		return err
	}
	// Keys are ever new, and 101 records later a tombstone deletes each.
	key, value := l.N, fmt.Appendf(nil, `{"n": %d, "text": "`, l.N)
	for range 30 {
		value = append(value, rand.Text()...)
	}
	value = append(value, `"}`...)
	if st.compacted && l.N%2 == 1 && l.N-101 > lastingKeys {
		key, value = l.N-101, nil
	}
	var records []*kgo.Record
	for p := range int32(partitions) {
		records = append(records, &kgo.Record{
			Partition: p, Key: fmt.Appendf(nil, "%d-%d", p, key), Value: value, Timestamp: now,
			Headers: []kgo.RecordHeader{{Key: "link", Value: header}},
		})
	}
	if !st.transactional {
		return client.ProduceSync(ctx, records...).FirstErr()
	}
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err // the coordinator aborts the transaction after its timeout
	}
	return txnclient.End(ctx, client, l.N != 0)
}

// follow is the life of one member of the stream's group.
func (st *stream) follow(ctx context.Context, name string) error {
	return st.withClient(name, func(client *kgo.Client) error {
		for began, read := time.Now(), 0; st.load.Err() == nil && (read == 0 || time.Since(began) < 2*clientLife); {
			poll, cancel := context.WithTimeout(ctx, 5*time.Second)
			fetches := client.PollFetches(poll)
			cancel()
			fetches.EachRecord(func(r *kgo.Record) { st.check(name, &st.followed[r.Partition], r) })
			read += fetches.NumRecords()
			if err := fetches.Err(); err != nil && (ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded)) {
				return err
			}
		}
		return nil
	}, slices.Concat(st.readOptions(), st.groupOptions, []kgo.Opt{kgo.ConsumerGroup("follow-" + st.topic)})...)
}

// audit reads each partition from its start to the latest acknowledged record.
func (st *stream) audit(ctx context.Context, name string) error {
	acked := st.acked.Load()
	var cursors [partitions]cursor
	return st.withClient(name, func(client *kgo.Client) error {
		for slices.ContainsFunc(cursors[:], func(c cursor) bool { return c.last < acked }) {
			fetches := client.PollFetches(ctx)
			fetches.EachRecord(func(r *kgo.Record) { st.check(name, &cursors[r.Partition], r) })
			if err := fetches.Err(); err != nil {
				return fmt.Errorf("read up to record %d, now at %+v: %w", acked, cursors, err)
			}
		}
		return nil
	}, st.readOptions()...)
}

func (st *stream) readOptions() []kgo.Opt {
	return []kgo.Opt{kgo.ConsumeTopics(st.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
}

func (st *stream) check(reader string, c *cursor, r *kgo.Record) {
	keptSince := time.Now().Add(-retention)
	if st.compacted {
		keptSince = time.Now().Add(-compactionLag)
		if c.last < lastingKeys {
			keptSince = time.UnixMilli(0)
		}
	}
	var l link
	err := json.Unmarshal(r.Headers[0].Value, &l)
	if err == nil {
		err = c.advance(r.Offset, l, keptSince)
	}
	if err != nil {
		st.fail("%s, partition %d: %v", reader, r.Partition, err)
	}
}
