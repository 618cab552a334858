package handlers

// A consumer that is ahead of a log gives up its position when it is told so, and processes records twice. But the log
// may be that of a leader that has not yet heard of its successor: a slow disk delays a node's metadata while its
// heartbeats go on. So a broker gives that answer only after it has caught up with the quorum and still leads.

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/log"
	"ottla/protocol"
)

// leadership is this broker's term as the leader of a partition.
type leadership struct {
	topic     protocol.TopicID
	partition int32
	epoch     protocol.LeaderEpoch
}

// catchUp waits for a quorumBarrier, and reports whether it has completed in time.
func (h *Handlers) catchUp() bool {
	ctx, cancel := context.WithTimeout(context.Background(), catchUpTimeout)
	defer cancel()
	_, err := async.AwaitResult(ctx, func(done func(kmsg.Response, error)) {
		h.Controller.Submit(protocol.Itself, quorumBarrier(), done)
	})
	return err == nil
}

// stillHas reports whether a leadership is the current one in this node's metadata.
func (h *Handlers) stillHas(l leadership) bool {
	p := h.Controller.Image().Partition(l.topic, l.partition)
	return p != nil && p.Leader == h.Broker && p.LeaderEpoch == l.epoch
}

// isAheadOfLog reports whether a read has failed because the consumer knows records or an epoch that the log lacks.
func isAheadOfLog(from protocol.Offset, at log.Offsets, err error) bool {
	return errors.Is(err, kerr.OffsetOutOfRange) && from >= at.LogStart
}

// isUnknownEpoch reports whether EpochEnd has found nothing for an epoch that a consumer knows.
func isUnknownEpoch(wanted protocol.LeaderEpoch, end log.TimestampOffset, err error) bool {
	return err == nil && wanted >= 0 && end.Offset == protocol.NoOffset
}

// confirmAhead decides what a consumer that is ahead of the log is told. A nil result is an empty read, which the
// second pass replaces.
func (f *fetchCall) confirmAhead(r *fetchRead, canWait bool, outOfRange error) error {
	isLeader := f.h.stillHas(leadership{r.asked.ID, r.asked.Index, f.out.Offsets.Epoch})
	switch {
	case isLeader && canWait:
		if f.caughtUp == nil {
			f.caughtUp = new(atomic.Bool)
		}
		f.out = log.ReadResult{Offsets: f.out.Offsets}
		return nil
	case isLeader && f.caughtUp != nil && f.caughtUp.Load():
		return outOfRange
	case f.out.Offsets.Epoch == protocol.NoLeaderEpoch && f.rack != "" && f.caughtUp == nil:
		return outOfRange // a consumer that was sent to a follower goes back to the leader (KIP-392)
	}
	return kerr.NotLeaderForPartition
}

// startCatchUp makes the fetch wait for the quorum as it would for the disk.
func (f *fetchCall) startCatchUp() {
	h, caughtUp, done := f.h, f.caughtUp, make(chan struct{}) // f is reused as soon as the connection ends
	go func() {
		caughtUp.Store(h.catchUp())
		close(done)
	}()
	f.urgent, f.prefetches = true, append(f.prefetches, done)
}
