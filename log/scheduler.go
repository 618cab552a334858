package log

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
)

// workClass is a kind of background work. Classes get turns in rotation, however many goroutines each has.
type workClass int

const (
	writeBackWork   workClass = iota // records on their way from the redo log to their segments
	catchUpWork                      // old records that a leader reads for a follower, or a follower flushes
	fetchWork                        // reads of old records for consumers
	maintenanceWork                  // compaction, scrubbing, uploads and reassignments
	workClasses
)

const (
	// idleTurns is how many turns run at a time on a disk without producers. With producers it is one.
	idleTurns = 4
	// turnLease is how long a turn can keep others waiting, so that a stalled write does not stop reads.
	turnLease = 250 * time.Millisecond
	// longestRest bounds the pause after a turn.
	longestRest = 20 * time.Millisecond
	// timerSlack is the precision of a timer. Shorter rests add up.
	timerSlack = time.Millisecond
	// oversleep is how much of a rest that was too long counts for the next one.
	oversleep = 2 * timerSlack
	// probePause is the least time between two measurements of the disk's round trip.
	probePause = 2 * time.Second
)

// PinnedDisk, unless it is empty, makes every disk count as a local one with bandwidth to spare. It is for tests that
// count system calls or need direct writes, whatever the speed of their machine. The linker can set a string.
var PinnedDisk string

// turns decides when background work may use the disk. It has no I/O and no clock.
type turns struct {
	running   []time.Duration // when each has begun, oldest first
	restUntil time.Duration
	hasSlept  bool // a turn has waited for that rest
}

// begin starts a turn and returns 0, or returns how long to wait unless a turn ends.
func (t *turns) begin(now time.Duration, hasProducers bool) (wait time.Duration) {
	t.running = slices.DeleteFunc(t.running, func(began time.Duration) bool { return now-began >= turnLease })
	switch {
	case len(t.running) >= idleTurns, hasProducers && len(t.running) > 0:
		return t.running[0] + turnLease - now
	case hasProducers && t.restUntil-now >= timerSlack:
		t.hasSlept = true
		return t.restUntil - now
	}
	t.running = append(t.running, now)
	return 0
}

// end finishes a turn, and leaves the disk to the producers for rest.
func (t *turns) end(began, now, rest time.Duration) {
	if i := slices.Index(t.running, began); i >= 0 {
		t.running = slices.Delete(t.running, i, i+1)
	}
	owed := max(t.restUntil-began, -oversleep)
	if !t.hasSlept { // idle time earns nothing, or short bursts of work would never rest
		owed = max(owed, 0)
	}
	t.restUntil, t.hasSlept = now+min(owed+rest, longestRest), false
}

// scheduler owns the time of one log directory's disk. Flush passes need no turn, and only report to it. All
// other bulk I/O asks it for a turn, and moves one piece in that turn.
type scheduler struct {
	dir       *directory
	pinned    bool  // the model's decisions are ignored: see PinnedDisk
	leastRedo int64 // the redo limit of a scarce disk; tests lower it

	writeBack, catchUp, reassigned logQueue
	prefetcher                     prefetcher
	rotation                       atomic.Uint64 // counts the calls of startNextWriteBack

	// Copies of the model's decisions, for the path of appends.
	remoteTrip  atomic.Int64 // diskModel.roundTrip, or 0 for a local disk
	scarce      atomic.Bool  // see diskModel.scarce
	constrained atomic.Bool  // the disk is remote or scarce, so that its time is worth more than CPU time
	fewRequests atomic.Bool  // see requestLimit

	classes [workClasses]chan struct{} // semaphores: the first waiter of each class
	head    chan struct{}              // semaphore: the waiter whose turn is next
	ended   chan struct{}              // signals that a turn has ended
	loaded  chan struct{}              // signals that there is enough traffic for the round trip to matter

	mu     sync.Mutex
	pacing bool // run is running; otherwise no work waits
	model  diskModel
	turns  turns
}

func newScheduler(d *directory) *scheduler {
	signal := func() chan struct{} { return make(chan struct{}, 1) }
	s := &scheduler{dir: d, head: signal(), ended: signal(), loaded: signal()}
	s.pinned, s.leastRedo = PinnedDisk != "", syncOverhead
	for i := range s.classes {
		s.classes[i] = signal()
	}
	s.writeBack.wake, s.catchUp.wake, s.reassigned.wake = signal(), signal(), signal()
	s.prefetcher.disk, s.model = s, newDiskModel()
	return s
}

func (s *scheduler) now() time.Duration { return time.Since(s.dir.flusher.origin) }

