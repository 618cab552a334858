package replica

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

// TieredLeader is a tiered partition during one leadership of this broker, as tiered storage sees it. It
// lasts into the next epoch if the leadership continues. It ends when Remote.Close is due, and its methods
// then fail with NOT_LEADER_OR_FOLLOWER. They are safe for concurrent use.
//
// A leadership whose log may lack records of the bucket is held: it serves neither clients nor followers
// until Confirm is called.
type TieredLeader struct {
	partition *Partition
	epoch     protocol.LeaderEpoch
	metadata  protocol.Offset
	// interrupted says that the log was still being changed when t began, so that tiered storage may have
	// compared an outdated log with the bucket. The holder of Partition.written owns it.
	interrupted bool

	attached chan struct{} // closed once remote is set
	remote   Remote
	ended    atomic.Bool
	closed   atomic.Bool // remote.Close has been called

	announced    atomic.Pointer[log.TierState] // nil until the first Announce
	warnedOfSize sync.Once
}

// Partition identifies the partition.
func (t *TieredLeader) Partition() protocol.TopicIDPartition {
	l := t.partition.log
	return protocol.TopicIDPartition{ID: l.TopicID(), Partition: l.TopicPartition().Partition}
}

// Epoch returns the leader epoch in which t began. No other broker leads in a later one while t lasts.
func (t *TieredLeader) Epoch() protocol.LeaderEpoch { return t.epoch }

// MetadataOffset returns the offset of the metadata image in which t began. The topic is tiered in it.
func (t *TieredLeader) MetadataOffset() protocol.Offset { return t.metadata }

// Held reports whether the leadership waits for Confirm.
func (t *TieredLeader) Held() bool { return t.partition.flags.has(heldLeader) && t.check() == nil }

// LossEpoch is image.LossEpoch. It also knows the unclean elections that this process has seen, which the metadata
// does not record below record.LevelOfCustody.
func (t *TieredLeader) LossEpoch() protocol.LeaderEpoch {
	img, id := t.partition.manager.Newest(), t.Partition()
	seen := max(0, protocol.LeaderEpoch(t.partition.uncleanEpoch.Load()))
	if img.Partition(id.ID, id.Partition) == nil {
		return seen
	}
	return max(seen, img.LossEpoch(img.TopicByID(id.ID), id.Partition))
}

// Log returns the replica's log, which the caller only reads. It may hold the records of a later
// leadership, so the caller checks Offsets after it has read.
func (t *TieredLeader) Log() *log.Log { return t.partition.log }

// Offsets tells where the partition stands. It loads the log if necessary.
//
// Errors: LEADER_NOT_AVAILABLE while the leadership is held, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR.
func (t *TieredLeader) Offsets() (log.Offsets, error) {
	p := t.partition
	if t.Held() {
		return log.Offsets{}, p.heldError(kerr.LeaderNotAvailable)
	}
	if _, err := p.leads(protocol.NoLeaderEpoch); err != nil {
		return log.Offsets{}, err
	}
	offsets := p.Offsets()
	if err := t.check(); err != nil {
		return log.Offsets{}, err
	}
	// Tiered storage follows a log start offset at the high watermark only as far as that is checkpointed.
	// A leadership can begin above the checkpoint, and an idle partition would never write another.
	if offsets.HighWatermark == offsets.LogStart &&
		protocol.Offset(p.highWatermark.Load()) > p.log.CheckpointedHighWatermark() {
		p.manager.checkpoint.markDirty()
	}
	return offsets, nil
}

// Confirm ends the hold. If restart is not nil, it replaces the log first. It then appends the markers,
// before any client can write and whatever the size of the ISR. After an error the leadership is still held,
// and the caller compares the log with the bucket again. If the leadership is not held, restart must be nil,
// and the markers are appended like a coordinator's. A mirrored topic gets none: the copier brings the source's.
//
// Errors: LEADER_NOT_AVAILABLE, once, if the previous leader's last response was still being applied;
// NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, and those of log.Log.RestartAt and EndTransaction.
func (t *TieredLeader) Confirm(restart *log.Restart, markers []log.TransactionEnd) error {
	p := t.partition
	if p.log.Config().Copied() {
		markers = nil
	}
	held, err := t.lockIfHeld()
	if err != nil {
		return err
	}
	if !held {
		return t.confirmServing(restart, markers)
	}
	defer p.endWrite()
	if err := t.checkUninterrupted(); err != nil {
		return err
	}
	if restart != nil {
		p.highWatermark.Store(0) // it belongs to the old log; the leadership begins at the new local start offset
		if err := p.log.RestartAt(*restart); err != nil {
			return err
		}
	}
	if err := t.appendLostMarkers(markers); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := t.check(); err != nil {
		return err
	}
	p.flags.set(completeLog, true)
	p.flags.set(heldLeader, false)
	return nil
}

