package log

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/checkpoint"
	"ottla/protocol"
)

// Tiering is the part of a topic's configuration that concerns tiered storage (KIP-405).
type Tiering struct {
	Enabled      bool // remote.storage.enable
	CopyDisabled bool // remote.log.copy.disable
	// The limits of the local log, with Kafka's -2 resolved to the topic's retention. -1: no limit.
	LocalRetentionMs, LocalRetentionBytes int64
	CopyLagMs, CopyLagBytes               int64 // remote.copy.lag.ms and remote.copy.lag.bytes, as set
}

// TierState is what a replica knows about the records of its partition in tiered storage. The zero
// value says that none are known to be there.
type TierState struct {
	// End is the tiered end: the records from the log start offset up to it are in tiered storage, so
	// local retention may delete them.
	End protocol.Offset
	// Cleaned is the offset up to which tiered storage has been compacted. The replica must not serve
	// its own records below it, or a consumer could see a value and miss its tombstone.
	Cleaned protocol.Offset
}

// Restart describes a log that begins at the tiered end and has no local record yet.
type Restart struct {
	LogStart  protocol.Offset    // at most Offset
	Offset    protocol.Offset    // becomes the local start offset and the log end offset
	Epochs    []checkpoint.Epoch // the leader epochs of the records below Offset, from LogStart on at least
	Producers []byte             // a producer snapshot as of Offset; empty if there is no producer
}

// PendingError is the error of a read whose records are on their way from tiered storage. The caller
// waits for Ready, without holding a lock or a connection, and reads again. That read returns the
// records, or the reason why they cannot be had; it may also be pending again.
//
// It is an error, and a retriable one for clients, so that no reader can take it for a gap.
type PendingError struct {
	Ready <-chan struct{}
}

func (e *PendingError) Error() string { return "the records are being loaded from tiered storage" }

func (e *PendingError) Unwrap() error { return kerr.KafkaStorageError }

// LocalStartOffset is the first offset that is read from this replica's segments. It is above the log
// start offset only in a tiered log.
func (l *Log) LocalStartOffset() protocol.Offset {
	_ = l.ensureLoaded() // as in LogStartOffset
	return l.start.local()
}

// TierState returns what SetTierState has set. It does not survive a restart, because tiering may have been
// switched off and on meanwhile: End is then the local start offset, or 0 if that is the log start offset.
func (l *Log) TierState() TierState {
	_ = l.ensureLoaded()
	return l.start.tierState()
}

// SetTierState replaces what the log knows about tiered storage, also by lower offsets. The local start
// offset rises to state.Cleaned, or to the log end offset if that is lower. The log's own records below
// state.End must be those of tiered storage. A log that is not tiered ignores the call.
func (l *Log) SetTierState(state TierState) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	if state.Cleaned < 0 || state.End < state.Cleaned {
		return protocol.Errorf(kerr.InvalidRequest,
			"%s: tiered storage cannot end at offset %d and be compacted up to %d", l.tp, state.End, state.Cleaned)
	}
	l.mu.Lock()
	local := min(state.Cleaned, protocol.Offset(l.end.Load()))
	raised := local > l.start.local()
	changed := l.config.Load().Tiering.Enabled && (raised || state != l.start.tierState())
	if changed {
		l.start.tier.Store(&TierState{End: state.End, Cleaned: state.Cleaned})
		l.start.raiseLocal(local)
	}
	l.mu.Unlock()
	if changed {
		l.dir().store.localChecks.schedule(l, nowMs())
	}
	if changed && raised {
		l.dir().checkpoints.markDirty()
	}
	return nil
}

// PauseCleaning stops or resumes local compaction, whatever the configuration says. During a pause the cleaner
// covers no record that was not yet committed when the pause began. A pause does not survive a restart.
func (l *Log) PauseCleaning(paused bool) { l.cleaning.paused.Store(paused) }

// CleaningPaused returns what PauseCleaning has set.
func (l *Log) CleaningPaused() bool { return l.cleaning.paused.Load() }

// followTiering brings a loaded log in line with its tiering configuration. One that is not tiered gives up
// what it has in tiered storage.
func (l *Log) followTiering() {
	l.mu.Lock()
	tiered, split, end := l.config.Load().Tiering.Enabled, l.start.split(), l.start.tierState().End
	if !tiered {
		l.start.set(l.start.local(), l.start.local())
		l.start.pinnedUntilMs.Store(0)
		l.trimEpochs()
	}
	l.mu.Unlock()
	switch {
	case !tiered && split:
		l.dir().checkpoints.markDirty()
	case tiered && end > l.start.local():
		l.dir().store.localChecks.schedule(l, nowMs())
	}
}

// trimEpochs forgets the leader epochs below the log start offset. A tiered log keeps them from the last
// tiered record on, or all while it does not know the tiered end: they show whether its log start offset
// belongs to the history of the bucket. The caller holds mu, or is loading the log.
func (l *Log) trimEpochs() {
	from := l.start.log()
	if l.config.Load().Tiering.Enabled {
		from = min(from, l.start.tierState().End-1)
	}
	l.epochs.truncateFromStart(from)
}

// LeaderEpochs returns a copy of the leader epoch history, which reaches down to the log start offset. That
// of a tiered log may reach further.
func (l *Log) LeaderEpochs() []checkpoint.Epoch {
	_ = l.ensureLoaded()
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.epochs.entries)
}

// MayHaveGaps tells whether the local log may have been compacted, here or on a replica that it was copied
// from: its cleanup policy includes compaction, or did.
func (l *Log) MayHaveGaps() bool {
	_ = l.ensureLoaded()
	return !l.gapFree()
}
