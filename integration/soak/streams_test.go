//go:build soak

package soak

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/txnclient"
)

const (
	partitions    = 3
	clientLife    = 20 * time.Second
	compactionLag = 2 * time.Minute
	tombstoneLife = time.Minute // after the compaction that has removed the key's values
)

// stream is a topic that lives for the whole run. Its writer sends record N to every partition, and then
// N+1. A group follows it, and an audit reads all that is left of it again and again.
type stream struct {
	*soak
	topic                              string
	configs                            []string
	compacted, transactional, mirrored bool
	hasTable                           bool
	groupOptions                       []kgo.Opt

	latest   link // of the record that the writer has sent last
	followed [partitions]cursor

	mu     sync.Mutex
	writes writes
}

// acked returns N of the latest acknowledged record.
func (st *stream) acked() int64 {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.writes.acked
}

// writesSince returns the writes by which to judge a read that began at acked, and has just ended.
func (st *stream) writesSince(acked int64) writes {
	st.mu.Lock()
	defer st.mu.Unlock()
	return writes{acked: acked, sent: st.writes.sent, unacked: maps.Clone(st.writes.unacked)}
}

// noteWrite is called before record n is sent, and again once it is acknowledged.
func (st *stream) noteWrite(n int64, acked bool) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.writes.sent, st.writes.unacked[n] = n, true
	if acked {
		st.writes.acked = n
		delete(st.writes.unacked, n)
	}
}

func (s *soak) createStreams() []*stream {
	const tiered, json = "remote.storage.enable=true", "ottla.iceberg.mode=json"
	expiry := fmt.Sprint("ottla.iceberg.retention.ms=", retention.Milliseconds())
	streams := []*stream{
		{topic: "plain"},
		{topic: "tiered", configs: []string{tiered}, transactional: true},
		{topic: "diskless", configs: []string{"diskless.enable=true"}},
		{topic: "compacted", configs: []string{tiered}, compacted: true},
		{topic: "table", configs: []string{json, expiry}, hasTable: true},
		{topic: "upserts", configs: []string{json, "ottla.iceberg.upsert=true"}, compacted: true, hasTable: true},
		{topic: "mirrored", mirrored: true},
	}
	for i, st := range streams {
		st.soak, st.writes.unacked = s, map[int64]bool{}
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
	st.repeat("audit-"+st.topic, time.Minute, func(ctx context.Context, name string) error {
		return st.audit(ctx, name, st.topic, st.acked())
	})
	if st.hasTable {
		st.repeat("rows-"+st.topic, time.Minute, func(_ context.Context, name string) error {
			st.requireRows(name)
			return nil
		})
	}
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
			st.noteWrite(st.latest.N, false)
			now := time.Now()
			if err := st.produce(ctx, client, st.latest, now); err != nil {
				return err
			}
			st.latest.Previous, st.latest.PreviousMs = st.latest.N, now.UnixMilli()
			st.noteWrite(st.latest.N, true)
		}
		return nil
	}, options...)
}

func (st *stream) produce(ctx context.Context, client *kgo.Client, l link, now time.Time) error {
	header, err := json.Marshal(l)
	if err != nil {
		return err
	}
	var records []*kgo.Record
	for p := range int32(partitions) {
		key, value := st.content(p, l.N)
		records = append(records, &kgo.Record{
			Partition: p, Key: key, Value: value, Timestamp: now,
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

// valueFormat takes a record's N and its text.
const valueFormat = `{"n": %v, "text": "%v"}`

// content returns the key and value of a partition's record n, which readers can thus work out too.
func (st *stream) content(partition int32, n int64) (key, value []byte) {
	number, tombstone := n, false
	if st.compacted {
		number, tombstone = compactedKey(n)
	}
	key = fmt.Appendf(nil, "%d-%d", partition, number)
	if tombstone {
		return key, nil
	}
	random := rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, st.topic, partition, n))))
	text := make([]byte, 780)
	for i := range text {
		text[i] = 'a' + byte(random.IntN(26))
	}
	return key, fmt.Appendf(nil, valueFormat, n, string(text))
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
	}, slices.Concat(readOptions(st.topic), st.groupOptions, []kgo.Opt{kgo.ConsumerGroup("follow-" + st.topic)})...)
}