// Rebuild lets change truncate, replace or extend the log of a held leadership, which stays held. The log has no
// leader epoch without records then, so it takes batches of earlier epochs.
//
// Errors: those of Confirm and of change.
func (t *TieredLeader) Rebuild(change func(*log.Log) error) error {
	p := t.partition
	held, err := t.lockIfHeld()
	if err != nil {
		return err
	}
	if !held {
		return fmt.Errorf("%w: cannot rebuild %s: its leader is already serving clients",
			kerr.KafkaStorageError, p.log.TopicPartition())
	}
	defer p.endWrite()
	epoch := p.currentEpoch()
	if err := cmp.Or(t.check(), t.checkUninterrupted()); err != nil {
		return err
	}
	if err := p.log.Follow(epoch); err != nil {
		return err
	}
	err = change(p.log)
	p.highWatermark.Store(min(p.highWatermark.Load(), int64(p.log.LogEndOffset())))
	return err
}

// checkUninterrupted fails once if t was interrupted. The caller has the right to change the log.
func (t *TieredLeader) checkUninterrupted() error {
	if !t.interrupted {
		return nil
	}
	t.interrupted = false
	return protocol.Errorf(kerr.LeaderNotAvailable, "the log of %s may have changed since it was compared",
		t.partition.log.TopicPartition())
}

// lockIfHeld takes the right to change the log if the leadership is held. A later follower or leader waits
// until the caller has called endWrite.
func (t *TieredLeader) lockIfHeld() (held bool, err error) {
	p := t.partition
	for {
		p.mu.Lock()
		held, err = p.flags.has(heldLeader), t.check()
		if err != nil || !held {
			p.mu.Unlock()
			return false, err
		}
		if !p.exclusiveWrite {
			p.exclusiveWrite = true
			p.mu.Unlock()
			return true, nil
		}
		p.mu.Unlock()
		p.awaitExclusiveWrite()
	}
}

// confirmServing is Confirm for a leadership that is not held.
func (t *TieredLeader) confirmServing(restart *log.Restart, markers []log.TransactionEnd) error {
	p := t.partition
	if restart != nil {
		return fmt.Errorf("%w: cannot restart %s at offset %d: its leader is already serving clients",
			kerr.KafkaStorageError, p.log.TopicPartition(), restart.Offset)
	}
	for _, marker := range markers {
		var info log.AppendInfo
		epoch, err := p.leads(protocol.NoLeaderEpoch)
		if err == nil {
			err = t.check()
		}
		if err == nil {
			err = p.endIn(epoch, marker, false, &info)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendLostMarkers writes markers to the log of a held leader. They precede the offset at which the
// leadership begins, so no follower joins the ISR without them.
func (t *TieredLeader) appendLostMarkers(markers []log.TransactionEnd) error {
	if len(markers) == 0 {
		return nil
	}
	p := t.partition
	epoch := p.currentEpoch()
	if err := t.check(); err != nil {
		return err
	}
	if _, err := p.log.BeginEpoch(epoch); err != nil {
		return err
	}
	for _, marker := range markers {
		var info log.AppendInfo
		if err := p.log.EndTransaction(marker, epoch, &info); err != nil {
			return err
		}
	}
	return p.log.Flush()
}

// Announce tells the log and the followers what the bucket has. Followers hear nothing about tiered storage
// from a leader before its first call. A held leader's own records must already be known to match the bucket.
//
// Errors: NOT_LEADER_OR_FOLLOWER, and those of log.Log.SetTierState.
func (t *TieredLeader) Announce(state log.TierState) error {
	p := t.partition
	if err := t.check(); err != nil {
		return err
	}
	if err := p.log.SetTierState(state); err != nil {
		return err
	}
	if known := t.announced.Load(); known == nil || *known != state {
		t.announced.Store(&state)
		p.announceOffsets()
	}
	return nil
}

// AdvanceLogStart raises the log start offset, here and on the followers. A lower offset changes nothing.
//
// Errors: NOT_LEADER_OR_FOLLOWER, and those of log.Log.AdvanceLogStart.
func (t *TieredLeader) AdvanceLogStart(to protocol.Offset) error {
	p := t.partition
	if err := t.check(); err != nil {
		return err
	}
	if err := p.log.AdvanceLogStart(to); err != nil {
		return err
	}
	p.announceOffsets()
	return nil
}

// check returns an error once t has ended.
func (t *TieredLeader) check() error {
	if t.ended.Load() || t.partition.tiered.Load() != t {
		return t.partition.notLeader()
	}
	return nil
}

// storage returns the Remote. It is pending for the moment in which Options.Tier runs.
func (t *TieredLeader) storage() (Remote, error) {
	select {
	case <-t.attached:
		return t.remote, t.check()
	default:
		return nil, &log.PendingError{Ready: t.attached}
	}
}

// close ends t, and closes its Remote once. One that is not attached yet is closed by tieredLeaders.replace.
func (t *TieredLeader) close() {
	t.ended.Store(true)
	select {
	case <-t.attached:
		if t.closed.CompareAndSwap(false, true) {
			t.remote.Close()
		}
	default:
	}
}

// heldError is the error of a held leadership. Clients get NOT_LEADER_OR_FOLLOWER, which they retry on every
// API: the Java consumer takes LEADER_NOT_AVAILABLE in a fetch response for a fatal error.
func (p *Partition) heldError(kind *kerr.Error) error {
	return protocol.Errorf(kind, "the leader of %s is waiting to compare its log with tiered storage",
		p.log.TopicPartition())
}
