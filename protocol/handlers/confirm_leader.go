package handlers

// A consumer that gets OFFSET_OUT_OF_RANGE resets its position, and may process records twice. A leader that has not
// yet heard of its successor lacks the newest records: a slow disk delays a node's metadata while its heartbeats go on.
// So a leader tells a consumer that it is ahead of the log only after it has caught up with the quorum and still leads.

import (
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

// leadership is this broker's term as the leader of a partition.
type leadership struct {
	topic     protocol.TopicID
	partition int32
	epoch     protocol.LeaderEpoch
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

// confirmAhead returns the error for a consumer that is ahead of the log. Nil means an empty read, which is the result
// until the next pass, or until the next fetch if this one cannot wait.
func (f *fetchCall) confirmAhead(r *fetchRead, canWait bool, outOfRange error) error {
	isLeader := f.h.stillHas(leadership{r.asked.ID, r.asked.Index, f.out.Offsets.Epoch})
	p := f.img.Partition(r.asked.ID, r.asked.Index)
	switch {
	case isLeader && canWait:
		if f.caughtUp == nil {
			f.caughtUp = new(atomic.Bool)
		}
		f.out = log.ReadResult{Offsets: f.out.Offsets}
		return nil
	case isLeader && f.caughtUp != nil && f.caughtUp.Load():
		return outOfRange
	case p != nil && p.Leader != f.h.Broker && p.LeaderEpoch == r.asked.CurrentLeaderEpoch:
		return outOfRange // the consumer knows that it asks a follower, and goes back to the leader (KIP-392)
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
	f.found.urgent, f.found.io = true, append(f.found.io, done)
}
