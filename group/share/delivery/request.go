package delivery

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

// request is one ShareFetch or ShareAcknowledge. It implements sharefetch.Pending.
type request struct {
	m        *Manager
	complete func()
	entered
	began time.Time
	err   error // fails the request as a whole

	// acks has the outcome of each partition's acknowledgements. The write's callback sets the error.
	acks []sharefetch.Result
	// unfinished counts the acknowledgements that are not durable yet, plus one for the fetch.
	unfinished atomic.Int32

	woken   atomic.Bool // a goroutine is about to run attempt
	hurried atomic.Bool // the fetch must not wait any longer
	heldUp  atomic.Bool // records wait for the member's own locks

	// mu guards the following, and is held for a whole attempt. It is taken before a partition's locks.
	mu sync.Mutex
	fetching
}

// Submit implements handlers.Shares.
func (m *Manager) Submit(req *sharefetch.Request, complete func()) sharefetch.Pending {
	r := &request{m: m, complete: complete, began: time.Now()}
	r.mu.Lock() // the session's next request can reach r as soon as it has entered
	defer r.mu.Unlock()
	r.unfinished.Store(1)
	if r.entered, r.err = m.sessions.enter(req, r, m.ticks.Add(1)); r.err != nil {
		if errors.Is(r.err, kerr.ShareSessionLimitReached) {
			r.limits.Deadline = req.Fetch.Deadline // as in Kafka, the delay keeps the client from spinning
		}
		r.attempt()
		return r
	}
	if r.opened {
		m.watchConnection(r.session, req.Disconnected)
	}
	if r.previous != nil {
		r.previous.stopWaiting()
		r.previous = nil
	}
	r.acknowledge(req)
	switch {
	case req.Epoch == sharefetch.CloseEpoch:
		m.closeSession(r.session)
	case req.Fetch != nil && !req.Fetch.RenewOnly:
		r.prepare(req)
		if r.sessionConfig().Scans() {
			r.Wake() // thinning decompresses, which must not hold up the connection's reader
		} else {
			r.onReader = true
			r.attempt()
			r.onReader = false
		}
		return r
	}
	r.end()
	return r
}

func (r *request) sessionConfig() *groupConfig { return r.configs.get(r.m.o.Cluster(), r.group) }

func (r *request) acknowledge(req *sharefetch.Request) {
	r.acks = make([]sharefetch.Result, len(req.Acknowledgements))
	for i, a := range req.Acknowledgements {
		result := &r.acks[i]
		result.Partition = a.Partition
		err := req.Check(a.Partition)
		if !errors.Is(err, kerr.UnknownTopicID) {
			err = cmp.Or(a.Err, err) // Kafka's order
		}
		if result.AcknowledgeErr = err; err != nil || len(a.Batches) == 0 {
			continue
		}
		p := r.m.find(r.group, a.Partition)
		if p == nil {
			if _, result.AcknowledgeErr = r.m.o.Leader(a.Partition); result.AcknowledgeErr == nil {
				// Kafka's answer when the partition is not loaded.
				result.AcknowledgeErr = protocol.Errorf(kerr.UnknownTopicOrPartition,
					"%s", kerr.UnknownTopicOrPartition.Description)
			}
			continue
		}
		r.unfinished.Add(1)
		p.acknowledge(r.member, a.Batches, func(err error) {
			result.AcknowledgeErr = err
			if r.finishPart() == 1 && r.heldUp.Load() {
				r.Wake()
			}
		})
	}
}

// finishPart notes that the fetch or one partition's acknowledgements are done. It returns how many
// parts are left.
func (r *request) finishPart() int32 {
	left := r.unfinished.Add(-1)
	if left == 0 {
		r.complete()
	}
	return left
}

// Wake implements purgatory.Waker. It starts another attempt, and takes no lock.
func (r *request) Wake() {
	if !r.woken.Swap(true) {
		go func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.woken.Store(false)
			r.attempt()
		}()
	}
}

// stopWaiting ends the fetch soon, with whatever it finds.
func (r *request) stopWaiting() {
	if r.unfinished.Load() > 0 {
		r.hurried.Store(true)
		r.Wake()
	}
}

// Response implements sharefetch.Pending.
func (r *request) Response() sharefetch.Response {
	if r.err != nil {
		return sharefetch.Response{Err: r.err}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	resp := sharefetch.Response{LockDuration: r.sessionConfig().lockDuration()}
	for i := range r.targets {
		t := &r.targets[i]
		t.handOver()
		if len(t.result.Acquired) > 0 && (t.partition.dropped() || r.closed.Load() && !r.replaced.Load()) {
			t.discard() // the locks are gone, so other members may get these records
		}
		if r.mentions(t) {
			resp.Partitions = append(resp.Partitions, t.result)
		}
		if len(t.result.Acquired) > 0 {
			t.partition.log.CountFetched(int64(t.result.Size()), int64(countOffsets(t.result.Acquired)))
		}
	}
	resp.Partitions = mergeAcknowledgements(resp.Partitions, r.acks)
	r.targets, r.acks, r.partitions = nil, nil, nil // the session still refers to r
	return resp
}

// mentions applies Kafka's rules for which partitions an incremental response has.
func (r *request) mentions(t *target) bool {
	switch {
	case t.result.Err != nil:
		t.reported.Store(false)
		return true
	case !t.examined:
		if r.opened {
			t.reported.Store(true)
		}
		return false
	}
	return !t.reported.Swap(true) || len(t.result.Acquired) > 0
}

// mergeAcknowledgements adds the outcome of acknowledgements to results. If a request names a
// partition twice, the first error counts.
func mergeAcknowledgements(results, acks []sharefetch.Result) []sharefetch.Result {
	if len(acks) == 0 {
		return results
	}
	index := make(map[protocol.TopicIDPartition]int, len(results)+len(acks))
	for i := range results {
		index[results[i].Partition] = i
	}
	for _, a := range acks {
		if i, found := index[a.Partition]; found {
			results[i].AcknowledgeErr = cmp.Or(results[i].AcknowledgeErr, a.AcknowledgeErr)
		} else {
			index[a.Partition] = len(results)
			results = append(results, a)
		}
	}
	return results
}

// Abandon implements sharefetch.Pending.
func (r *request) Abandon() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.end()
	for i := range r.targets {
		if t := &r.targets[i]; len(t.result.Acquired) > 0 {
			t.partition.unacquire(r.member, t.result.Acquired)
			t.handOver()
			t.discard()
		}
	}
	r.targets = nil
}
