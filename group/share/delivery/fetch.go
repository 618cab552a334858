package delivery

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/queue"
	"ottla/protocol/sharefetch"
)

// fetching is the part of a request that acquires records.
type fetching struct {
	limits  sharefetch.Fetch
	targets []target
	ended   bool
	timer   alarm
	// onReader says that the attempt runs on the connection's reader, which must not decompress.
	onReader bool
	// early is for an answer within milliseconds, which is finer than the alarm's resolution.
	early *time.Timer
}

// target is one partition of a fetch.
type target struct {
	*sessionPartition
	partition *partition // nil until it is needed, and after an error
	view      view
	parked    bool // the partition may refer to the request
	examined  bool // the partition was ready at the last look
	result    sharefetch.Result
}

// handOver ends the request's responsibility for the copied batches in the result.
func (t *target) handOver() {
	if len(t.result.Records) > 0 {
		t.partition.m.copiedBytes.Add(-copiedBytes(t.result.Records))
	}
}

// discard drops the records that were found.
func (t *target) discard() {
	releaseChunks(t.result.Records)
	t.result.Records, t.result.Acquired = nil, nil
}

const (
	// targetBytes is about what one partition of a fetch takes in memory.
	targetBytes = 256
	// freeTargets is how many partitions a fetch may have without reserving memory.
	freeTargets = 16
)

// prepare lists the session's partitions. Each fetch starts with another one, so that none starves.
// If the broker is short of memory, the fetch has only the first few of them.
func (r *request) prepare(req *sharefetch.Request) {
	r.limits = *req.Fetch
	r.limits.Added, r.limits.Forgotten = nil, nil
	count := len(r.partitions)
	if count > freeTargets && !req.Hold(count*targetBytes) {
		count = freeTargets
	}
	r.targets = make([]target, count)
	for i := range r.targets {
		t := &r.targets[i]
		t.sessionPartition = r.partitions[(i+r.rotation)%len(r.partitions)]
		t.result = sharefetch.Result{Partition: t.TopicIDPartition, Err: req.Check(t.TopicIDPartition)}
	}
}

// stallGrace is how long a fetch waits beyond its deadline for a partition that is loading or
// confirming, and how long it waits at least for a scan. Without it, a fetch that does not wait might
// never get a record.
const stallGrace = 500 * time.Millisecond

// attempt acquires records if it can, and then ends the fetch or parks it. A request that has failed
// only waits for its deadline. The caller holds mu.
func (r *request) attempt() {
	now := time.Now()
	deadline := r.limits.Deadline
	switch {
	case r.ended:
		return
	case r.err != nil && now.Before(deadline):
		r.setAlarm(deadline)
		return
	case r.err != nil, r.limits.MaxRecords == 0, r.limits.MaxBytes == 0, r.closed.Load():
		r.end()
		return
	}
	s := r.survey()
	if s.picks && r.onReader { // leases have given a partition the scheduler
		r.Wake()
		return
	}
	due := r.urgent() || !now.Before(deadline)
	if s.deliverable && (due || r.enoughBytes()) {
		switch found, overdue := r.acquire(); {
		case found:
			r.acquiredAt.Store(now.UnixNano())
			r.end()
			return
		case overdue:
			r.park(r.began.Add(overdueWait), true)
			return
		}
	}
	if patience := r.began.Add(overdueWait); s.overdue && deadline.Before(patience) {
		deadline = patience
	} else if s.unready {
		deadline = deadline.Add(stallGrace)
	} else if grace := r.began.Add(stallGrace); s.scanning && deadline.Before(grace) {
		deadline = grace
	}
	r.heldUp.Store(s.holdsUp)
	if r.urgent() || !now.Before(deadline) || s.holdsUp && r.answerEarly(now) {
		r.end()
		return
	}
	if now.Before(r.limits.Deadline) {
		deadline = r.limits.Deadline
	}
	r.park(deadline, due)
}

// park waits for the partitions' events. For a fetch that is due, the end of a scan or a load is one.
func (r *request) park(deadline time.Time, due bool) {
	for i := range r.targets {
		if t := &r.targets[i]; t.result.Err == nil {
			t.parked = true
			t.partition.park(r, t.view.events, t.view.unready || t.view.scanning && due)
		}
	}
	r.setAlarm(deadline)
}

func (r *request) setAlarm(at time.Time) {
	r.timer.stop() // it may have gone off
	r.timer.setBy(r.m.timers, r, at)
}

// summary combines the views of a fetch's partitions.
type summary struct {
	deliverable, unready, overdue, scanning, holdsUp, picks bool
}

