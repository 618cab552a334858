package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// view is what a consumer gets of a partition, if it seeks past the offsets at which it is stuck.
type view struct {
	err        error // the partition is not served
	start, end int64
	values     map[int64]string
	stuck      map[int64]error
}

func (h *history) bounds(t *topic) (start, end int64, err error) {
	err = h.call(3*time.Second, func(ctx context.Context, cl *kgo.Client) error {
		starts, startErr := kadm.NewClient(cl).ListStartOffsets(ctx, t.name)
		ends, endErr := kadm.NewClient(cl).ListEndOffsets(ctx, t.name)
		start, end = starts[t.name][0].Offset, ends[t.name][0].Offset
		return cmp.Or(startErr, starts.Error(), endErr, ends.Error())
	})
	return start, end, err
}

func (h *history) read(t *topic) view {
	v := view{values: map[int64]string{}, stuck: map[int64]error{}}
	if v.start, v.end, v.err = h.bounds(t); v.err != nil {
		return v
	}
	v.err = h.call(2*time.Minute, func(ctx context.Context, cl *kgo.Client) error {
		topics, err := kadm.NewClient(cl).ListTopics(ctx, t.name)
		if err = cmp.Or(err, topics.Error()); err != nil {
			return err
		}
		for offset := v.start; offset < v.end; {
			records, next, err := fetchPartition(ctx, cl, topics[t.name], 0, offset, false)
			if err != nil {
				v.stuck[offset], next = err, offset+1
			}
			for _, r := range records {
				v.values[r.Offset] = string(r.Value)
			}
			offset = next
		}
		return nil
	})
	return v
}

// fetchPartition returns the records from an offset on, and the offset of the next fetch.
func fetchPartition(
	ctx context.Context, cl *kgo.Client, t kadm.TopicDetail, partition int32, offset int64, committed bool,
) ([]*kgo.Record, int64, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxWaitMillis = 1, 250
	opts := kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: t.Topic, Partition: partition}
	if committed { // it may have to wait for the end of a transaction
		req.IsolationLevel, req.MaxWaitMillis, opts.IsolationLevel = 1, 3000, kgo.ReadCommitted()
	}
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: t.Topic, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(t.Partitions[partition].Leader)))
	if err != nil {
		return nil, 0, err
	}
	if len(resp.Topics) == 0 {
		return nil, 0, fmt.Errorf("the response has no topic: %v", kerr.ErrorForCode(resp.ErrorCode))
	}
	got, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if got.Err == nil && next <= offset {
		return nil, 0, errors.New("the fetch returns nothing")
	}
	return got.Records, next, got.Err
}

// produceToSome writes to a topic, and to some of the others that have a leader.
func (h *history) produceToSome(first *topic) {
	for _, t := range h.topics {
		if t == first || (h.chance(60) && h.describe(t).Leader >= 0) {
			h.produce(t)
		}
	}
}

// produce writes a few records with an idempotent producer, and reports whether all were acknowledged.
func (h *history) produce(t *topic) bool {
	const keys = 6
	now := time.Now() // of the producer's clocks, three in four are wrong
	timestamp := []time.Time{now.AddDate(0, 0, -30), now.AddDate(3, 0, 0), time.UnixMilli(now.Unix()), now}[h.values%4]
	cl := h.client(kgo.DefaultProduceTopic(t.name), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ManualFlushing())
	defer cl.Close()
	type outcome struct {
		record *record
		offset int64
		err    error
	}
	n := 2 + h.rng.IntN(3)
	outcomes := make(chan outcome, n)
	for range n {
		h.values++
		r := &record{topic: t, offset: -1, sentAt: time.Now()}
		r.key, r.value = fmt.Sprint(h.rng.IntN(keys)), fmt.Sprintf("<r%d>", h.values)
		for _, earlier := range t.records {
			earlier.superseded = earlier.superseded || (t.kind == compacted && earlier.key == r.key)
		}
		t.records = append(t.records, r)
		sent := &kgo.Record{Key: []byte(r.key), Value: []byte(r.value), Timestamp: timestamp}
		cl.Produce(context.Background(), sent, func(sent *kgo.Record, err error) {
			outcomes <- outcome{r, sent.Offset, err}
		})
	}
	ctx, cancel := context.WithTimeout(context.Background(), 6*time.Second)
	defer cancel()
	if cl.Flush(ctx) != nil {
		cl.Close() // fails the records that wait
	}
	var offsets []int64
	var failure error
	for range n {
		o := <-outcomes
		if failure = cmp.Or(failure, o.err); o.err == nil {
			h.claimOffset(t, o.offset, o.record.value)
			o.record.offset, o.record.missed, o.record.ackedAt = o.offset, h.stopped(), time.Now()
			offsets = append(offsets, o.offset)
		}
	}
	slices.Sort(offsets)
	h.say("ottla produce %s  # up to <r%d>, dated %s, offsets %v, error: %v",
		t.name, h.values, timestamp.Format(time.DateOnly), offsets, failure)
	h.trace.add("records acknowledged", len(offsets))
	return failure == nil
}
