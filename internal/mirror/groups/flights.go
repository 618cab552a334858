package groups

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

// What clients can make a follower do and keep.
const (
	maxWaiters        = 4096 // requests; also the groups with a flight, with a failure, and that wait
	maxFlights        = 16   // at a time
	flightPause       = 100 * time.Millisecond
	maxToolsPerSecond = 5
	maxNamed          = 20_000 // partitions of a flight; beyond that it reads all
	failureMemory     = 10 * time.Minute
)

// flight is one refresh of a group, for all requests that came before it began.
type flight struct {
	asker   position.Asker
	named   map[protocol.TopicPartition]bool // nil: all
	done    chan struct{}
	outcome outcome
}

// failure is a series of flights that could not read a group.
type failure struct {
	first, last time.Time
	gaveUp      error // the cause, once a client has been given the stored positions
}

// refreshes coalesces and bounds the refreshes of a follower.
type refreshes struct {
	ctx     context.Context
	slots   chan struct{}
	running sync.WaitGroup

	mu         sync.Mutex
	closed     bool
	waiters    int
	tools      int // admitted since toolsSince
	toolsSince time.Time
	next       map[position.ID]*flight // a group has an entry, which may be nil, while its goroutine runs
	failures   map[position.ID]failure
	refused    map[position.ID]time.Time // when a consumer last had to ask again
}

func (rs *refreshes) open(ctx context.Context) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.ctx, rs.slots = ctx, make(chan struct{}, maxFlights)
	rs.next, rs.failures = map[position.ID]*flight{}, map[position.ID]failure{}
	rs.refused = map[position.ID]time.Time{}
}

func (rs *refreshes) close() {
	rs.mu.Lock()
	rs.closed = true
	rs.mu.Unlock()
	rs.running.Wait()
}

// admit runs wait on a goroutine of its own, unless a limit is reached.
func (rs *refreshes) admit(asker position.Asker, wait func(context.Context)) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if asker == position.Tool {
		if time.Since(rs.toolsSince) >= time.Second {
			rs.tools, rs.toolsSince = 0, time.Now()
		}
		if rs.tools++; rs.tools > maxToolsPerSecond {
			return false
		}
	}
	if rs.closed || rs.waiters >= maxWaiters {
		return false
	}
	rs.waiters++
	rs.running.Go(func() {
		wait(rs.ctx)
		rs.mu.Lock()
		defer rs.mu.Unlock()
		rs.waiters--
	})
	return true
}

// join adds an admitted request to its group's next flight. It returns nil if there is no room in one.
func (rs *refreshes) join(r position.Request, run func(context.Context, position.Request) outcome) *flight {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	next, active := rs.next[r.ID]
	if !active {
		if len(rs.next) >= maxWaiters {
			return nil
		}
		rs.running.Go(func() { rs.fly(r.ID, run) })
	}
	if next == nil {
		next = &flight{done: make(chan struct{})}
		rs.next[r.ID] = next
	}
	next.add(r)
	return next
}

// add widens the flight. A tool takes whatever the others ask for.
func (f *flight) add(r position.Request) {
	if r.Asker == position.Tool {
		return
	}
	if f.asker == position.Tool {
		f.asker, f.named = r.Asker, map[protocol.TopicPartition]bool{}
	}
	if f.named == nil || r.Partitions == nil || len(f.named)+len(r.Partitions) > maxNamed {
		f.named = nil
		return
	}
	for _, tp := range r.Partitions {
		f.named[tp] = true
	}
}

// fly runs a group's flights until none is left.
func (rs *refreshes) fly(id position.ID, run func(context.Context, position.Request) outcome) {
	for {
		rs.slots <- struct{}{}
		f := rs.take(id)
		if f == nil {
			<-rs.slots
			return
		}
		partitions := slices.Collect(maps.Keys(f.named))
		f.outcome = run(rs.ctx, position.Request{ID: id, Asker: f.asker, Partitions: partitions})
		close(f.done)
		retry.Sleep(rs.ctx, flightPause)
		<-rs.slots
	}
}

func (rs *refreshes) take(id position.ID) *flight {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	f := rs.next[id]
	if f == nil || rs.ctx.Err() != nil {
		delete(rs.next, id)
		return nil
	}
	rs.next[id] = nil
	return f
}

func (rs *refreshes) succeeded(id position.ID) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	delete(rs.failures, id)
}

// answered notes whether a consumer could start.
func (rs *refreshes) answered(id position.ID, usable bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if delete(rs.refused, id); !usable && len(rs.refused) < maxWaiters {
		rs.refused[id] = time.Now()
	}
}

// waits reports whether a consumer of the group is waiting for its positions.
func (rs *refreshes) waits(id position.ID) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return time.Since(rs.refused[id]) < activeWindow
}

// givesUp notes that a group could not be read, and reports whether its clients have waited long enough.
func (rs *refreshes) givesUp(id position.ID, err error) bool {
	if errors.Is(err, kerr.UnsupportedVersion) {
		return true // the source has no share groups
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	f, known := rs.failures[id]
	if time.Since(f.last) > groupGrace {
		f = failure{first: time.Now()}
	}
	if f.last = time.Now(); isFinal(err) || f.last.Sub(f.first) >= groupGrace {
		f.gaveUp = err
	}
	if known || len(rs.failures) < maxWaiters {
		rs.failures[id] = f
	}
	return f.gaveUp != nil
}

// warnings names the groups that were recently served without a refresh, and forgets older failures.
func (rs *refreshes) warnings() (found []api.Finding) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	maps.DeleteFunc(rs.refused, func(_ position.ID, at time.Time) bool { return time.Since(at) >= activeWindow })
	for id, f := range rs.failures {
		if time.Since(f.last) > failureMemory {
			delete(rs.failures, id)
		} else if f.gaveUp != nil {
			found = append(found, finding(id, "was given offsets that could not be compared with the source's: %v",
				explain(f.gaveUp, "Describe")))
		}
	}
	return found
}
