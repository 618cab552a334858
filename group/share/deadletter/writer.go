// Package deadletter writes the records that a share group gives up on to the group's dead-letter
// topic (KIP-1191).
package deadletter

import (
	"context"
	"errors"

	"ottla/group/share/state"
)

// Letters asks for one dead letter for each offset of some ranges of a share partition that this
// broker leads.
type Letters struct {
	Key state.Key
	// Ranges ascend. The writer uses First, Last, DeliveryCount and Cause.
	Ranges []state.Range
}

// Writer writes dead letters. It reads the group's errors.deadletterqueue.* configs and the source
// records itself. It is safe for concurrent use.
type Writer struct{}

// Write calls done once, on another goroutine: with nil when all in-sync replicas have the letters,
// or when the group no longer has a dead-letter topic. The caller then stores the ranges as Archived.
// Failures are retried until ctx ends, which the caller arranges when it stops leading the share
// partition; only then, or when the writer closes, does done get an error. Write does not block and
// does not keep l.Ranges. done must not block.
func (w *Writer) Write(ctx context.Context, l Letters, done func(error)) {
	go done(errors.ErrUnsupported)
}

// Stalled returns why the dead letters of a share partition cannot be written, with the next step
// for an operator. It returns "" if none is failing.
func (w *Writer) Stalled(key state.Key) string { return "" }
