package kafkago

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/txnclient"
)

// Producer is a kind of producer.
type Producer string

// The kinds of producer. Compaction treats the batches of each differently.
const (
	Plain         Producer = "plain"
	Idempotent    Producer = "idempotent"
	Transactional Producer = "transactional"
)

// Producers lists all kinds.
var Producers = []Producer{Plain, Idempotent, Transactional}

// HotKey is the key that Fill overwrites.
const HotKey = "hot"

// HotAfterCompaction bounds the values of HotKey in a compacted topic: one more than a segment holds.
const HotAfterCompaction = 15

// Fill writes about 6 MB to a topic, nearly all of it overwritten. With segments of 1 MiB, compaction
// empties whole segments, and the last batches of producers that follow each other. Every fourth
// transaction is aborted. opts connect the clients.
func Fill(ctx context.Context, topic string, kind Producer, opts ...kgo.Opt) error {
	for i := range 30 {
		// Three batches each, so that segments also end in the middle of a transaction.
		batches := make([][]*kgo.Record, 3)
		for j := range batches {
			batches[j] = []*kgo.Record{{Key: []byte(HotKey), Value: make([]byte, 70_000)}}
		}
		if i == 0 || i == 2 || i == 17 {
			batches[0] = append(batches[0], &kgo.Record{Key: fmt.Append(nil, "key-", i), Value: []byte("stays")})
		}
		own := []kgo.Opt{kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression())}
		switch kind {
		case Plain:
			own = append(own, kgo.DisableIdempotentWrite())
		case Transactional:
			own = append(own, kgo.TransactionalID(fmt.Sprint(topic, i%7)))
		}
		if err := produce(ctx, slices.Concat(opts, own), kind, i%4 != 3, batches); err != nil {
			return fmt.Errorf("%s producer %d: %w", kind, i, err)
		}
	}
	return nil
}

// produce writes batches with a client of their own.
func produce(ctx context.Context, opts []kgo.Opt, kind Producer, commit bool, batches [][]*kgo.Record) error {
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if kind == Transactional {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
	}
	for _, records := range batches {
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	if kind != Transactional {
		return nil
	}
	return txnclient.End(ctx, cl, kgo.TransactionEndTry(commit))
}

// Reference reads what ReadAll should return, up to offset end, with franz-go, which copes with empty
// batches. The offset before end must hold a record or a marker.
func Reference(ctx context.Context, topic string, end int64, opts ...kgo.Opt) ([]Record, error) {
	cl, err := kgo.NewClient(slices.Concat(opts, []kgo.Opt{kgo.ConsumeTopics(topic), kgo.KeepControlRecords()})...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	var records []Record
	for len(records) == 0 || records[len(records)-1].Offset < end-1 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for _, r := range fetches.Records() {
			records = append(records, Record{r.Offset, string(r.Key), string(r.Value)})
		}
	}
	return records, nil
}

// Check reads a topic with small and large fetches at both isolation levels, and reports each read
// that does not return want.
func Check(dial func() (net.Conn, error), topic string, want []Record) (failures error) {
	for _, maxBytes := range []int{1, 200, 10 << 20} {
		for _, committed := range []bool{false, true} {
			c, err := dial()
			if err != nil {
				return err
			}
			o := Options{Topic: topic, MaxBytes: maxBytes, ReadCommitted: committed}
			got, err := ReadAll(c, o)
			if err == nil && !slices.Equal(got, want) {
				err = fmt.Errorf("the %d records read are not the %d stored", len(got), len(want))
			}
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("%+v: %w", o, err))
			}
		}
	}
	return failures
}
