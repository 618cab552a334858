package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// Followers never write the bucket. This file has both ends of what their leader tells them about it.

const (
	// maxRestartBytes bounds the epochs and the producer snapshot of one restart, which is more than tiered
	// storage keeps. A response ends after a restart, and so stays within replyOverhead.
	maxRestartBytes = 64 << 20
	// restartPatience is how long an empty follower waits for a pending restart before it copies the
	// leader's local records instead.
	restartPatience = 5 * time.Second
)

// tieredSubscriber is what a subscriber knows about tiered storage. The subscription's mutex guards it.
type tieredSubscriber struct {
	told    *log.TierState // the announcement that the follower has got since its last request
	empty   bool           // the follower's log has no record, local or tiered
	waiting time.Time      // since when its restart has been pending; zero if it is not
}

// requested takes note of a follower's request. previous is the offset of the one before.
func (t *tieredSubscriber) requested(w *peer.PartitionRequest, previous protocol.Offset) {
	t.told, t.empty = nil, w.Offset == w.LogStart
	if w.Offset != previous {
		t.waiting = time.Time{}
	}
}

// announcement returns what the leader has announced about tiered storage; nil if nothing.
func (p *Partition) announcement() *log.TierState {
	if t := p.tiered.Load(); t != nil {
		return t.announced.Load()
	}
	return nil
}

// hasTierNews reports whether the follower lacks the latest announcement. The caller holds the
// subscription's mutex.
func (at *subscriber) hasTierNews() bool {
	state := at.partition.announcement()
	return state != nil && state != at.tiered.told
}

// outOfTieredRange reports whether err, the answer to the follower's request, makes it replace a tiered log.
func (at *subscriber) outOfTieredRange(err error) bool {
	return errors.Is(err, kerr.OffsetOutOfRange) && at.partition.tiered.Load() != nil
}

// endResponse makes the current partition the last of its response. Replacing a tiered log costs the follower some
// twenty syncs, during which it replicates no other partition of this leader.
func (s *Subscription) endResponse() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queues.isFull = true
}

// answerWithRestart answers a follower that is to continue at the tiered end: its log ends below the
// leader's local start offset, or it is empty, or the leader's own copy may be corrupt. It returns false if
// the follower is to copy records. While the restart is not available the answer is an error, after which the
// follower asks again.
func (at *subscriber) answerWithRestart(from protocol.Offset, p *peer.PartitionResponse) bool {
	t, s := at.partition.tiered.Load(), at.subscription
	if t == nil || p.LogStart == protocol.NoOffset {
		return false
	}
	if from < p.LogStart { // spare it a reset to the log start offset if the restart is at hand
		restart, err := t.restartFor(from)
		if err != nil { // unlike a plain reset, this leaves the follower with the leader epochs
			restart, err = t.restartAt(p.LogStart, nil)
		}
		if err == nil {
			p.ErrorCode, p.Restart = kerr.OffsetMovedToTieredStorage.Code, restart
		}
		return err == nil
	}
	needed := from < at.partition.log.LocalStartOffset()
	if !needed && (from >= p.Tier.End || !at.isEmpty() && at.partition.log.Corruption() == nil) {
		return false
	}
	restart, err := t.restartFor(from)
	var pending *log.PendingError
	s.mu.Lock()
	defer s.mu.Unlock()
	if !errors.As(err, &pending) {
		at.tiered.waiting = time.Time{}
	} else if at.tiered.waiting.IsZero() {
		at.tiered.waiting = time.Now()
	}
	if err != nil && !needed && (pending == nil || time.Since(at.tiered.waiting) >= restartPatience) {
		return false
	}
	at.sentFrom, at.sentAt = protocol.NoOffset, time.Time{} // a repeated request does not mean corrupt records
	p.ErrorCode, p.Restart = kerr.OffsetMovedToTieredStorage.Code, restart
	return true
}

func (at *subscriber) isEmpty() bool {
	at.subscription.mu.Lock()
	defer at.subscription.mu.Unlock()
	return at.tiered.empty
}

// restartFor returns the restart of a follower whose log ends at from.
func (t *TieredLeader) restartFor(from protocol.Offset) (*peer.Restart, error) {
	l := t.partition.log
	if l.LocalStartPinned() { // the follower would start above the offset on which the replicas have agreed
		return nil, fmt.Errorf("tiered storage is about to be switched off for %s", l.TopicPartition())
	}
	remote, err := t.storage()
	if err != nil {
		return nil, err
	}
	end, producers, err := remote.Tiered()
	if err != nil {
		return nil, err
	}
	if end <= from || end < l.LocalStartOffset() || end > l.LogEndOffset() {
		return nil, fmt.Errorf("a follower of %s cannot continue at the tiered end %d", l.TopicPartition(), end)
	}
	return t.restartAt(end, producers)
}

