package write

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/internal/ingest/produce"
	"ottla/log/batch"
)

const (
	// The window is the number of objects in flight. It grows with each upload, and begins at 1 after a failure,
	// in case the uploads have starved each other.
	firstWindow, maxWindow = 8, 32

	// A PUT is duplicated when it has taken slowFactor times as long as is typical, and at least minSlow.
	slowFactor   = 3
	minSlow      = 200 * time.Millisecond
	firstTypical = 300 * time.Millisecond

	// An upload fails after stallTimeout without progress, unless the store is known to be slow. That is short,
	// because the connections' answers for other topics wait behind it. uploadTimeout ends before a producer's
	// default request timeout.
	stallTimeout  = 5 * time.Second
	uploadTimeout = 25 * time.Second
)

// uploads are the objects whose pointers are not released yet, from the oldest to the newest.
type uploads struct {
	started, sealed []*object
	open            *object

	serial    uint64
	window    int
	lastBegan time.Time
	typical   time.Duration // a moving average
}

func (w *Writer) addToObject(e *entry) {
	u, size := &w.uploads, int64(e.Header.Size())
	if u.open != nil && u.open.size+size > u.open.limit {
		u.seal()
	}
	if u.open == nil {
		u.open = &object{limit: w.o.Settings().Int("ottla.diskless.object.bytes")}
		w.signal()
	}
	o := u.open
	o.entries, o.size, o.reserved = append(o.entries, e), o.size+size, o.reserved+e.recordBytes()
	// The next object must have memory to fill while this one is uploaded.
	memoryBytes := w.admission.memory.Limit(w.o.MemoryBytes)
	if o.size >= o.limit || o.reserved+4*entryBytes*int64(len(o.entries)) >= memoryBytes/2 {
		u.seal()
		w.signal()
	}
}

func (u *uploads) seal() {
	if u.open != nil {
		u.sealed, u.open = append(u.sealed, u.open), nil
	}
}

// startUploads returns the end of the linger, if an object waits for that.
func (w *Writer) startUploads(ctx context.Context, now time.Time) (next time.Time) {
	u := &w.uploads
	for len(u.started) < u.window && (len(u.sealed) > 0 || u.open != nil) {
		if len(u.sealed) == 0 {
			due := u.lastBegan.Add(w.o.Settings().Millis("ottla.diskless.linger.ms"))
			if now.Before(due) && !w.admission.stopping {
				return due
			}
			u.seal()
		}
		o := u.sealed[0]
		u.started, u.sealed, u.lastBegan = append(u.started, o), slices.Delete(u.sealed, 0, 1), now
		w.start(ctx, o, now)
	}
	return time.Time{}
}

func (w *Writer) start(ctx context.Context, o *object, now time.Time) {
	img := w.o.Image()
	w.uploads.serial++
	o.id = batch.SharedObject{Epoch: batch.StorageEpoch(img.StorageEpoch()), Serial: w.uploads.serial}
	o.began, o.moved, o.jobs = now, now, 1
	ctx, o.cancel = context.WithCancel(ctx)
	w.jobs = append(w.jobs, func() { w.upload(ctx, o, img) })
}

// checkUploads duplicates the PUTs that are slow, and gives up those that hang. A probe gets all of
// uploadTimeout, to find out whether the store is only slow, and is repeated meanwhile in case it is not.
func (w *Writer) checkUploads(now time.Time) {
	slow := max(minSlow, slowFactor*w.uploads.typical)
	for _, o := range w.uploads.started {
		if sent := o.body.sent.Load(); sent > o.sent {
			o.sent, o.moved = sent, now
		}
		switch age := now.Sub(o.began); {
		case o.stored || o.err != nil:
		case age >= uploadTimeout || !o.isProbe() && now.Sub(o.moved) >= max(stallTimeout, 2*slow):
			o.err = fmt.Errorf("the object store has not completed an upload of %d bytes in %v: %w",
				o.size, age.Round(time.Second), context.DeadlineExceeded)
		case o.again == nil:
		case o.isProbe():
			if now.Sub(o.moved) >= stallTimeout {
				w.jobs, o.moved = append(w.jobs, o.again), now
				o.jobs++
			}
		case age >= slow:
			w.jobs, o.again = append(w.jobs, o.again), nil
			o.jobs++
			w.counts.duplicatedPuts++
		}
	}
}

func (w *Writer) endJob(o *object, err error) {
	o.jobs--
	if err == nil {
		o.stored = true
	} else if o.jobs == 0 && o.err == nil {
		o.err = err
	}
	w.freeIfUnused(o)
}

// retireObjects releases the pointers of the oldest objects, as far as those are stored. So a failed upload can
// fail all later batches.
func (w *Writer) retireObjects(now time.Time) {
	u := &w.uploads
	for len(u.started) > 0 && u.started[0].stored {
		o := u.started[0]
		u.started, u.window = slices.Delete(u.started, 0, 1), min(u.window+1, maxWindow)
		u.typical += (now.Sub(o.began) - u.typical) / 8
		if o.isProbe() {
			u.typical = max(u.typical, now.Sub(o.began))
		}
		w.counts.objects++
		w.counts.bytes += o.size
		for _, e := range o.entries {
			if e.stored = true; e.lane == nil {
				w.finish(e, produce.Result{})
			} else if !e.finished {
				w.routes.touch(e.lane)
			}
		}
		w.retire(o)
		w.endOutage(now)
	}
	if len(u.started) > 0 && u.started[0].err != nil {
		u.window = 1
		w.noteFailure(u.started[0].err, now)
		w.abandonObjects(w.outage.answer)
	}
}

func (w *Writer) abandonObjects(answer error) {
	u := &w.uploads
	u.seal()
	for _, o := range slices.Concat(u.started, u.sealed) {
		for _, e := range o.entries {
			w.finish(e, produce.Failed(answer))
		}
		w.retire(o)
	}
	u.started, u.sealed = nil, nil
}

func (w *Writer) retire(o *object) {
	o.retired = true
	if o.cancel != nil {
		o.cancel()
	}
	w.freeIfUnused(o)
}

func (w *Writer) freeIfUnused(o *object) {
	if !o.retired || o.jobs > 0 {
		return
	}
	if o.body.buffer != nil {
		o.body.release()
	}
	w.admission.memory.Add(-o.reserved)
	w.admission.wake()
}