// run paces and performs the background work, and measures the disk's round trip, until ctx ends.
func (s *scheduler) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	s.setPacing(true)
	defer s.setPacing(false)
	wg.Go(func() { s.writeBack.run(ctx, s.writeBackLog) })
	wg.Go(func() { s.catchUp.run(ctx, s.flushOldRecords) })
	wg.Go(func() { s.reassigned.run(ctx, s.flushOldRecords) })
	for s.probe(); retry.Sleep(ctx, probePause); s.probe() {
		select {
		case <-ctx.Done():
			return
		case <-s.loaded:
		}
	}
}

func (s *scheduler) setPacing(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pacing = on
	async.Signal(s.ended)
}

func (s *scheduler) probe() {
	if s.dir.err() != nil { // nothing writes to an offline directory
		return
	}
	took := s.dir.fs.RoundTrip(s.dir.join(probeName), localRoundTrip)
	if took == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.model.probed(took)
	s.publish()
}

// publish follows each change of the model. The caller holds mu.
func (s *scheduler) publish() {
	if s.pinned {
		return
	}
	if s.model.isLocal() {
		s.remoteTrip.Store(0)
	} else {
		s.remoteTrip.Store(int64(s.model.roundTrip()))
	}
	s.scarce.Store(s.model.scarce)
	s.constrained.Store(s.model.scarce || !s.model.isLocal())
	s.fewRequests.Store(s.model.lacksRequests(s.now()))
}

func (s *scheduler) wrote(w writeSample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.model.wrote(w, s.now())
	s.publish()
}

// setFlushing says whether producers are waiting for a group commit.
func (s *scheduler) setFlushing(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.model.isFlushing = on
}

// flushed records a group commit, and reports whether its syncs were so slow that the next should gather records.
func (s *scheduler) flushed(f flushSample, now time.Duration) (isSlow bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.model.flushed(f, now)
	s.publish()
	if s.model.rate >= busyBytes && !s.pinned {
		async.Signal(s.loaded)
	}
	mostlySynced := f.synced > max(redoBytes, f.records-f.records/8)
	return s.pacing && (s.scarce.Load() || (s.constrained.Load() && mostlySynced))
}

// redoLimit is the most new bytes of one log that a group commit puts into the redo log.
func (s *scheduler) redoLimit() int64 {
	if s.scarce.Load() {
		return s.leastRedo
	}
	if s.fewRequests.Load() {
		return requestSaving * redoBytes
	}
	return redoBytes
}

// kind returns the verdict, and the round trip if that is known.
func (s *scheduler) kind() (_ DiskKind, roundTrip time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch roundTrip = s.model.roundTrip(); {
	case s.scarce.Load():
		return ShortOfBandwidth, roundTrip
	case s.fewRequests.Load():
		return ShortOfRequests, roundTrip
	case s.constrained.Load():
		return RemoteDisk, roundTrip
	}
	return LocalDisk, roundTrip
}

func (s *scheduler) hasProducers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.model.hasProducers(s.now())
}

// piece is how many bytes a turn should move.
func (s *scheduler) piece() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.model.piece(s.now())
}

// inTurn waits for a turn and calls work, which returns how many bytes the disk has moved for it. The caller holds
// no lock of a log.
func (s *scheduler) inTurn(class workClass, work func() (bytes int64)) (bytes int64) {
	began := s.awaitTurn(class)
	bytes = work()

	s.mu.Lock()
	defer s.mu.Unlock()
	now, rest := s.now(), time.Duration(0)
	if class != writeBackWork { // which has to keep up with the producers
		rest = max(now-began-time.Duration(s.remoteTrip.Load()), 0) / 2
	}
	s.turns.end(began, now, rest)
	s.model.transferred(bytes, now)
	s.publish()
	async.Signal(s.ended)
	return bytes
}

// awaitTurn relies on channels to serve blocked senders in order.
func (s *scheduler) awaitTurn(class workClass) (began time.Duration) {
	s.classes[class] <- struct{}{}
	defer func() { <-s.classes[class] }()
	s.head <- struct{}{}
	defer func() { <-s.head }()
	for {
		s.mu.Lock()
		now, wait := s.now(), time.Duration(0)
		if s.pacing {
			wait = s.turns.begin(now, s.model.hasProducers(now))
		}
		s.mu.Unlock()
		if wait == 0 {
			return now
		}
		select {
		case <-s.ended:
		case <-time.After(wait):
		}
	}
}

// CopyPause is how long background work on the log's disk still has to rest in favor of producers.
func (l *Log) CopyPause() time.Duration {
	s := l.dir().disk
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.now(); s.model.hasProducers(now) {
		return max(s.turns.restUntil-now, 0)
	}
	return 0
}
