package log

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

var (
	// errLost says that a partition's directory is missing, although this node had made it durable.
	errLost = errors.New("partition directory is missing")
	// ErrCorrupt says that records that were durable cannot be read any more.
	ErrCorrupt = errors.New("durable records are corrupt")
	// errMismatch says that log directories do not belong together, or not to this node or cluster.
	errMismatch = errors.New("log directory mismatch; check --data and log.dirs")
	// errOffline says that no log directory is left that can be written to.
	errOffline = errors.New("the last log directory is offline")
	// ErrClosed says that the log was closed or deleted.
	ErrClosed = errors.New("log is closed")
)

// storageError makes err one that clients see as KAFKA_STORAGE_ERROR, which they retry.
func storageError(err error) error {
	return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
}

// orStorageError is storageError for an err that may be nil.
func orStorageError(err error) error {
	if err == nil {
		return nil
	}
	return storageError(err)
}

// asCorrupt adds ErrCorrupt to a segment.CorruptionError, and returns other errors as they are.
func asCorrupt(err error) error {
	var d *segment.CorruptionError
	if errors.As(err, &d) && !errors.Is(err, ErrCorrupt) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}

// isTransient tells whether err is transient: a lack of space or descriptors, or a name that is taken.
// Nothing is lost by these. Any other error of a write takes its log directory offline.
func isTransient(err error) bool {
	return vfs.DiskFull(err) || noDescriptor(err) || errors.Is(err, vfs.ErrCaseCollision) ||
		errors.Is(err, errNameTaken)
}

// noDescriptor tells whether err is about open files: nothing was done.
func noDescriptor(err error) bool { return vfs.NoDescriptor(err) }

func outOfRange(o, start, end protocol.Offset) error {
	return protocol.Errorf(kerr.OffsetOutOfRange, "offset %d is out of range [%d, %d]", o, start, end)
}