// restartAt returns a restart at an offset of the leader's log, with the leader epochs below it.
func (t *TieredLeader) restartAt(offset protocol.Offset, producers []byte) (*peer.Restart, error) {
	l := t.partition.log
	r := &peer.Restart{Offset: offset, Producers: producers}
	for _, e := range l.LeaderEpochs() {
		if e.Start < offset {
			r.Epochs = append(r.Epochs, peer.EpochStart{Epoch: e.Epoch, Start: e.Start})
		}
	}
	if r.Size() > maxRestartBytes {
		err := fmt.Errorf("the producer state of %s takes %d bytes, and the limit is %d",
			l.TopicPartition(), r.Size(), maxRestartBytes)
		t.warnedOfSize.Do(func() {
			t.partition.manager.o.Logger.Error("cannot start followers at the tiered end", slog.Any("error", err))
		})
		return nil, err
	}
	if err := t.check(); err != nil { // the epochs may be those of a later leadership
		return nil, err
	}
	return r, nil
}

// restartTiered replaces the follower's log by one that begins at the tiered end, or at the leader's log
// start offset.
func (f *follower) restartTiered(o *peer.PartitionResponse) error {
	l := f.partition.log
	switch {
	case !l.Config().Tiering.Enabled:
		// The log would take the records below the tiered end for deleted.
		return protocol.Errorf(kerr.OffsetMovedToTieredStorage,
			"the leader of %s uses tiered storage, but this broker's metadata does not say so", l.TopicPartition())
	case o.Restart.Offset <= l.LogEndOffset():
		return nil // the answer to a request that was sent twice
	case o.LogStart < l.LogEndOffset() && !f.partition.manager.o.Custodian.MayRestartFollower(l):
		return fmt.Errorf("%s keeps its records until their copy in the store is confirmed", l.TopicPartition())
	}
	r := log.Restart{LogStart: o.LogStart, Offset: o.Restart.Offset, Producers: o.Restart.Producers}
	for _, e := range o.Restart.Epochs {
		r.Epochs = append(r.Epochs, checkpoint.Epoch{Epoch: e.Epoch, Start: e.Start})
	}
	f.partition.manager.o.Logger.Info("starting replica at the tiered end",
		slog.String("partition", l.TopicPartition().String()), slog.Int64("log_end", int64(l.LogEndOffset())),
		slog.Int64("offset", int64(r.Offset)))
	return l.RestartAt(r)
}

// applyTierState applies the leader's announcement, as far as the follower's log reaches. It also notes
// whether the log has everything that the leader knows to be committed.
func (f *follower) applyTierState(o *peer.PartitionResponse) error {
	if o.HighWatermark == protocol.NoOffset {
		return nil // the log is not known to be a prefix of the leader's
	}
	p := f.partition
	f.pauseCleaning(o.Tier.Enabled)
	end := p.log.LogEndOffset()
	if complete := max(o.HighWatermark, o.Tier.End) <= end; complete != p.flags.has(completeLog) {
		p.mu.Lock()
		if f.isCurrent() {
			p.flags.set(completeLog, complete)
		}
		p.mu.Unlock()
	}
	if !o.Tier.Announced {
		return nil
	}
	state := log.TierState{End: min(o.Tier.End, end), Cleaned: min(o.Tier.Cleaned, end)}
	if state == p.log.TierState() {
		return nil
	}
	return p.log.SetTierState(state)
}

// pauseCleaning keeps the local cleaner off while the leader's topic is tiered, which this broker's metadata
// may not show yet. It must precede the rise of the high watermark. Otherwise the cleaner could remove a
// tombstone that this replica later has to upload, after its value has reached the bucket.
func (f *follower) pauseCleaning(paused bool) {
	p := f.partition
	if paused == p.log.CleaningPaused() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.isCurrent() {
		p.log.PauseCleaning(paused)
	}
}

// configureTiering gives the log its new configuration if tiering has been switched on or off, so that
// tiered storage never sees the old one. A follower then asks its leader again, because its log has ignored
// any announcement that came earlier.
func (p *Partition) configureTiering(c *log.Config) {
	if p.log.Config().Tiering.Enabled == c.Tiering.Enabled {
		return
	}
	p.log.SetConfig(*c)
	if f := p.follower.Load(); f != nil && c.Tiering.Enabled {
		f.link.resume(f, awaitingResponse)
	}
}