// survey looks at each partition, and starts to load those that are not in memory.
func (r *request) survey() (s summary) {
	for i := range r.targets {
		t := &r.targets[i]
		for t.result.Err == nil {
			if t.partition == nil {
				if t.partition, t.result.Err = r.m.partition(r.group, t.TopicIDPartition); t.result.Err != nil {
					break
				}
			}
			if t.view = t.partition.look(r.member, t.added); t.view.err == nil {
				break
			}
			// A dropped partition has forgotten the request already.
			if t.partition, t.parked = nil, false; t.view.err != errUnloaded {
				t.result.Err = t.view.err
			}
		}
		if t.result.Err != nil {
			t.view = view{}
			continue
		}
		t.examined = !t.view.unready
		s.deliverable = s.deliverable || t.view.deliverable
		s.picks = s.picks || t.view.deliverable && t.view.config.Scans()
		s.unready = s.unready || t.view.unready
		s.overdue = s.overdue || (t.view.scanning || t.view.unready) && t.partition.tiered.overdue()
		s.scanning = s.scanning || t.view.scanning
		s.holdsUp = s.holdsUp || t.view.holdsUp
	}
	return s
}

// urgent reports whether waiting is pointless, or would keep the client from a partition's new leader.
// As in Kafka, an unknown or forbidden partition does not end the wait for the others.
func (r *request) urgent() bool {
	healthy := false
	for i := range r.targets {
		err := r.targets[i].result.Err
		if errors.Is(err, kerr.NotLeaderForPartition) {
			return true
		}
		healthy = healthy || err == nil
	}
	return !healthy || r.hurried.Load()
}

// enoughBytes reports whether MinBytes are available. In a group with queue features, any ready
// record is enough.
func (r *request) enoughBytes() bool {
	missing := int64(r.limits.MinBytes)
	for i := 0; i < len(r.targets) && r.limits.MinBytes > 1 && missing > 0; i++ {
		if t := &r.targets[i]; t.view.deliverable {
			missing -= t.partition.bytesFrom(t.view.next, t.view.config)
		}
	}
	return r.limits.MinBytes <= 1 || missing <= 0
}

// acquire takes records from the partitions in order, and reports whether it got any, or else has stopped at a
// partition whose load it should wait for.
func (r *request) acquire() (found, overdue bool) {
	d := demand{
		Request: queue.Request{
			Member: r.member, MaxRecords: r.limits.MaxRecords, BatchSize: r.limits.BatchSize,
			RecordLimit: r.limits.RecordLimit, MaxBytes: r.limits.MaxBytes,
		},
		session: r.session, atLeastOne: true,
	}
	for i := 0; i < len(r.targets) && d.MaxRecords > 0 && d.MaxBytes > 0; i++ {
		t := &r.targets[i]
		if t.view.deliverable && t.view.config.Scans() {
			t.result.Err = t.partition.pick(&d, &t.result)
		} else if t.view.deliverable {
			t.result.Err = t.partition.acquire(&d, &t.result)
		}
		if len(t.result.Acquired) > 0 {
			found, d.atLeastOne = true, false
			d.MaxRecords -= countOffsets(t.result.Acquired)
			d.MaxBytes -= t.result.Size()
		}
		if !found && t.result.Err == nil && t.partition.tiered.overdue() && time.Since(r.began) < overdueWait &&
			!r.urgent() {
			return false, true
		}
	}
	return found, false
}

// The bounds of the wait of a fetch whose member's own locks hold up other records.
const (
	minEarlyWait = 500 * time.Microsecond
	maxEarlyWait = 100 * time.Millisecond
)

// answerEarly reports whether such a fetch should end without records. The client may have the
// acknowledgements ready, and cannot send them before it has the response. The wait grows with the
// time for which the member has had its records, so a slow consumer does not spin.
func (r *request) answerEarly(now time.Time) bool {
	if r.unfinished.Load() > 1 {
		return false // this request has acknowledgements of its own, and their callback wakes it
	}
	held := time.Duration(r.began.UnixNano() - r.acquiredAt.Load())
	left := r.began.Add(min(max(held/4, minEarlyWait), maxEarlyWait)).Sub(now)
	if left > 0 && r.early == nil {
		r.early = time.AfterFunc(left, r.Wake)
	}
	return left <= 0
}

// end stops the fetch. The caller holds mu.
func (r *request) end() {
	if r.ended {
		return
	}
	r.ended = true
	r.heldUp.Store(false)
	r.timer.stop()
	if r.early != nil {
		r.early.Stop()
	}
	for i := range r.targets {
		if t := &r.targets[i]; t.parked {
			t.partition.leave(r)
		}
	}
	r.finishPart()
}

func countOffsets(ranges []sharefetch.Acquired) (n int) {
	for _, a := range ranges {
		n += int(a.Last-a.First) + 1
	}
	return n
}
