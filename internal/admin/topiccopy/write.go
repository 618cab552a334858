package topiccopy

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/nullable"
	"ottla/internal/base/retry"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	maxRequests    = 32 // in flight
	produceTimeout = 30 * time.Second
	lastEpoch      = math.MaxInt16 - 4*maxLaneBatches // of a round's first batches; then the producer id changes
	// A round without records is stored after saveInterval if it has advanced, and else after idleInterval, which
	// keeps the group from expiring and notices a later run.
	saveInterval, idleInterval = time.Second, 10 * time.Second
)

func (c *copier) save(ctx context.Context, p *progress) error {
	p.Saved = time.Now()
	if err := c.store.save(ctx, c.to, p); err != nil {
		return err
	}
	c.advanced = time.Now()
	return nil
}

// writeAll writes rounds until there are no more, and then stores that the last one is whole. last is written.
func (c *copier) writeAll(ctx context.Context, last *progress, rounds <-chan *round) error {
	unsaved := len(last.Lanes) > 0
	for r := range rounds {
		r.Producer, r.Epoch = last.Producer, last.settled().Epoch
		unsaved = unsaved || !slices.Equal(r.Spans, last.Spans)
		var err error
		if waited := time.Since(c.advanced); len(r.Lanes) > 0 {
			err = c.write(ctx, &r.progress)
		} else if waited > idleInterval || (unsaved && waited > saveInterval) {
			unsaved, err = false, c.save(ctx, new(r.settled()))
		}
		if err != nil {
			return err
		}
		last = new(r.settled())
		c.status.Bytes += r.bytes
		c.report(last)
	}
	if !unsaved {
		return nil
	}
	return c.save(ctx, new(last.settled()))
}

func (c *copier) newProducer(ctx context.Context, p *progress) error {
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, c.Target)
	if err != nil {
		return unanswered("get a producer id", err)
	}
	p.Producer, p.Epoch = resp.ProducerID, 0
	return admin.ToWrite.Topic(c.To).CannotCode("produce to topic", resp.ErrorCode, nil)
}

// write stores a round, and then sends its batches.
func (c *copier) write(ctx context.Context, p *progress) error {
	if p.Epoch > lastEpoch {
		if err := c.newProducer(ctx, p); err != nil {
			return err
		}
	}
	ends, err := c.to.offsets(ctx, c.to.admin.ListEndOffsets)
	if err != nil {
		return err
	}
	for partition, l := range p.Lanes {
		l.After = ends[partition].Offset
	}
	if err := c.save(ctx, p); err != nil {
		return err
	}
	return c.send(ctx, p, nil)
}

// send produces the batches of each lane after the written ones, one at a time.
func (c *copier) send(ctx context.Context, p *progress, written map[int32]int) error {
	return inParallel(p.Lanes, func(partition int32, l *lane) error {
		for i := written[partition]; i < len(l.batches); i++ {
			if b := l.batches[i]; b != nil {
				stamp(b, p.Producer, p.Epoch+int16(i))
				if err := c.produce(ctx, partition, b, l.Ends[i]); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// inParallel calls do for each entry, up to maxRequests at once. It waits for all, and returns one of their errors.
func inParallel[T any](entries map[int32]T, do func(int32, T) error) error {
	var calls sync.WaitGroup
	slots, errs := make(chan struct{}, maxRequests), make([]error, len(entries))
	i := 0
	for key, entry := range entries {
		err := &errs[i]
		i++
		slots <- struct{}{}
		calls.Go(func() {
			*err = do(key, entry)
			<-slots
		})
	}
	calls.Wait()
	return cmp.Or(errs...)
}

// stamp makes a batch the first one of a producer's epoch.
func stamp(b []byte, producer int64, epoch int16) {
	const producerAt = 43 // in the header, before the epoch and the first sequence
	var fields [14]byte
	binary.BigEndian.PutUint64(fields[:], uint64(producer))
	binary.BigEndian.PutUint16(fields[8:], uint16(epoch))
	if [14]byte(b[producerAt:]) != fields {
		copy(b[producerAt:], fields[:])
		batch.SetProducerID(b, protocol.ProducerID(producer)) // for the checksum
	}
}

func (c *copier) produce(ctx context.Context, partition int32, b []byte, end place) error {
	leader, err := c.to.leader(partition)
	if err != nil {
		return err
	}
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: int32(produceTimeout.Milliseconds())}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: c.To, TopicID: c.to.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: b}}}}
	resp, err := req.RequestWith(ctx, leader)
	if err == nil && (len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1) {
		err = kerr.RequestTimedOut
	}
	if err != nil {
		return unanswered("produce to topic "+c.To, err)
	}
	answer := resp.Topics[0].Partitions[0]
	if answer.ErrorCode == 0 {
		return nil
	}
	message := answer.ErrorMessage
	if len(answer.ErrorRecords) > 0 {
		message = cmp.Or(answer.ErrorRecords[0].ErrorMessage, message)
	}
	operation := fmt.Sprintf("write the records before offset %d of partition %s to partition", end.Offset,
		admin.PartitionName(c.From, end.Partition))
	return admin.ToWrite.CannotInPartition(operation, c.To, partition, kerr.ErrorForCode(answer.ErrorCode),
		nullable.OrEmpty(message))
}

