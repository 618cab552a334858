package log

import (
	"math"

	"ottla/log/batch"
	"ottla/protocol"
)

// Observer is a log's owner, usually its replica. Unless a method says otherwise, the log holds none of its locks
// during the call.
type Observer interface {
	Events
	Replication
	Keeper
	pointerOwner
}

// Events tell the owner what has happened to its log. The goroutine that has flushed it or found the fault calls them.
type Events interface {
	// Durable says that all records below end are on disk, with their directory entries and the manifest. Two calls may
	// overtake each other, and a truncation may overtake one. DurableEndOffset tells what holds.
	Durable(l *Log, end protocol.Offset)
	// Offline says, once, that every call that can fail now returns KAFKA_STORAGE_ERROR.
	Offline(l *Log, err error)
	// Corrupted says that some records are corrupt or unreadable, and Log.Corruption which. The log still serves the
	// others. The caller holds Log.ioLock, so the owner must not use the log.
	Corrupted(l *Log)
}

// Replication tells the log how far the other replicas are.
type Replication interface {
	// LastStable returns the last stable offset, which compaction does not pass.
	LastStable() protocol.Offset
	// HighWatermark returns a lower bound of the high watermark, which retention does not pass.
	HighWatermark() protocol.Offset
	// UnderReplicated reports whether a replica is outside the ISR, and so may lack committed records.
	UnderReplicated() bool
}

// Keeper keeps records that the log would otherwise delete. Its methods must not wait.
type Keeper interface {
	// Hold must not take a lock.
	Hold(l *Log) Hold
	// MayExpire returns the offset, at most below, under which retention.ms may delete records now. It does not bind
	// retention.bytes.
	MayExpire(l *Log, below protocol.Offset) protocol.Offset
	Custodian
}

// NopObserver is the owner of a log that has no other replica, keeps nothing and resolves no pointer.
type NopObserver struct{}

func (NopObserver) Durable(*Log, protocol.Offset)                           {}
func (NopObserver) Offline(*Log, error)                                     {}
func (NopObserver) Corrupted(*Log)                                          {}
func (NopObserver) LastStable() protocol.Offset                             { return math.MaxInt64 }
func (NopObserver) HighWatermark() protocol.Offset                          { return math.MaxInt64 }
func (NopObserver) UnderReplicated() bool                                   { return false }
func (NopObserver) Hold(*Log) Hold                                          { return Hold{Offset: NotHeld} }
func (NopObserver) MayExpire(_ *Log, below protocol.Offset) protocol.Offset { return below }
func (NopObserver) Release(_ *Log, to protocol.Offset) protocol.Offset      { return to }
func (NopObserver) Resolver() Resolver                                      { return nil }
func (NopObserver) AcceptedEpoch() batch.StorageEpoch                       { return 0 }
