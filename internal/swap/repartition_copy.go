package swap

// This file moves the records of a repartition: from the source's leaders to the driver, and on to the copy's leaders.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/meta/topicrestore"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/replica"
)

const (
	roundBytes = 8 << 20
	// bufferBytes is shared by the source's partitions. Each gets at least one batch, and at most a third of a round.
	bufferBytes   = 48 << 20
	parallelReads = 16
)

// feed is what the driver has read of one partition of the source.
type feed struct {
	partitionState                      // of the last survey
	next           protocol.Offset      // where the next read begins
	readIn         protocol.LeaderEpoch // of the last read
	batches        []byte               // that are not dealt yet
	ages           []protocol.Age       // of batches
	readMs         int64
	swappedAt      protocol.Offset // the log end offset up to which the copy was whole when it got the name

	// The rest describes the first of batches.
	head    batch.Header
	arrival log.Arrival
	orderMs int64
}

// needsRead also holds after a change of the leader, which may have lost records that are in the copy.
func (f *feed) needsRead() bool {
	return len(f.batches) == 0 && (f.next < f.Stable || (f.next > 0 && f.readIn != f.Epoch))
}

// look describes the first batch. Its place among the others is its timestamp, as far as its arrival bears that out.
func (f *feed) look() error {
	if len(f.batches) == 0 {
		f.batches = nil
		return nil
	}
	age := f.ages[0]
	f.arrival = log.Arrival{FirstMs: f.readMs - age.OldestMs, LastMs: f.readMs - age.NewestMs, LateMs: age.LateMs}
	if err := batch.ParseHeader(f.batches, &f.head); err != nil {
		return cancellationf("A batch of partition %d cannot be read: %v.", f.Index, err)
	}
	f.orderMs = min(max(f.head.MaxTimestamp, f.arrival.FirstMs), f.arrival.LastMs)
	return nil
}

// refill reads until a feed has a batch, or has had all that are stable.
func (r *repartition) refill(ctx context.Context, f *feed) error {
	for f.needsRead() {
		req := request{
			Op: opRead, Swap: r.id, Phase: r.swap.Phase, From: f.next, To: f.Stable, Epoch: f.readIn,
			Bytes: min(bufferBytes/len(r.feeds), roundBytes/3),
		}
		resp, err := r.s.callLeader(ctx, protocol.TopicIDPartition{ID: r.swap.Sources[0].ID, Partition: f.Index}, req)
		if err != nil {
			return err
		}
		if resp.Lost {
			return cancellationf("Partition %d has lost records that were copied already.", f.Index)
		}
		f.batches, f.ages, f.readMs = resp.Batches, resp.Ages, time.Now().UnixMilli()
		f.next, f.readIn, f.Epoch = max(f.next, resp.Next), resp.Epoch, resp.Epoch
		if err := f.look(); err != nil {
			return err
		}
	}
	return nil
}

// fill deals batches in the order of their arrival until the round is full, or the feeds are drained. So the copy's
// records expire when the source's would have, and a group that is a little behind is so in the copy too.
func (r *repartition) fill(ctx context.Context) (drained bool, _ error) {
	empty := slices.DeleteFunc(slices.Clone(r.feeds), func(f *feed) bool { return !f.needsRead() })
	for some := range slices.Chunk(empty, parallelReads) {
		if err := errors.Join(async.Map(some, func(f *feed) error { return r.refill(ctx, f) })...); err != nil {
			return false, err
		}
	}
	for r.dealer.bytes < roundBytes {
		var oldest *feed
		for _, f := range r.feeds {
			if len(f.batches) > 0 && (oldest == nil || f.orderMs < oldest.orderMs) {
				oldest = f
			}
		}
		if oldest == nil {
			return true, nil
		}
		if r.dealer.bytes > 0 && !r.dealer.arrival.Near(oldest.arrival) {
			break
		}
		size := oldest.head.Size()
		if err := r.dealer.deal(oldest.Index, &oldest.head, oldest.batches[:size], oldest.arrival); err != nil {
			return false, err
		}
		oldest.batches, oldest.ages = oldest.batches[size:], oldest.ages[1:]
		if err := oldest.look(); err != nil {
			return false, err
		}
		if err := r.refill(ctx, oldest); err != nil {
			return false, err
		}
	}
	return false, nil
}

