package handlers

// This file is the part of Fetch that waits for the object store. Reads of local records never enter it.

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/log/segment"
	"ottla/protocol"
	"ottla/protocol/wire"
)

const (
	// maxFollowed bounds the loads that can wake one fetch. The others go on too.
	maxFollowed = 64
	// maxFutilePasses bounds how often a fetch that has records reads them again without finding more. It may be
	// waiting for the memory that those records take, and then wakes itself by releasing them.
	maxFutilePasses = 16
	// maxTieredCopies bounds Handlers.tieredCopies, and maxInline what one response holds beyond it.
	maxTieredCopies, maxInline = 64 << 20, 256 << 10
	// Handlers.tieredLoans is at most the cache's size divided by loanDivisor. Each loan counts as minLoan
	// at least, the size of the cache's buffers.
	loanDivisor, minLoan = 16, 4 << 20
)

// loadWatch is the goroutines that wait for the loads of one parked call.
type loadWatch struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newLoadWatch(deadline time.Time) *loadWatch {
	w := &loadWatch{}
	w.ctx, w.cancel = context.WithDeadline(context.Background(), deadline)
	return w
}

// stop ends the goroutines, none of which waits for the store. w may be nil.
func (w *loadWatch) stop() {
	if w != nil {
		w.cancel()
		w.running.Wait()
	}
}

// pendingUntil returns the channel that a pending read waits for, and nil after any other outcome.
func pendingUntil(err error) <-chan struct{} {
	if pending, ok := errors.AsType[*log.PendingError](err); ok {
		return pending.Ready
	}
	return nil
}

// tieredFetch is the state of a fetch that has met a pending or failed read of tiered storage.
type tieredFetch struct {
	pending []<-chan struct{} // the loads that the latest pass over the partitions has met
	overdue int               // the index into fetchCall.reads that chooseOverdue has found, or -1
	futile  int               // see maxFutilePasses
	since   time.Time         // when the fetch began to wait for the store, or last got more from it
	// failures has the errors of the store by index into fetchCall.reads. The cache soon forgets a
	// failure and tries again, so the read after the wait may be pending and hide it.
	failures map[int]error
	watch    *loadWatch
	loaded   purgatory.List // advanced when a load is over
}

// stalled notes that r waits for the store.
func (f *fetchCall) stalled(r *fetchRead) *tieredFetch {
	if r.stalled = true; f.tiered == nil {
		f.tiered = &tieredFetch{overdue: -1, failures: map[int]error{}, since: time.Now()}
	}
	return f.tiered
}

func (t *tieredFetch) await(ready <-chan struct{}) {
	if len(t.pending) < maxFollowed && !slices.Contains(t.pending, ready) {
		t.pending = append(t.pending, ready)
	}
}

// stall takes the error of the latest read if the read is pending or the store has failed, and reports
// whether it did. Neither ends the wait of a fetch: clients repeat at once, and would spin.
func (f *fetchCall) stall(r *fetchRead, o log.ReadOptions, err error) bool {
	if !errors.Is(err, kerr.KafkaStorageError) {
		return false
	}
	ready, at := pendingUntil(err), r.part.Offsets()
	if ready == nil && (o.From < at.LogStart || o.From >= at.LocalStart && !f.img.HasPointers(r.asked.Topic)) {
		return false
	}
	t, index := f.stalled(r), len(f.reads)-1
	if ready == nil {
		t.failures[index] = err
	} else {
		t.await(ready)
		if t.failures[index] == nil {
			r.load = ready
		}
		if err = t.failures[index]; err == nil && f.scanner.Checked {
			err = kerr.OffsetNotAvailable // the caller takes an empty response for a gap
		}
	}
	if err == nil {
		f.setOffsets(r, at, protocol.NoBroker)
		return true
	}
	code := codeForVersion(err, f.c.Version, fetchStorageErrorSince)
	f.c.Reply.SetError(code)
	r.result = wire.FailedFetch(r.asked.Index, code)
	r.result.Aborted = nil
	return true
}

// awaitsLoads reports whether the fetch has nothing to send but records that are being loaded. It then
// waits for them whatever max_wait_ms and min_bytes say, or such a client might never get a record.
func (f *fetchCall) awaitsLoads() bool {
	return f.tiered != nil && len(f.tiered.pending) > 0 && f.found.bytes == 0 && f.step != awaitSession
}

// tieredWait adjusts until when the fetch waits and for how many more bytes.
func (f *fetchCall) tieredWait(deadline time.Time, need int64) (time.Time, int64) {
	wait := f.h.limitsOf(f.img).remoteFetchWait
	switch remote := f.tiered.since.Add(wait); {
	case f.awaitsOverdue():
		return f.c.Received.Add(max(wait, overdueWait)), math.MaxInt32 // appends do not help
	case remote.Before(deadline):
		deadline = remote
	case f.awaitsLoads():
		return remote, 1 // local records must not wait longer than the client allows
	}
	return deadline, max(need, 1)
}

