package main

// This file has the workloads in which a client waits for each answer, or in which requests are very small.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
)

const requestRate = "a second"

// requestWorkloads run on one node.
var requestWorkloads = []workload{
	{
		name: "produce-tiny", what: "one record of 50 bytes in each request, 500 connections, 12 partitions, acks=all",
		unit: "1,000 records", per: 1000, partitions: 12, variants: bothDefaults, comparisons: atDefaults(0.5),
		run: produceTiny,
	},
	{
		name: "commit-sync", what: "one consumer commits an offset as soon as the last commit is answered",
		unit: "1,000 commits", per: 1000, partitions: 1, variants: bothDefaults, comparisons: atDefaults(0.5),
		run: commitSynchronously,
	},
	{
		name: "transactions", what: "one franz-go producer commits transactions of 10 records over 3 partitions",
		unit: "1,000 transactions", per: 1000, partitions: 3, variants: bothDefaults, comparisons: atDefaults(0.5),
		run: commitTransactions,
	},
	{
		name: "offsets-by-time", what: "ListOffsets for a time in 1,000 partitions of 50 batches",
		unit: "request", partitions: 1000, variants: bothDefaults, comparisons: atDefaults(0.5),
		run: listOffsetsByTime,
	},
}

// repeat calls step for raceTime.
func repeat(b broker, step func(n int64) error) (did work, err error) {
	did.counted, err = spent(b, func() error {
		for end := time.Now().Add(scaled(raceTime)); did.requests == 0 || time.Now().Before(end); did.requests++ {
			if err := step(did.requests); err != nil {
				return err
			}
		}
		return nil
	})
	return did.withRate(), err
}

func (did work) withRate() work {
	did.figures = append(did.figures, figure{requestRate, float64(did.requests) / did.counted.seconds})
	return did
}

func produceTiny(ctx context.Context, b broker, topic string) (did work, err error) {
	counted, err := spent(b, func() (err error) {
		did, err = produce{conns: 500, depth: 1, bytes: 12e6}.replay(ctx, b, topic, repeatedBatch(untrackedValue(50), 1))
		return err
	})
	return work{requests: did.requests, counted: counted}.withRate(), err
}

func commitSynchronously(ctx context.Context, b broker, topic string) (work, error) {
	ctx, cancel := context.WithCancel(ctx) // which closes the connection
	defer cancel()
	if err := awaitCoordinator(ctx, b.address, offsetsTopic); err != nil {
		return work{}, err
	}
	c, err := call(ctx, b.address)
	if err != nil {
		return work{}, err
	}
	req := commitOf(&member{group: topic, generation: -1}, topic, 0)
	if err := commitUntilTaken(c, req); err != nil {
		return work{}, err
	}
	return repeat(b, func(n int64) error {
		req.Topics[0].Partitions[0].Offset = n
		return commitUntilTaken(c, req)
	})
}

func commitTransactions(ctx context.Context, b broker, topic string) (work, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return work{}, err
	}
	defer cl.Close()
	transact := func(int64) error {
		records := make([]*kgo.Record, 10)
		for i := range records {
			records[i] = kgo.SliceRecord(untrackedValue(200))
		}
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		return cl.EndTransaction(ctx, kgo.TryCommit)
	}
	if err := transact(0); err != nil { // the first one finds the coordinator
		return work{}, err
	}
	return repeat(b, transact)
}

func listOffsetsByTime(ctx context.Context, b broker, topic string) (work, error) {
	const batches, recordsPerBatch, apartMs = 50, 5, 1000
	ctx, cancel := context.WithCancel(ctx) // which closes the connection
	defer cancel()
	partitions, err := partitionsOf(ctx, b, topic)
	if err != nil {
		return work{}, err
	}
	c, err := call(ctx, b.address)
	if err != nil {
		return work{}, err
	}
	firstMs := time.Now().UnixMilli() - batches*apartMs
	for n := range int64(batches) {
		records := batch.NewBuilder()
		for range recordsPerBatch {
			records.Add(firstMs+n*apartMs, nil, untrackedValue(200))
		}
		if err := produceToAll(c, topic, partitions, records.Build(nil)); err != nil {
			return work{}, err
		}
	}
	flushPageCache()
	asked := make([]kmsg.ListOffsetsRequestTopicPartition, partitions)
	req := &kmsg.ListOffsetsRequest{
		Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: asked}},
	}
	return repeat(b, func(n int64) error {
		n = n * 7 % batches
		for i := range asked {
			asked[i].Partition, asked[i].CurrentLeaderEpoch, asked[i].Timestamp = int32(i), -1, firstMs+n*apartMs
		}
		resp, err := c.ask(req)
		if err != nil {
			return err
		}
		for _, p := range resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions {
			if p.Offset != n*recordsPerBatch {
				wrong := fmt.Errorf("partition %d answers offset %d, want %d", p.Partition, p.Offset, n*recordsPerBatch)
				return errors.Join(wrong, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		return nil
	})
}

// produceToAll appends a batch to each partition, in one request.
func produceToAll(c *caller, topic string, partitions int32, raw []byte) error {
	t := kmsg.ProduceRequestTopic{Topic: topic}
	for partition := range partitions {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: raw})
	}
	resp, err := c.ask(&kmsg.ProduceRequest{
		Version: produceVersion, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{t},
	})
	if err != nil {
		return err
	}
	for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return fmt.Errorf("produce to partition %d: %w", p.Partition, err)
		}
	}
	return nil
}