// finishRound writes what the target lacks of the stored round.
func (c *copier) finishRound(ctx context.Context, r *reader, p *progress) error {
	if len(p.Lanes) == 0 {
		return nil
	}
	starts, err := c.to.offsets(ctx, c.to.admin.ListStartOffsets)
	if err != nil {
		return err
	}
	written, whole := map[int32]int{}, true
	for partition, l := range p.Lanes {
		if written[partition], err = c.countWritten(ctx, p, partition, starts[partition].Offset); err != nil {
			return err
		}
		whole = whole && written[partition] >= len(l.Ends)
		l.batches = make([][]byte, len(l.Ends))
	}
	if whole {
		return nil
	}
	if err := r.rebuild(ctx, p); err != nil {
		return err
	}
	return c.send(ctx, p, written)
}

// countWritten returns how many batches of a lane are in the target for good. The next one may be on its way, but
// the leader takes only one batch for its epoch.
func (c *copier) countWritten(ctx context.Context, p *progress, partition int32, start int64) (written int, _ error) {
	l := p.Lanes[partition]
	removed := start > l.After // the partition has removed offsets that may have held a later batch than those seen
	for next, end := max(l.After, start), int64(math.MaxInt64); next < end && written < len(l.Ends); {
		got, err := c.to.fetch(ctx, []place{{partition, next}}, false, 0)
		if err != nil {
			return 0, err
		}
		f, answered := got[partition]
		if answered {
			end = min(end, f.end)
		}
		before := next
		err = f.EachBatch(func(h *batch.Header, _ []byte, _ admin.Outcome) (bool, error) {
			removed = removed || int64(h.BaseOffset) > next || h.Count == 0
			next = int64(h.NextOffset())
			if int64(h.ProducerID) == p.Producer {
				written, removed = max(written, int(h.ProducerEpoch)-int(p.Epoch)+1), false
			}
			return true, nil
		})
		if err != nil {
			return 0, fmt.Errorf("cannot read partition %s: %w", admin.PartitionName(c.To, partition), err)
		}
		if next == before && next < end {
			retry.Sleep(ctx, fetchWait) // if ctx ends, the next fetch fails
		}
	}
	if !removed {
		return written, nil
	}
	known, err := c.askProducerState(ctx, p, partition)
	return max(written, known), err
}

// askProducerState is countWritten for a partition that has deleted or compacted offsets of the lane. It
// leaves out the last batch that the leader knows, which may not be replicated yet.
func (c *copier) askProducerState(ctx context.Context, p *progress, partition int32) (int, error) {
	described, err := c.to.admin.DescribeProducers(ctx, map[string]map[int32]struct{}{c.To: {partition: {}}})
	state := described[c.To].Partitions[partition]
	if err := cmp.Or(err, state.Err); err != nil {
		return 0, unanswered("describe the producers of topic "+c.To, err)
	}
	if known, ok := state.ActiveProducers[p.Producer]; ok {
		return max(int(known.ProducerEpoch)-int(p.Epoch), 0), nil
	}
	return 0, fmt.Errorf("cannot tell which records partition %s got before the interruption, because it has removed "+
		"some; %s", admin.PartitionName(c.To, partition), howToBeginAgain(c.store.group))
}