// copyRound deals one round while the copy's leaders append the one before it. drained says that no stable record
// of the last survey is left to deal.
func (r *repartition) copyRound(ctx context.Context) (drained bool, _ error) {
	sent := make(chan error, 1)
	go func() { sent <- r.send(ctx) }()
	drained, err := r.fill(ctx)
	if err := errors.Join(err, <-sent); err != nil {
		return false, err
	}
	r.unsent.Store(r.dealer.endRound())
	return drained, nil
}

// send returns when the unsent round is committed. It can be repeated, because an offset always has the same record.
func (r *repartition) send(ctx context.Context) error {
	round := r.unsent.Load()
	if round == nil {
		return nil
	}
	if _, err := r.callCopy(ctx, opAppend, round.ends); err != nil {
		return err
	}
	r.unsent.Store(nil)
	return nil
}

// callCopy returns the partitions of the copy, which must have these log end offsets after the call.
func (r *repartition) callCopy(ctx context.Context, op op, ends []protocol.Offset) ([]partitionState, error) {
	resp, err := r.callTargets(ctx, request{Op: op})
	if err != nil {
		return nil, err
	}
	for n, p := range resp.Partitions {
		if p.End != ends[n] {
			return nil, cancellationf("Partition %d of the copy has lost records.", n)
		}
	}
	return resp.Partitions, nil
}

// pull answers opPull.
func (s *service) pull(req request) (resp response, _ error) {
	s.mu.Lock()
	d := s.drivers[req.Swap]
	s.mu.Unlock()
	if d == nil || d.repartition == nil {
		return resp, errEnded
	}
	round := d.repartition.unsent.Load()
	if round == nil {
		return resp, errEnded
	}
	resp.Pulled, resp.Ages = map[int32][]byte{}, []protocol.Age{round.arrival.Age()}
	for _, n := range req.Partitions {
		resp.Pulled[n] = slices.Clone(round.batches[n]) // an append writes to it
	}
	return resp, nil
}

// appendPulled answers opAppend, once the batches are committed.
func (s *service) appendPulled(ctx context.Context, req request, swap *topicrestore.Swap) (resp response, _ error) {
	req.Op = opPull
	round, err := s.call(ctx, swap.Repartition.Driver, req)
	if err != nil {
		return resp, err
	}
	var leaders []*replica.Restoring
	for _, n := range req.Partitions {
		leader, err := s.Replicas.Restoring(req.Topic, n)
		if err == nil {
			err = appendMissing(leader, round.Pulled[n], log.ArrivalFromAge(round.Ages[0]))
		}
		if errors.Is(err, log.ErrCopyPaused) {
			return resp, s.errNoSpace()
		} else if err != nil {
			return resp, err
		}
		leaders = append(leaders, leader)
	}
	for _, leader := range leaders {
		if err := leader.AwaitCommit(ctx); err != nil {
			return resp, err
		}
	}
	resp, err = s.survey(req)
	for n, p := range resp.Partitions {
		if p.Epoch != leaders[n].Offsets().Epoch {
			err = cmp.Or(err, fmt.Errorf("partition %d of the copy has got another leader", p.Index))
		}
	}
	return resp, err
}

// appendMissing appends the batches from the one on that begins at the log end offset. If none does, the log has them
// all or has lost earlier ones, and its end tells the driver which.
func appendMissing(leader *replica.Restoring, batches []byte, arrival log.Arrival) error {
	end := leader.Offsets().LogEnd
	var h batch.Header
	for ; len(batches) > 0; batches = batches[h.Size():] {
		if err := batch.ParseHeader(batches, &h); err != nil {
			return err
		}
		if h.BaseOffset == end {
			return leader.Append(batches, arrival, true)
		}
	}
	return nil
}
