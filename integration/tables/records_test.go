//go:build tables

package tables

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/lake"
)

// day returns the midnight n days after 28 February 2024.
func day(n int) time.Time { return time.Date(2024, 2, 28+n, 0, 0, 0, 0, time.UTC) }

// batch returns count records for each partition, a millisecond apart.
func batch(topic string, partitions, count int, name string, from time.Time) (records []*kgo.Record) {
	for i := range partitions * count {
		records = append(records, &kgo.Record{
			Topic: topic, Partition: int32(i % partitions), Timestamp: from.Add(time.Duration(i) * time.Millisecond),
			Key: fmt.Append(nil, i), Value: fmt.Appendf(nil, "%s-%040d", name, i),
		})
	}
	return records
}

func (c *cluster) produce(cl *kgo.Client, records ...*kgo.Record) {
	c.t.Helper()
	need(c.t, cl.ProduceSync(patient(c.t), records...).FirstErr())
}

// begin writes records in a new transaction, and returns the function that ends it.
func (c *cluster) begin(id string, records []*kgo.Record) (end func(kgo.TransactionEndTry)) {
	c.t.Helper()
	cl := c.client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	need(c.t, cl.BeginTransaction())
	c.produce(cl, records...)
	return func(how kgo.TransactionEndTry) { need(c.t, cl.EndTransaction(patient(c.t), how)) }
}

type listing func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)

var (
	earliest      listing = (*kadm.Client).ListStartOffsets
	earliestLocal listing = (*kadm.Client).ListLocalLogStartOffsets
	lastStable    listing = (*kadm.Client).ListCommittedOffsets
	latest        listing = (*kadm.Client).ListEndOffsets
)

// offsets returns an offset for each partition of a topic. It waits for leaders.
func (c *cluster) offsets(list listing, topic string) []int64 {
	c.t.Helper()
	adm := kadm.NewClient(c.client())
	defer adm.Close()
	var listed kadm.ListedOffsets
	await(c.t, func() (err error) {
		listed, err = list(adm, patient(c.t), topic)
		return errors.Join(err, listed.Error())
	})
	offsets := make([]int64, len(listed[topic]))
	listed.Each(func(o kadm.ListedOffset) { offsets[o.Partition] = o.Offset })
	return offsets
}

// awaitEnd waits until the listed offsets are the topic's end.
func (c *cluster) awaitEnd(list listing, topic string) {
	c.t.Helper()
	await(c.t, func() error {
		if got, want := c.offsets(list, topic), c.offsets(latest, topic); !slices.Equal(got, want) {
			return fmt.Errorf("the offsets of %s are %v, want %v", topic, got, want)
		}
		return nil
	})
}

// consume returns what a read_committed consumer gets from offset 0 on.
func (c *cluster) consume(topic string) (records []*kgo.Record) {
	c.t.Helper()
	for p, end := range c.offsets(lastStable, topic) {
		cl := c.client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
			kgo.ConsumeResetOffset(kgo.NoResetOffset()),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {int32(p): kgo.NewOffset().At(0)}}))
		for next := int64(0); next < end; {
			fetches := cl.PollFetches(patient(c.t))
			need(c.t, fetches.Err())
			for r := range fetches.RecordsAll() {
				if next = r.Offset + 1; !r.Attrs.IsControl() {
					records = append(records, r)
				}
			}
		}
		cl.Close()
	}
	return records
}

// rowOf returns a record's row in the mode key_value.
func rowOf(r *kgo.Record) lake.Row {
	headers := []lake.Row{}
	for _, h := range r.Headers {
		header := lake.Row{"key": h.Key}
		setBinary(header, "value", h.Value)
		headers = append(headers, header)
	}
	row := lake.Row{"partition": r.Partition, "offset": r.Offset, "headers": headers}
	if r.Timestamp.UnixMilli() != -1 {
		row["timestamp"] = r.Timestamp.UnixMicro()
	}
	setBinary(row, "key", r.Key)
	setBinary(row, "value", r.Value)
	return row
}

func setBinary(row lake.Row, name string, value []byte) {
	if value != nil {
		row[name] = hex.EncodeToString(value)
	}
}

func rowsOf(records []*kgo.Record) (rows []lake.Row) {
	for _, r := range records {
		rows = append(rows, rowOf(r))
	}
	return rows
}
