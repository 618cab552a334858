package tier

import (
	"context"
	"sync/atomic"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/protocol"
)

// Partition is one leadership of a tiered partition. It implements replica.Remote.
type Partition struct {
	m      *Manager
	lead   Leadership
	name   protocol.TopicPartition
	began  time.Time
	ctx    context.Context // ends with the leadership
	cancel context.CancelFunc

	// entry is the latest that is known to be committed; nil before the first claim. It outlives a
	// lost claim, so reads go on while the catalog is unavailable. It is stored under Manager.mu.
	entry atomic.Pointer[catalog.Entry]

	// Manager.mu guards the rest.
	closed      bool
	held        bool   // until Confirm has succeeded
	ownsInitial bool   // this leadership has begun the initial upload, or found that none is needed
	claim       *claim // nil before the first claim and after a failed request
	stored      stored
	tail        tailState
	salvage     salvageState
	backlog     backlog
	diskless    disklessState
	jobs        [jobKinds]jobState
	nextPlan    time.Time
	nextRewrite time.Time     // when rewrite.Due is asked again
	changed     chan struct{} // closed when pending readers should try again; nil if there is none
	flushes     []*flush
	verdict     verdict
	repair      repairState
}

// stored sums up an entry's objects.
type stored struct {
	dataBytes, objectBytes int64 // without and with the footers
}

// Close ends the work for the partition. It does not wait for running jobs, which commit nothing
// more.
func (p *Partition) Close() {
	p.cancel()
	m := p.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if p.closed {
		return
	}
	p.closed, p.claim = true, nil
	p.diskless.close()
	for kind := range jobKinds {
		p.clearFailure(kind, false)
	}
	p.notify()
	p.endFlushes(time.Now())
}

// setEntry publishes an entry. The caller holds Manager.mu.
func (p *Partition) setEntry(e catalog.Entry) {
	p.entry.Store(&e)
	p.stored = stored{}
	for i := range e.Ranges {
		p.stored.dataBytes += e.Ranges[i].DataSize
		p.stored.objectBytes += e.Ranges[i].Size()
	}
	p.backlog.stale, p.nextRewrite = true, time.Time{}
}

// notify wakes the pending readers. The caller holds Manager.mu.
func (p *Partition) notify() {
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

// reconciled tells whether the partition has a claim whose entry agrees with the log. The caller
// holds Manager.mu.
func (p *Partition) reconciled() bool { return p.claim != nil && p.claim.reconciled }

// initial tells whether the entry's initial upload is unfinished, so that no replica may rely on
// it.
func initial(e *catalog.Entry) bool { return e.End < e.InitialEnd }