// followLoads makes the started waiter fire as soon as one of the loads is over.
func (f *fetchCall) followLoads(deadline time.Time) {
	t, loads := f.tiered, f.tiered.pending
	if f.awaitsOverdue() {
		loads = []<-chan struct{}{f.reads[t.overdue].load}
	}
	f.waiter.Bytes(&t.loaded, t.loaded.Visible())
	t.watch = newLoadWatch(deadline)
	for _, ready := range loads {
		t.watch.running.Go(func() {
			select {
			case <-ready:
				t.loaded.Advance(0, math.MaxInt32)
			case <-t.watch.ctx.Done():
			}
		})
	}
}

// waitsAgain reports whether a fetch that has been woken, and has read again, should go on waiting: new pointers
// need a load first, and a load may bring too little or lead to another. The pass before had found bytesBefore.
func (f *fetchCall) waitsAgain(bytesBefore int) bool {
	t, now := f.tiered, time.Now()
	t.watch.stop()
	switch {
	case len(t.failures) > 0 && !f.awaitsOverdue():
		return false
	case len(t.pending) == 0:
		f.tiered = nil
	case f.found.bytes > bytesBefore:
		t.since = now
	case f.found.bytes > 0:
		t.futile++
	}
	deadline, _ := f.waitLimits()
	return f.step == awaitRecords && f.nextStep() == awaitRecords && now.Before(deadline) && t.futile < maxFutilePasses
}

// borrow reports whether the response may send r from the cache without a copy, and then counts the loan.
func (f *fetchCall) borrow(r *fetchRead) bool {
	block, _ := r.from.Source.Memory()
	limits := f.h.limitsOf(f.img)
	if r.viaPointers {
		return r.lend(&f.h.resolvedLoans, int64(cap(block)), limits.maxResolvedLoans)
	}
	return r.lend(&f.h.tieredLoans, max(int64(len(block)), minLoan), limits.maxTieredLoans)
}

// lend adds size to loans until the range is released, and reports whether that is within the limit.
func (r *fetchRead) lend(loans *atomic.Int64, size, limit int64) bool {
	if loans.Add(size) > limit {
		loans.Add(-size)
		return false
	}
	source := r.from.Source
	block, _ := source.Memory()
	r.from.Source = segment.NewMemoryHandle(block, func() {
		source.Release()
		loans.Add(-size)
	})
	return true
}

// unpinCache replaces the ranges in the cache of tiered storage by copies, except the few that it can
// borrow. A range pins a whole block until its client has taken the response, so a few slow clients could
// fill the cache. Beyond maxTieredCopies a response takes maxInline bytes or one batch into its own
// buffer, which the server's memory budget covers, and leaves the rest for the next fetch. So does one
// that cannot borrow a resolved range, which is a copy already.
func (f *fetchCall) unpinCache() {
	copies, inline := &f.h.tieredCopies, 0
	for i := range f.reads {
		r := &f.reads[i]
		if !r.fromStore || r.from.Source == nil || f.borrow(r) {
			continue
		}
		source, at, size := r.from.Source, r.from.Position, int64(r.from.Size)
		if copies.Add(size) <= maxTieredCopies && !r.viaPointers {
			block, _ := source.Memory()
			r.from.Source = segment.NewMemoryHandle(bytes.Clone(block[at:at+size]), func() { copies.Add(-size) })
			r.from.Position = 0
			for n, span := range r.omitted {
				r.omitted[n] = segment.Span{From: span.From - at, To: span.To - at}
			}
			source.Release()
			continue
		}
		copies.Add(-size)
		r.inlineRecords(maxInline-inline, inline == 0)
		inline += len(r.inline)
		f.found.bytes -= r.result.RecordsSize - len(r.inline)
		if r.result.RecordsSize = len(r.inline); len(r.inline) == 0 {
			r.result.Aborted = r.result.Aborted[:0]
		}
	}
}

// inlineRecords copies the first batches of r.from, up to maxBytes, to r.inline, and releases the range.
func (r *fetchRead) inlineRecords(maxBytes int, atLeastOne bool) {
	block, _ := r.from.Source.Memory()
	var h batch.Header
	for at, end := r.from.Position, r.from.Position+int64(r.from.Size); at < end; {
		if len(r.omitted) > 0 && r.omitted[0].From == at {
			at, r.omitted = r.omitted[0].To, r.omitted[1:]
			continue
		}
		// The cache has checked every header.
		if batch.ParseHeader(block[at:end], &h) != nil || len(r.inline)+h.Size() > maxBytes && !atLeastOne {
			break
		}
		r.inline = append(r.inline, block[at:][:h.Size()]...)
		at, atLeastOne, r.from.Next = at+int64(h.Size()), false, h.NextOffset()
	}
	r.from.Source.Release()
	r.from.Source, r.omitted = nil, nil
}