// audit reads each partition of the stream's topic, or of a copy, from its start to record acked.
func (st *stream) audit(ctx context.Context, name, topic string, acked int64) error {
	began := time.Now()
	var cursors [partitions]cursor
	latest := newLatestKeys()
	err := st.withClient(name, func(client *kgo.Client) error {
		for slices.ContainsFunc(cursors[:], func(c cursor) bool { return c.last < acked }) {
			fetches := client.PollFetches(ctx)
			fetches.EachRecord(func(r *kgo.Record) {
				st.check(name, &cursors[r.Partition], r)
				latest.apply(r.Partition, cursors[r.Partition].last)
			})
			if err := fetches.Err(); err != nil {
				return fmt.Errorf("read up to record %d, now at %+v: %w", acked, cursors, err)
			}
		}
		return nil
	}, readOptions(topic)...)
	if err != nil || !st.compacted {
		return err
	}
	if took := time.Since(began); took >= tombstoneLife {
		return fmt.Errorf("the read took %v, so it may have missed a tombstone", took)
	}
	for p, keys := range latest {
		if err := st.writesSince(acked).checkLatest(keys); err != nil {
			st.fail("%s, partition %d: %v", name, p, err)
		}
	}
	return nil
}

// requireAudit is an audit that outlasts any fault, so that records which never arrive fail the test.
func (st *stream) requireAudit(name, topic string, acked int64) {
	st.require(name, func(ctx context.Context) error { return st.audit(ctx, name, topic, acked) })
}

// auditAtRest checks the topic and its table once the writer has stopped.
func (st *stream) auditAtRest(when string) {
	st.requireAudit(when+"-audit-"+st.topic, st.topic, st.acked())
	if st.hasTable {
		st.requireRows(when + "-rows-" + st.topic)
	}
}

// latestKeys has, for each partition of a compacted stream, the N of each key's value.
type latestKeys [partitions]map[int64]int64

func newLatestKeys() (latest latestKeys) {
	for p := range latest {
		latest[p] = map[int64]int64{}
	}
	return latest
}

func (l latestKeys) apply(partition int32, n int64) {
	if key, tombstone := compactedKey(n); tombstone {
		delete(l[partition], key)
	} else {
		l[partition][key] = n
	}
}

func readOptions(topic string) []kgo.Opt {
	return []kgo.Opt{kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
}

func (st *stream) check(reader string, c *cursor, r *kgo.Record) {
	keptSince := time.Now().Add(-retention)
	if st.compacted {
		keptSince = time.Now().Add(-compactionLag)
		if c.last < lastingKeys {
			keptSince = time.UnixMilli(0)
		}
	}
	l, err := st.verify(r)
	if err := errors.Join(err, c.advance(r.Offset, l, keptSince)); err != nil {
		st.fail("%s, partition %d: %v", reader, r.Partition, err)
	}
}

// verify returns a record's link, and an error if its key or value is not what the writer has sent.
func (st *stream) verify(r *kgo.Record) (l link, _ error) {
	if len(r.Headers) != 1 {
		return l, fmt.Errorf("offset %d has %d headers", r.Offset, len(r.Headers))
	}
	if err := json.Unmarshal(r.Headers[0].Value, &l); err != nil {
		return l, fmt.Errorf("the header at offset %d: %w", r.Offset, err)
	}
	if key, value := st.content(r.Partition, l.N); !bytes.Equal(r.Key, key) || !bytes.Equal(r.Value, value) {
		return l, fmt.Errorf("offset %d has %q: %.60q, want %q: %.60q", r.Offset, r.Key, r.Value, key, value)
	}
	return l, nil
}
