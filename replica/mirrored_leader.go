package replica

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"ottla/internal/base/async"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// MirroredLeader is the Copier of a mirrored topic's partition.
type MirroredLeader struct{ Copier }

// Mirrored returns a mirrored partition that this broker leads. It loads the log at the first use.
//
// Errors: those of Leader; POLICY_VIOLATION if the topic is not mirrored, or has been promoted.
func (m *Manager) Mirrored(id protocol.TopicID, partition int32) (*MirroredLeader, error) {
	p, epoch, err := m.leaderWithEpoch(id, partition)
	if err != nil {
		return nil, err
	}
	if !p.log.Config().Mirrored() {
		return nil, p.notCopied()
	}
	return &MirroredLeader{Copier{p, epoch}}, nil
}

// Read returns intact batches from the one that holds from on, as LeaderLog.Read does.
func (m *MirroredLeader) Read(from protocol.Offset, buf []byte) ([]byte, error) {
	return m.read(log.ReadOptions{From: from}, buf)
}

// storedBatch is Read for one batch, and needs no shared object: the result may be a pointer.
func (m *MirroredLeader) storedBatch(offset protocol.Offset) ([]byte, error) {
	return m.read(log.ReadOptions{From: offset, Unresolved: true}, nil)
}

func (m *MirroredLeader) read(o log.ReadOptions, buf []byte) ([]byte, error) {
	batches, err := (&LeaderLog{partition: m.partition, epoch: m.epoch}).read(o, buf)
	if _, err := m.currentEpoch(); err != nil {
		return nil, err // the next leadership may have truncated the log
	}
	return batches, err
}

// recoveryEpochs is half of the leader epochs that a cluster's recovery or restore skips.
const recoveryEpochs = 500_000

// EndsBeforeRecovery reports whether the last record was appended before the cluster was recovered or restored.
// The metadata may have lost a promotion then, so that record need not be the source's.
func (m *MirroredLeader) EndsBeforeRecovery() bool {
	l := m.partition.log
	if m.epoch < recoveryEpochs {
		return false
	}
	end := l.LogEndOffset()
	for _, e := range slices.Backward(l.LeaderEpochs()) {
		if e.Start < end {
			return l.LogStartOffset() < end && m.epoch-e.Epoch >= recoveryEpochs
		}
	}
	return false
}

// HeaderAt returns the header of the batch that holds offset, committed or not. It returns false if the local
// log has no such batch, or only one without records, which need not be the source's. With
// EndsBeforeRecovery it also looks in tiered storage, and fails until the batch has arrived from there.
func (m *MirroredLeader) HeaderAt(offset protocol.Offset) (h batch.Header, found bool, err error) {
	l := m.partition.log
	start := l.LocalStartOffset
	if m.EndsBeforeRecovery() {
		start = l.LogStartOffset
	}
	inRange := func() bool { return start() <= offset && offset < l.LogEndOffset() }
	var first []byte
	if inRange() {
		first, err = m.storedBatch(offset)
	}
	if !inRange() { // retention may have overtaken the read
		_, err = m.currentEpoch()
		return h, false, err
	}
	if len(first) == 0 {
		return h, false, err
	}
	if err = batch.ParseHeader(first, &h); err == nil {
		err = batch.OriginalHeader(first, &h)
	}
	return h, err == nil && h.BaseOffset <= offset && h.Count > 0, err
}

// AbortOpenTransactions appends an abort marker for each open transaction, and returns how many it has
// appended. It does not wait for the commit.
//
// Errors: POLICY_VIOLATION unless the topic is being promoted by force, NOT_ENOUGH_REPLICAS.
func (m *MirroredLeader) AbortOpenTransactions() (int, error) {
	open, err := m.OpenTransactions()
	for n, txn := range open {
		var info log.AppendInfo
		abort := func(epoch protocol.LeaderEpoch) error { return m.partition.log.AbortMirrored(txn, epoch, &info) }
		if err := m.write(&info, abort); err != nil {
			return n, err
		}
	}
	return len(open), err
}

// CopiedEnd returns the log end without the markers of AbortOpenTransactions, and their number. That includes
// the markers of earlier leaders, unless they have left the local log: a promotion must not need the bucket.
//
// Errors: those of Read.
func (m *MirroredLeader) CopiedEnd() (end protocol.Offset, aborted int32, err error) {
	l := m.partition.log
	for end = l.LogEndOffset(); end > l.LocalStartOffset(); end, aborted = end-1, aborted+1 {
		last, err := m.storedBatch(end - 1)
		if errors.Is(err, log.ErrCorrupt) {
			break // the log reports it, and the topic must still become writable
		}
		if err != nil || !l.IsForcedAbort(last) {
			return end, aborted, err
		}
	}
	return end, aborted, nil
}

// AwaitCopied waits until the offsets below end are committed here as the source has them. That includes
// offsets that the source has deleted or compacted before they could be copied.
//
// Errors: that of ctx; NOT_LEADER_OR_FOLLOWER, which producers retry, also if a promotion is forced or has
// ended the copy below end.
func (m *MirroredLeader) AwaitCopied(ctx context.Context, end protocol.Offset) error {
	p := m.partition
	var waiter purgatory.Waiter
	woken := make(channelWaker, 1)
	defer waiter.Finish()
	for {
		changed := p.manager.mirrorChanges.next()
		p.manager.waits.Start(&waiter, woken, time.Time{})
		waiter.Offset(&p.waiters, end)
		reached := protocol.Offset(p.highWatermark.Load()) >= end // before the checks
		_, err := m.currentEpoch()
		if err = cmp.Or(err, p.checkCopiedUpTo(end)); err != nil || reached {
			return err
		}
		waiter.Arm(0)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-woken:
		}
		waiter.Finish()
	}
}

// channelWaker has a capacity of one.
type channelWaker chan struct{}

func (c channelWaker) Wake() { async.Signal(c) }

// AwaitsCompaction reports whether closed segments or tiered objects could be compacted, if the source were
// known to have compacted further.
func (m *MirroredLeader) AwaitsCompaction() bool {
	l := m.partition.log
	c, closed := l.Config(), l.SegmentBefore(math.MaxInt64)
	if c.Tiering.Enabled {
		closed = l.TierState().End
	}
	return c.Compact && closed > max(c.Mirror.Compacted, l.LogStartOffset())
}
