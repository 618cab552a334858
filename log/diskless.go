package log

import "ottla/log/batch"

// Diskless is the part of a topic's configuration that concerns pointer batches (see batch.Pointer).
type Diskless struct {
	Enabled bool // diskless.enable
	// Pointers says that the topic is or was diskless. Only then does the log accept pointer batches.
	Pointers bool
}

// Resolver reads the batches that pointer batches stand for.
type Resolver interface {
	// Resolve returns a range in memory with one or more of the first batches of stored, in which each pointer
	// batch is replaced by its original, and sets its Next. It does not wait, and does not keep stored. If the first
	// batch is not at hand, the error is a *PendingError; with cachedOnly the range is empty instead, and nothing
	// is loaded. Every other error wraps KAFKA_STORAGE_ERROR.
	Resolve(stored []byte, cachedOnly bool) (Range, error)
	// Preload may start to load what the batches of stored refer to. It does not wait, and does not keep stored.
	Preload(stored []byte)
}

// NoPointer is the oldest storage epoch of a log that refers to no shared object.
const NoPointer batch.StorageEpoch = 1<<31 - 1

// pointerOwner is the part of an Observer for a log that holds pointers.
type pointerOwner interface {
	// Resolver returns nil if the broker cannot read shared objects.
	Resolver() Resolver
	// AcceptedEpoch returns the oldest storage epoch that a leader may append. It never falls. It is called under
	// the append lock, and must not use the log.
	AcceptedEpoch() batch.StorageEpoch
}
