package delivery

// This file waits for records that are only in the object store: in tiered storage, or behind pointers.

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
	"ottla/log"
	"ottla/protocol"
)

const (
	// failurePause is how long a partition offers no records after the store has failed. Clients repeat
	// a failed fetch at once.
	failurePause = 500 * time.Millisecond
	// failureShown is how long the status reports a failure that no later read has repeated.
	failureShown = time.Minute
	// scanLoadWait is how long a scan waits for a load. A queue has one scan at a time, and the next one
	// may need only local records.
	scanLoadWait = time.Second
	// overdueAfter is less than the time for which the caches reserve a load for its reader.
	overdueAfter = 4 * time.Second
	// overdueWait is how long a fetch waits for an overdue partition. Clients allow it 10 s or more by default.
	overdueWait = 8 * time.Second
	// A read that follows pointers copies all that it finds, however little of it is delivered. These bound one for
	// consecutive records and one for picked records, in bytes.
	maxResolvedRun, maxResolvedPick = 1 << 20, 64 << 10
)

// tieredReads is the state of a partition's reads from tiered storage. partition.mu guards what is not atomic.
type tieredReads struct {
	// paused says that fetches get no records, because the next ones cannot be read yet. loading says that
	// the reason is a load, and not a failure.
	paused, loading bool
	failure         atomic.Pointer[readFailure]
	// oversized is the last batch that a scan could not decompress. Only the running scan uses it.
	oversized readFailure
	// pendingAt is when a read was last pending, in Unix nanoseconds, or 0 if one has had an outcome since.
	pendingAt    atomic.Int64
	overdueUntil atomic.Int64 // likewise; see overdue
}

// noteRead takes the outcome of a read for a consumer.
func (t *tieredReads) noteRead(pending bool) {
	if pending {
		now := time.Now().UnixNano()
		if before := t.pendingAt.Swap(now); before != 0 && time.Duration(now-before) >= overdueAfter {
			t.overdueUntil.Store(now + int64(overdueWait))
		}
	} else if t.pendingAt.Load() != 0 {
		t.pendingAt.Store(0)
		t.overdueUntil.Store(0)
	}
}

// noteLoaded takes the end of a load. The time that the store has taken does not make a consumer late.
func (t *tieredReads) noteLoaded() {
	if at := t.pendingAt.Load(); at != 0 {
		t.pendingAt.CompareAndSwap(at, time.Now().UnixNano())
	}
}

// overdue reports whether a consumer should wait for this partition's load instead of turning to the next partition.
// The cache has dropped the previous load before a consumer came back, so the partition could starve.
func (t *tieredReads) overdue() bool {
	until := t.overdueUntil.Load()
	return until != 0 && time.Now().UnixNano() < until
}

type readFailure struct {
	offset protocol.Offset
	err    error
	at     time.Time
}

// inStore reports whether a read at the offset may need the object store.
func (p *partition) inStore(offset protocol.Offset) bool {
	return offset < p.log.Offsets().LocalStart || p.log.HasPointers()
}

// readLimit returns maxBytes, but at most ifResolved for a log with pointers.
func (p *partition) readLimit(maxBytes, ifResolved int) int {
	if p.log.HasPointers() {
		return min(maxBytes, ifResolved)
	}
	return maxBytes
}

// pendingUntil returns the channel that a pending read waits for, and nil after any other outcome.
func pendingUntil(err error) <-chan struct{} {
	if pending, ok := errors.AsType[*log.PendingError](err); ok {
		return pending.Ready
	}
	return nil
}

// untilLoaded repeats read while it is pending. If ctx ends first, the error is the pending one. The
// caller holds no lock.
func untilLoaded(ctx context.Context, read func() error) error {
	for {
		err := read()
		ready := pendingUntil(err)
		if ready == nil || ctx.Err() != nil {
			return err
		}
		select {
		case <-ready:
		case <-ctx.Done():
			return err
		}
	}
}

// readFailed takes the error of a fetch's read at an offset, and returns the error for the client, which
// is nil if the read is pending. If the cause is in tiered storage, it pauses the partition until another
// read makes sense.
func (p *partition) readFailed(offset protocol.Offset, err error) error {
	ready := pendingUntil(err)
	if p.tiered.noteRead(ready != nil); ready != nil {
		err = nil
	} else if !p.noteFailure(offset, err) {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); err != nil && now.Sub(p.warnedAt) >= time.Minute {
		p.warnedAt = now
		p.warn("cannot read the records of a share group from tiered storage; they wait", "offset", offset, "error", err)
	}
	if !p.tiered.paused {
		p.tiered.paused, p.tiered.loading = true, ready != nil
		p.wakeStalled() // the fetch has to look again, to learn that it waits for a load
		p.m.running.start(func() { p.resumeReads(ready) })
	}
	return err
}

// resumeReads ends a pause when ready is closed, or after failurePause if it is nil.
func (p *partition) resumeReads(ready <-chan struct{}) {
	if ready == nil {
		retry.Sleep(p.ctx, failurePause)
	} else {
		select {
		case <-ready:
			p.tiered.noteLoaded()
		case <-p.ctx.Done():
		}
	}
	p.update(func(int64) {
		p.tiered.paused, p.tiered.loading = false, false
		p.wakeStalled()
	})
}

// noteFailure keeps the error of a read for the status if it comes from tiered storage or a lack of memory, and
// reports whether it is the former.
func (p *partition) noteFailure(offset protocol.Offset, err error) bool {
	_, lacksMemory := err.(memoryError)
	fromStore := !lacksMemory && errors.Is(err, kerr.KafkaStorageError) && p.inStore(offset)
	if lacksMemory || fromStore {
		p.tiered.failure.Store(&readFailure{offset: offset, err: err, at: time.Now()})
	}
	return fromStore
}

// memoryError is the offset of a record that waits for memory. Clients get KAFKA_STORAGE_ERROR, which they retry.
type memoryError protocol.Offset

func (e memoryError) Error() string {
	return fmt.Sprintf("the broker lacks the memory to read up to offset %d; if this lasts, raise its memory limit",
		int64(e))
}

func (memoryError) Unwrap() error { return kerr.KafkaStorageError }

// readSucceeded is the counterpart of readFailed.
func (p *partition) readSucceeded(offset protocol.Offset) {
	p.tiered.noteRead(false)
	p.forgetFailure(offset)
}

// forgetFailure forgets the failure of an earlier read at the same offset.
func (p *partition) forgetFailure(offset protocol.Offset) {
	if f := p.tiered.failure.Load(); f != nil && f.offset == offset {
		p.tiered.failure.CompareAndSwap(f, nil)
	}
}
