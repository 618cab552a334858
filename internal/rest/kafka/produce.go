package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/feature"
	"ottla/internal/ingest"
	"ottla/internal/meta/partitioner"
	"ottla/log/batch"
	"ottla/protocol"
)

// AnyPartition leaves the partition to the record's key, as the Java client does.
const AnyPartition = -1

// batchBytes is the size at which a batch takes no further record.
const batchBytes = 768 << 10

// ErrInDoubt is part of the error of a record that may be in its topic.
var ErrInDoubt = errors.New("the record may have been written")

// Record is a record to produce. Produce sets its Partition, and its Offset or Err.
type Record struct {
	Key, Value  []byte
	Headers     []batch.RecordHeader
	TimestampMs int64
	Partition   int32
	Offset      int64
	Err         error
}

// Produce writes records with acks=all, each at most once, and in their order within a partition. Those without a key
// go to one partition. The end of ctx also breaks the connection for the Client's other calls, which then retry.
func (c *Client) Produce(ctx context.Context, t *image.Topic, records []*Record) {
	p, err := c.borrowProducer(ctx)
	if err != nil {
		fail(records, fmt.Errorf("cannot get a producer id: %w", err))
		return
	}
	shares := partitionRecords(t, records)
	for partition := range shares {
		if p.sequences[partition] == nil {
			p.sequences[partition] = new(sequence)
		}
	}
	async.EachEntry(shares, func(to Partition, records []*Record) {
		w := partitionWriter{c, to, p.id, p.sequences[to]}
		w.write(ctx, records)
	})
	for partition := range shares {
		if p.sequences[partition].nearOverflow() {
			return
		}
	}
	c.cluster.producers.put(p)
}

func fail(records []*Record, err error) {
	for _, r := range records {
		r.Err = err
	}
}

// AssignPartitions chooses the partitions of the records that have AnyPartition.
func AssignPartitions(t *image.Topic, records []*Record) {
	keyless := ingest.AnyPartition(t)
	for _, r := range records {
		switch {
		case r.Partition != AnyPartition:
		case r.Key == nil:
			r.Partition = keyless
		default:
			r.Partition = partitioner.Java.Partition(r.Key, len(t.Partitions))
		}
	}
}

func partitionRecords(t *image.Topic, records []*Record) map[Partition][]*Record {
	AssignPartitions(t, records)
	shares := map[Partition][]*Record{}
	for _, r := range records {
		p := PartitionOf(t, r.Partition)
		shares[p] = append(shares[p], r)
	}
	return shares
}

// partitionWriter has one batch in flight.
type partitionWriter struct {
	client   *Client
	to       Partition
	producer protocol.ProducerID
	*sequence
}

// write fails only those records that the leader refuses by themselves. It finds them by halving a refused batch.
func (w *partitionWriter) write(ctx context.Context, records []*Record) {
	b := batch.NewBuilder()
	for limit := len(records); len(records) > 0; {
		b.Reset()
		for _, r := range records[:min(limit, len(records))] {
			b.Add(r.TimestampMs, r.Key, r.Value, r.Headers...)
			if b.Size() >= batchBytes {
				break
			}
		}
		sent := records[:b.Count()]
		err := w.commit(ctx, b, sent)
		switch {
		case err == nil:
			limit = 2 * len(sent)
		case errors.Is(err, ErrInDoubt):
			fail(sent, err)
			fail(records[len(sent):], errNotSent)
			return
		case !isBadRecord(err):
			fail(records, err)
			return
		case len(sent) > 1:
			limit = len(sent) / 2
			continue
		default:
			fail(sent, err)
		}
		records = records[len(sent):]
	}
}

var errNotSent = protocol.Errorf(kerr.RequestTimedOut, "the record was not sent, because earlier ones took too long")

// isBadRecord reports whether a leader has refused a record for its content.
func isBadRecord(err error) bool {
	return isAny(err, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.MessageTooLarge, kerr.RecordListTooLarge)
}

func isAny(err error, codes ...*kerr.Error) bool {
	for _, code := range codes {
		if errors.Is(err, code) {
			return true
		}
	}
	return false
}

// afterAppend is the error of a batch that a leader has given an offset.
type afterAppend struct {
	error
	offset int64
}

func (e afterAppend) Unwrap() error { return e.error }

// commit repeats a batch with the same sequence numbers until it is committed or refused.
func (w *partitionWriter) commit(ctx context.Context, b *batch.Builder, records []*Record) error {
	if ctx.Err() != nil {
		return errNotSent
	}
	inDoubt := false
	err := retrying(ctx, func() error {
		state, err := w.client.stateOf(w.to)
		if err != nil {
			return err
		}
		err = w.send(ctx, state.Leader, b, records)
		forgotten := isAny(err, kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID, kerr.InvalidProducerEpoch)
		if forgotten && !inDoubt {
			w.restart()
			err = w.send(ctx, state.Leader, b, records)
		}
		w.client.cluster.suspects.note(w.to, state.LeaderEpoch, err)
		unsent := isNotSent(err) || errors.Is(err, ErrThrottled)
		refused := isBadRecord(err) || isAny(err, kerr.NotEnoughReplicas, kerr.TopicAuthorizationFailed,
			kerr.InvalidTopicException, kerr.UnknownTopicID, kerr.PolicyViolation)
		_, appended := errors.AsType[afterAppend](err)
		inDoubt = inDoubt || appended || (!unsent && !refused)
		return err
	})
	switch {
	case err == nil:
		w.next += protocol.Sequence(len(records))
	case inDoubt:
		w.restart()
		return fmt.Errorf("%w; %w", err, ErrInDoubt)
	case !isBadRecord(err):
		w.restart() // a mirror may have forwarded the batch
	}
	return err
}

func (w *partitionWriter) send(ctx context.Context, to protocol.BrokerID, b *batch.Builder, records []*Record) error {
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = w.producer, w.epoch, w.next
	req := kmsg.NewPtrProduceRequest()
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: w.to.Topic, TopicID: w.to.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: w.to.Index, Records: b.Build(nil)}},
	}}
	req.Acks, req.TimeoutMillis = -1, 10_000
	var produced *kmsg.ProduceResponse
	err := w.client.pace(ctx, to, b.Size(), func() (time.Duration, error) {
		resp, err := w.client.ask(ctx, to, req)
		if err != nil {
			return 0, err
		}
		produced = resp.(*kmsg.ProduceResponse)
		return time.Duration(produced.ThrottleMillis) * time.Millisecond, nil
	})
	if err != nil {
		return err
	}
	answer := produced.Topics[0].Partitions[0]
	if len(answer.ErrorRecords) > 0 {
		answer.ErrorMessage = cmp.Or(answer.ErrorRecords[0].ErrorMessage, answer.ErrorMessage)
	}
	if err := feature.ResponseError(answer.ErrorCode, answer.ErrorMessage); err != nil {
		if answer.BaseOffset >= 0 {
			return afterAppend{err, answer.BaseOffset}
		}
		return err
	}
	for i, r := range records {
		r.Offset = answer.BaseOffset + int64(i)
		if answer.LogAppendTime >= 0 {
			r.TimestampMs = answer.LogAppendTime
		}
	}
	return nil
}
