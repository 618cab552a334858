//go:build tables

package tables

// Retention deletes the records of the topic "t" within seconds. So its producers copy each one, with its offset, to
// the topic "ledger": the idempotent producer once it is acknowledged, the other in the same transaction.

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/lake"
)

const loadPartitions = 3

type load struct {
	c        *cluster
	schemaID int
	stop     func()

	sent, acknowledged, committed, aborted atomic.Int64 // records, and rounds of each kind
}

// entry is a value of the ledger.
type entry struct {
	Partition  int32
	Offset     int64
	Timestamp  time.Time
	Key, Value []byte
}

func (c *cluster) startLoad() *load {
	c.create("t", loadPartitions, schemaMode, "retention.ms=1000", "segment.ms=500", "min.insync.replicas=2")
	c.create("ledger", 1, "min.insync.replicas=2")
	l := &load{c: c, schemaID: c.register("t", "AVRO", `"string"`)}
	running, cancel := context.WithCancel(c.t.Context())
	var producers sync.WaitGroup
	l.stop = func() {
		cancel()
		producers.Wait()
	}
	for _, round := range []func(context.Context){l.idempotent(), l.transactional()} {
		producers.Go(func() {
			for tick := time.Tick(50 * time.Millisecond); running.Err() == nil; <-tick {
				round(c.t.Context())
			}
		})
	}
	return l
}

func (l *load) idempotent() func(context.Context) {
	cl := l.c.client(kgo.UnknownTopicRetries(-1))
	return func(ctx context.Context) {
		if err := l.write(ctx, cl); err != nil && ctx.Err() == nil {
			l.c.t.Errorf("the idempotent producer has failed: %v", err)
		}
		l.acknowledged.Add(1)
	}
}

func (l *load) transactional() func(context.Context) {
	cl, round := l.c.client(kgo.TransactionalID("load")), 0
	return func(ctx context.Context) {
		round++
		how, count := kgo.TryCommit, &l.committed
		if round%3 == 0 {
			how, count = kgo.TryAbort, &l.aborted
		}
		if cl.BeginTransaction() == nil && l.write(ctx, cl) == nil && cl.EndTransaction(ctx, how) == nil {
			count.Add(1)
		} else if ctx.Err() == nil { // the ledger will tell the outcome
			cl.Close()
			cl = l.c.client(kgo.TransactionalID("load"))
		}
	}
}

// write sends a record to each partition. Every seventh does not decode.
func (l *load) write(ctx context.Context, cl *kgo.Client) error {
	var records, copies []*kgo.Record
	for p := range int32(loadPartitions) {
		n := l.sent.Add(1)
		r := &kgo.Record{Topic: "t", Partition: p, Key: fmt.Append(nil, n), Value: []byte(unframed)}
		if n%7 != 0 {
			r.Value = framed(l.schemaID, append(binary.AppendVarint(nil, int64(len(r.Key))), r.Key...))
		}
		records = append(records, r)
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	for _, r := range records {
		e := entry{r.Partition, r.Offset, r.Timestamp.Truncate(time.Millisecond), r.Key, r.Value}
		copies = append(copies, &kgo.Record{Topic: "ledger", Value: []byte(toJSON(e))})
	}
	return cl.ProduceSync(ctx, copies...).FirstErr()
}

// awaitProgress waits for more rounds of each kind.
func (l *load) awaitProgress() {
	l.c.t.Helper()
	for _, rounds := range []*atomic.Int64{&l.acknowledged, &l.committed, &l.aborted} {
		want := int(rounds.Load()) + 1
		await(l.c.t, func() error { return atLeast("rounds of the load", int(rounds.Load()), want) })
	}
}

// committedRecords returns the rows of the table, and the records of its side table.
func (l *load) committedRecords() (rows []lake.Row, rejected []*kgo.Record) {
	l.c.awaitEnd(lastStable, "ledger")
	for _, copied := range l.c.consume("ledger") {
		var e entry
		need(l.c.t, json.Unmarshal(copied.Value, &e))
		r := &kgo.Record{Partition: e.Partition, Offset: e.Offset, Timestamp: e.Timestamp, Key: e.Key, Value: e.Value}
		if string(r.Value) == unframed {
			rejected = append(rejected, r)
		} else {
			rows = append(rows, typedRowOf(r, l.schemaID, lake.Row{"record_type": "string", "payload": string(r.Key)}))
		}
	}
	return rows, rejected
}
