// Package write is the write path of diskless topics. A batch passes through these files:
//
//	submit.go  reserves its memory, and copies it into the open shared object
//	upload.go  stores the objects, and releases them in the order in which they were sealed
//	lane.go    keeps each partition's pointers in order, and sends them in runs
//	link.go    carries runs to their leaders, and the results back
//	leader.go  verifies a run's transaction, appends its pointers, and waits for the commit
//
// Methods and jobs record what has happened, and Step acts on it. One mutex guards that state. It is not held while
// records are copied, nor in a call to the store, a partition or another broker.
package write

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// checkInterval is the precision of all deadlines but the linger.
const checkInterval = 50 * time.Millisecond

// Options are the parts of a Writer. All but Go are required.
type Options struct {
	Broker protocol.BrokerID
	Bucket bucket.Bucket
	Owner  prefix.Owner
	// Image returns metadata that this broker's replicas have applied. Like Settings, it must not block.
	Image    func() *image.Image
	Settings func() config.Values
	// MemoryBytes bounds what the unanswered batches hold. One batch may exceed it.
	MemoryBytes int64
	// FirstSerial is random. The process counts its objects and runs from there.
	FirstSerial uint64
	// Cache gets each uploaded object, and calls release once.
	Cache func(object batch.SharedObject, content []byte, release func())

	// Leader returns a partition that this broker leads.
	Leader func(protocol.TopicID, int32) (Partition, error)
	// Enlist asks a transaction's coordinator. It calls done once, with an error or nil for each partition.
	Enlist func(e Enlistment, done func([]error))
	// Call runs Serve on another broker, and has a deadline. A call that fails may still run, even much later.
	Call func(ctx context.Context, to protocol.BrokerID, message []byte) error

	// Go starts a job, which blocks only in Bucket, Owner and Call, besides the disk. nil means a goroutine.
	Go     func(func())
	Logger *slog.Logger
}

// Writer implements intake.Writer, and appends the pointers that brokers send to this one's partitions.
type Writer struct {
	o       Options
	due     chan struct{}
	running sync.WaitGroup

	mu        sync.Mutex
	admission admission
	retries   retries
	uploads   uploads
	outage    outage
	routes    routes
	links     []*link
	leading   leading
	counts    counts
	nextCheck time.Time

	// Step starts these jobs and answers these batches after it has unlocked mu.
	jobs     []func()
	finished []*entry
}

// New returns a writer that does nothing until Run or Step is called.
func New(o Options) *Writer {
	w := &Writer{o: o, due: make(chan struct{}, 1)}
	w.admission = admission{pending: map[stream]int64{}, attempts: map[attempt]int64{}, held: map[uint64]int64{}}
	w.uploads = uploads{serial: o.FirstSerial, window: firstWindow, typical: firstTypical}
	w.routes = routes{lanes: map[laneKey]*lane{}, sent: map[uint64]*lane{}, lastRun: o.FirstSerial}
	w.leading.senders = map[uint64]*sender{}
	if o.Go == nil {
		w.o.Go = w.running.Go
	}
	return w
}

// Run calls Step until ctx ends. Then it fails the unanswered batches, and waits for the jobs. It always returns nil.
func (w *Writer) Run(ctx context.Context) error {
	defer w.running.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-w.due:
		case <-ctx.Done():
			w.Step(ctx, time.Now())
			return nil
		}
		if next := w.Step(ctx, time.Now()); !next.IsZero() {
			timer.Reset(time.Until(next))
		}
	}
}

// Due yields a value when Step has work before the time that it returned.
func (w *Writer) Due() <-chan struct{} { return w.due }

func (w *Writer) signal() { async.Signal(w.due) }

// record changes the state from outside Step, and makes Step due.
func (w *Writer) record(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
	w.signal()
}

// Step starts the jobs that are due, and answers batches. It returns the time of the next Step, or zero.
func (w *Writer) Step(ctx context.Context, now time.Time) (next time.Time) {
	w.mu.Lock()
	if ctx.Err() == nil {
		next = w.decide(ctx, now)
	} else {
		w.admission.stopping = true
		w.abandonObjects(w.errStopping())
		w.abandonLanes(w.errStopping())
	}
	jobs, finished := w.jobs, w.finished
	w.jobs, w.finished = nil, nil
	w.mu.Unlock()
	for _, job := range jobs {
		w.o.Go(job)
	}
	for _, e := range finished {
		e.Done(e.result)
	}
	return next
}

func (w *Writer) decide(ctx context.Context, now time.Time) (next time.Time) {
	if !now.Before(w.nextCheck) {
		w.nextCheck = now.Add(checkInterval)
		w.checkUploads(now)
		w.checkRuns(now)
		w.checkCommits(now)
	}
	w.retireObjects(now)
	w.probe(now)
	next = w.startUploads(ctx, now)
	w.advanceLanes(now)
	w.answerCommits(now)
	unsent := w.sendMessages(ctx, now)
	if unsent || w.admission.batches+len(w.uploads.started)+len(w.leading.commits) > 0 || w.outage.err != nil {
		next = earlier(next, w.nextCheck)
	}
	return earlier(next, w.retries.expire(now))
}

// earlier takes the zero time for never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Drain refuses further batches, uploads without lingering, and waits until all batches have their answers. Other
// brokers' pointers are still appended.
func (w *Writer) Drain(ctx context.Context) error {
	w.record(func() {
		w.admission.stopping = true
		w.admission.wake()
	})
	for {
		w.mu.Lock()
		left, changed := w.admission.batches, w.admission.watch()
		w.mu.Unlock()
		if left == 0 {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%d batches are not committed yet: %w", left, ctx.Err())
		}
	}
}
