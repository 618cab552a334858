package handlers

// This file is the part of Fetch that waits for tiered storage. Reads of local records never enter it.

import (
	"bytes"
	"context"
	"errors"
	"math"
	"sync"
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
	// maxFollowed bounds the pending partitions that can end the wait of one fetch. The others load too.
	maxFollowed = 64
	// pinGrace is how long after its deadline a fetch keeps loaded records in the cache. Earlier requests
	// of its connection can delay its response for much longer.
	pinGrace = time.Second
	// maxTieredCopies bounds Handlers.tieredCopies, and maxInline what one response holds beyond it.
	maxTieredCopies, maxInline = 64 << 20, 256 << 10
	// Handlers.tieredLoans is at most the cache's size divided by loanDivisor. Each loan counts as minLoan
	// at least, the size of the cache's buffers.
	loanDivisor, minLoan = 16, 4 << 20
)

// loadWatch follows the pending reads of one parked call. A call can park only once, and a read can be
// pending several times, so goroutines repeat the reads and wake the call when they have an outcome.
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

// repeat calls read each time a load is over, until it is no longer pending. It returns false if the
// watch ends first.
func (w *loadWatch) repeat(ready <-chan struct{}, read func() error) bool {
	for ready != nil && w.ctx.Err() == nil {
		select {
		case <-ready:
			ready = pendingUntil(read())
		case <-w.ctx.Done():
		}
	}
	return ready == nil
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
	pending []pendingRead // of the latest pass over the partitions
	// failures has the errors of the store by index into fetchCall.reads. The cache soon forgets a
	// failure and tries again, so the read after the wait may be pending and hide it.
	failures map[int]error
	watch    *loadWatch
	loaded   purgatory.List // advanced when a pending read has an outcome
}

type pendingRead struct {
	part    Partition
	options log.ReadOptions
	ready   <-chan struct{}
}

// stall takes the error of the latest read if the read is pending or the store has failed, and reports
// whether it did. Neither ends the wait of a fetch: clients repeat at once, and would spin.
func (f *fetchCall) stall(r *fetchRead, o log.ReadOptions, err error) bool {
	if !errors.Is(err, kerr.KafkaStorageError) {
		return false
	}
	ready, at := pendingUntil(err), r.part.Offsets()
	if ready == nil && (o.From < at.LogStart || o.From >= at.LocalStart) {
		return false
	}
	if f.tiered == nil {
		f.tiered = &tieredFetch{failures: map[int]error{}}
	}
	t, index := f.tiered, len(f.reads)-1
	r.stalled = true
	if ready == nil {
		t.failures[index] = err
	} else {
		t.pending = append(t.pending, pendingRead{r.part, o, ready})
		if err = t.failures[index]; err == nil && f.scanner.Checked {
			err = kerr.OffsetNotAvailable // the caller takes an empty response for a gap
		}
	}
	if err == nil {
		f.answerEmpty(r, at, protocol.NoBroker)
		return true
	}
	code := protocol.ErrorCode(err)
	f.c.Reply.SetError(code)
	r.result = wire.FailedFetch(r.asked.Index, code)
	r.result.Aborted = nil
	return true
}

// awaitsLoads reports whether the fetch has nothing to send but records that are being loaded. It then
// waits for them whatever max_wait_ms and min_bytes say, or such a client might never get a record.
func (f *fetchCall) awaitsLoads() bool {
	return f.tiered != nil && len(f.tiered.pending) > 0 && f.bytes == 0 && len(f.postponed) == 0
}

// tieredWait adjusts how long the fetch waits and for how many more bytes.
func (f *fetchCall) tieredWait(wait time.Duration, need int64) (time.Duration, int64) {
	remoteWait := f.h.limitsOf(f.img).remoteFetchWait
	if f.awaitsLoads() && wait < remoteWait {
		return remoteWait, 1 // local records must not wait longer than the client allows
	}
	return min(wait, remoteWait), max(need, 1)
}

// follow makes the started waiter fire as soon as one of the pending reads has records or an error.
func (t *tieredFetch) follow(waiter *purgatory.Waiter, deadline time.Time) {
	waiter.Bytes(&t.loaded, 0)
	t.watch = newLoadWatch(deadline.Add(pinGrace))
	for _, p := range t.pending[:min(len(t.pending), maxFollowed)] {
		t.watch.running.Go(func() {
			var out log.ReadResult
			var err error
			if !t.watch.repeat(p.ready, func() error { err = p.part.Read(p.options, &out); return err }) {
				return
			}
			t.loaded.Advance(0, math.MaxInt32)
			if err == nil && out.Range.Source != nil {
				<-t.watch.ctx.Done() // the pin keeps the records in the cache until Finish has read them
				out.Range.Source.Release()
			}
		})
	}
}

// borrow reports whether the response may send r from the cache without a copy, and then counts the loan.
func (f *fetchCall) borrow(r *fetchRead) bool {
	source, loans := r.from.Source, &f.h.tieredLoans
	block, _ := source.Memory()
	size := max(int64(len(block)), minLoan)
	if loans.Add(size) > f.h.limitsOf(f.img).maxTieredLoans {
		loans.Add(-size)
		return false
	}
	r.from.Source = segment.NewMemoryHandle(block, func() {
		source.Release()
		loans.Add(-size)
	})
	return true
}

// unpinCache replaces the ranges in the cache of tiered storage by copies, except the few that it can
// borrow. A range pins a whole block until its client has taken the response, so a few slow clients could
// fill the cache. Beyond maxTieredCopies a response takes maxInline bytes or one batch into its own
// buffer, which the server's memory budget covers, and leaves the rest for the next fetch.
func (f *fetchCall) unpinCache() {
	copies, inline := &f.h.tieredCopies, 0
	for i := range f.reads {
		r := &f.reads[i]
		if !r.inMemory || f.borrow(r) {
			continue
		}
		source, at, size := r.from.Source, r.from.Position, int64(r.from.Size)
		if copies.Add(size) <= maxTieredCopies {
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
		f.bytes -= r.result.RecordsSize - len(r.inline)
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
