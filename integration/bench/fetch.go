package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// fetch reads a topic of one partition from its start, several times.
type fetch struct{ passes int }

func (f fetch) run(ctx context.Context, b broker, topic string) (work, error) {
	end, err := endOffset(ctx, b, topic)
	if err != nil {
		return work{}, err
	}
	var did work
	for range f.passes {
		err := consume(ctx, b, topic, func(next, bytes int64) bool {
			did.bytes += bytes
			did.requests++
			return next < end
		})
		if err != nil {
			return did, err
		}
	}
	return did, nil
}

// consume reads a topic of one partition from its start while more returns true. more gets the next offset
// and the size of each response's records.
func consume(ctx context.Context, b broker, topic string, more func(next, bytes int64) bool) error {
	return consumePartition(ctx, b, topic, 0, more)
}

func consumePartition(
	ctx context.Context, b broker, topic string, partition int32, more func(next, bytes int64) bool,
) (err error) {
	conn, err := b.connect(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	var buf []byte
	for at := int64(0); ctx.Err() == nil; {
		if _, err := conn.Write(encodeFetch(topic, partition, at, 4<<20)); err != nil {
			return err
		}
		if buf, err = readFrame(conn, buf); err != nil {
			return err
		}
		records, err := fetched(buf)
		if err == nil && len(records) > 0 {
			at, err = behind(records, at)
		}
		if err != nil || !more(at, int64(len(records))) {
			return err
		}
	}
	return ctx.Err()
}

// fetchCached leaves out a first pass, which may have to fill the page cache.
func fetchCached(ctx context.Context, b broker, topic string) (did work, err error) {
	if _, err := (fetch{passes: 1}).run(ctx, b, topic); err != nil {
		return work{}, err
	}
	counted, err := spent(b, func() (err error) {
		did, err = fetch{passes: 4}.run(ctx, b, topic)
		return err
	})
	did.counted = counted
	return did, err
}

const keptUp = "the consumer's rate over the producer's"

// besideProducer has a consumer read from the start of a topic while a producer appends at full speed. A
// lagging consumer reads no faster than the producer writes, and so stays behind by what the topic had before.
type besideProducer struct{ lagging bool }

func (p besideProducer) run(ctx context.Context, b broker, topic string) (did work, _ error) {
	var produced, consumed atomic.Int64
	load := produce128k
	load.bytes, load.acked = 1e9, func(bytes int) { produced.Add(int64(bytes)) }
	consuming, stop := context.WithCancel(ctx)
	defer stop()
	var consumer errgroup.Group
	consumer.Go(func() error {
		return consume(ctx, b, topic, func(_, bytes int64) bool {
			for consumed.Add(bytes); p.lagging && consumed.Load() > produced.Load() && consuming.Err() == nil; {
				time.Sleep(time.Millisecond)
			}
			return consuming.Err() == nil
		})
	})
	var err error
	var read int64
	did.counted, err = spent(b, func() error {
		_, err := load.run(ctx, b, topic)
		read = consumed.Load()
		return err
	})
	stop()
	did.bytes = produced.Load()
	did.figures = []figure{{keptUp, float64(read) / float64(did.bytes)}}
	return did, errors.Join(err, consumer.Wait())
}

// fetchVersion is one that both brokers know, without flexible fields.
const fetchVersion = 11

func encodeFetch(topic string, partition int32, at int64, maxBytes int32) []byte {
	fp := kmsg.NewFetchRequestTopicPartition()
	fp.Partition, fp.FetchOffset, fp.PartitionMaxBytes = partition, at, maxBytes
	ft := kmsg.NewFetchRequestTopic()
	ft.Topic, ft.Partitions = topic, append(ft.Partitions, fp)
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.MaxBytes, q.MinBytes, q.MaxWaitMillis, q.SessionEpoch, q.Topics = fetchVersion, 8<<20, 1, 500, -1, append(q.Topics, ft)
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, q, 1)
}

func fetched(body []byte) ([]byte, error) {
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = fetchVersion
	if err := resp.UnsafeReadFrom(body); err != nil {
		return nil, err
	}
	p := &resp.Topics[0].Partitions[0]
	return p.RecordBatches, kerr.ErrorForCode(p.ErrorCode)
}

// behind is the offset after the last whole batch, of which there must be one.
func behind(records []byte, at int64) (int64, error) {
	next := at
	for len(records) > 61 {
		n := int(binary.BigEndian.Uint32(records[8:])) + 12
		if n > len(records) {
			break
		}
		next = int64(binary.BigEndian.Uint64(records)) + int64(binary.BigEndian.Uint32(records[23:])) + 1
		records = records[n:]
	}
	if next == at {
		return 0, fmt.Errorf("the fetch at offset %d returned no complete batch", at)
	}
	return next, nil
}

// createTopics makes topics and waits until their partitions have leaders; then it deletes them.
type createTopics struct{ topics, partitions int }

// recordsAtOnce is half of what Apache Kafka's controller writes for one request: a record for each topic and partition. It refuses more with POLICY_VIOLATION.
const recordsAtOnce = 5000

func (c createTopics) run(ctx context.Context, b broker, _ string) (work, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		return work{}, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	var names []string
	for i := range max(int(float64(c.topics)**scale), 1) {
		names = append(names, fmt.Sprintf("bench-%d-%d", time.Now().UnixNano(), i))
	}
	each := max(recordsAtOnce/(c.partitions+1), 1)
	for some := range slices.Chunk(names, each) {
		created, err := admin.CreateTopics(ctx, int32(c.partitions), 1, nil, some...)
		if err := errors.Join(err, created.Error()); err != nil {
			return work{}, err
		}
	}
	for led := false; !led; {
		if led, err = c.led(ctx, admin, names); err != nil {
			return work{}, err
		}
	}
	for some := range slices.Chunk(names, each) {
		deleted, err := admin.DeleteTopics(ctx, some...)
		if err := errors.Join(err, deleted.Error()); err != nil {
			return work{}, err
		}
	}
	return work{requests: 1}, nil
}

// led tells whether every partition is there and has a leader.
func (c createTopics) led(ctx context.Context, admin *kadm.Client, names []string) (bool, error) {
	md, err := admin.Metadata(ctx, names...)
	if err != nil {
		return false, err
	}
	led := true
	for _, t := range md.Topics {
		led = led && t.Err == nil && len(t.Partitions) == c.partitions
		for _, p := range t.Partitions {
			led = led && p.Err == nil && p.Leader >= 0
		}
	}
	return led, nil
}

func endOffset(ctx context.Context, b broker, topic string) (int64, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, err
	}
	end, _ := ends.Lookup(topic, 0)
	return end.Offset, end.Err
}

// partitionsOf waits until the leader of every partition answers for it, and gives how many there are.
func partitionsOf(ctx context.Context, b broker, topic string) (int32, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address), kgo.MetadataMinAge(pollInterval))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	for {
		ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
		err = errors.Join(err, ends.Error())
		if err == nil && len(ends[topic]) > 0 {
			return int32(len(ends[topic])), nil
		}
		if ended := pause(ctx, pollInterval); ended != nil {
			return 0, fmt.Errorf("wait for the leaders of %s: %w", topic, errors.Join(ended, err))
		}
	}
}
