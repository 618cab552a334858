package log

import "ottla/protocol"

// Observer receives a log's events. The goroutine that has flushed the log or found corruption calls it, and holds no
// lock of the log.
type Observer interface {
	// Durable says that all records below end are on disk: bytes, folder entries, manifest. Two calls may overtake each other, and a truncation may overtake one:
	// DurableEndOffset tells what holds.
	Durable(l *Log, end protocol.Offset)
	// Offline says that l is done for: every call that can fail answers KAFKA_STORAGE_ERROR from now on. Called once.
	Offline(l *Log, err error)
}

// Committer may be an Observer that knows how far a log is committed. Without it every durable record counts as that.
type Committer interface {
	// Committed is the last stable offset: the cleaner leaves alone what is past it. It is called with no lock held.
	Committed(l *Log) protocol.Offset
}

// Replicator may be an Observer that knows the high watermark, which retention does not pass.
type Replicator interface {
	// HighWatermark returns a lower bound. The log ignores stalled. It is called with no lock held.
	HighWatermark() (high protocol.Offset, stalled bool)
}

// ISRWatcher may be an Observer that knows the partition's other replicas. Without it the log counts as the only one.
type ISRWatcher interface {
	// UnderReplicated reports whether a replica is outside the ISR, and so may lack committed records. It is called
	// with no lock held.
	UnderReplicated() bool
}

// Mender may be an Observer that can have the log replaced.
type Mender interface {
	// Damaged says that some of l's records are bad, or cannot be read; Log.Damage tells which. The others are served as before. It is called by whoever has found them, with the log's token taken: it must not use the log.
	Damaged(l *Log)
}

// NopObserver ignores everything: for logs that nobody waits for.
type NopObserver struct{}

func (NopObserver) Durable(*Log, protocol.Offset) {}
func (NopObserver) Offline(*Log, error)           {}
