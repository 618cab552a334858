package delivery

import (
	"slices"
	"time"

	"ottla/log/purgatory"
	"ottla/protocol"
)

// waiting is what waits for a partition, and what the partition waits for. Its lock guards it.
type waiting struct {
	timer  alarm // for the machine's deadline and the idle check
	growth alarm // for new records
	// list and mark are those of the last refresh, for growth.
	list *purgatory.List
	mark purgatory.Mark

	// fetches wait for records, oldest first. The first stale of them have not seen the latest event.
	fetches []*request
	stale   int
	// stalled wait for a load, a confirmation or a scan to end.
	stalled []purgatory.Waker
	// events counts the calls of signal and wakeStalled. A request that parks compares it with the
	// value at its last look, so it misses no event in between.
	events uint64
}

const (
	// A partition delivers only if its state was confirmed within deliveryLease. Acknowledgements do
	// that, so a busy partition needs no extra call.
	deliveryLease = time.Second
	// idleLease applies while there is nothing to deliver, which a reset could have changed.
	idleLease = 5 * time.Second
)

// view is what a fetch learns from one look at a partition.
type view struct {
	err    error
	events uint64
	// unready says that the partition is loading, or waits for the confirmation of its state.
	unready     bool
	scanning    bool // or loading records from tiered storage
	deliverable bool
	holdsUp     bool // see queue.Machine.HoldsUp
	config      *groupConfig
	next        protocol.Offset // where a group without queue features continues, if deliverable
}

// look tells a member's fetch what the partition can do for it. added is sessionPartition.added.
func (p *partition) look(member string, added uint64) view {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.usedAt = now
	if !p.refresh(now) {
		return view{err: p.err, events: p.events, unready: p.err == nil}
	}
	p.settle(now)
	v := view{
		events: p.events, scanning: p.scanning || p.tiered.loading, config: p.config,
		deliverable: !p.tiered.paused && p.machine.Deliverable(),
	}
	age := now.Sub(p.confirmedAt)
	if v.unready = p.confirmed < added || v.deliverable && age > deliveryLease; v.unready || age > idleLease {
		p.confirm(now)
	}
	v.deliverable = v.deliverable && !v.unready
	if !v.deliverable {
		v.holdsUp = p.machine.HoldsUp(member)
	} else if !p.config.Scans() {
		v.next, v.deliverable = p.machine.NextOffset()
	}
	return v
}

// park makes the partition wake r at its next event that concerns r. seen is view.events. With
// stalled, the end of a load, confirmation or scan is such an event.
func (p *partition) park(r *request, seen uint64, stalled bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Contains(p.fetches[p.stale:], r) {
		p.remove(r)
		p.fetches = append(p.fetches, r)
	}
	if stalled {
		p.stall(r)
	}
	if seen != p.events {
		r.Wake()
	}
	if p.machine != nil {
		p.settle(time.Now())
		p.wakeNext()
	}
}

// stall makes the partition wake w when a load, confirmation or scan ends. The caller holds mu.
func (p *partition) stall(w purgatory.Waker) {
	if !slices.Contains(p.stalled, w) {
		p.stalled = append(p.stalled, w)
	}
}

// leave forgets a request that has ended, and passes its turn on.
func (p *partition) leave(r *request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remove(r)
	p.unstall(r)
	if p.machine != nil {
		p.wakeNext()
	}
}

func (p *partition) unstall(w purgatory.Waker) {
	if i := slices.Index(p.stalled, w); i >= 0 {
		p.stalled = slices.Delete(p.stalled, i, i+1)
	}
}

func (p *partition) remove(r *request) {
	if i := slices.Index(p.fetches, r); i >= 0 {
		p.fetches = slices.Delete(p.fetches, i, i+1)
		if i < p.stale {
			p.stale--
		}
	}
}

// signal follows each event that may let a fetch proceed. The caller holds mu, and there is a machine.
func (p *partition) signal() {
	p.events++
	p.stale = len(p.fetches)
	if p.machine.Deliverable() {
		p.wakeNext()
		return
	}
	p.offerLeases()
	for _, r := range p.fetches {
		if !r.heldUp.Load() && p.machine.HoldsUp(r.member) {
			r.Wake()
		}
	}
}

// wakeNext wakes the oldest fetch that has not seen the latest event. That one calls wakeNext again
// when it parks or leaves, so one record wakes one fetch and not all.
func (p *partition) wakeNext() {
	fetchWaits := p.stale > 0 && p.machine.Deliverable()
	if !fetchWaits || p.leases.goFirst {
		p.offerLeases()
	}
	if fetchWaits && p.leases.offer == nil {
		r := p.fetches[0]
		p.remove(r)
		r.Wake()
	}
}

func (p *partition) wakeStalled() {
	p.events++
	for _, w := range p.stalled {
		w.Wake()
	}
	p.stalled = nil
}

func (p *partition) wakeAll() {
	for _, r := range p.fetches {
		r.Wake()
	}
	p.fetches, p.stale = nil, 0
	p.wakeStalled()
}

// dropped reports whether the partition is out of service.
func (p *partition) dropped() bool { return p.ctx.Err() != nil }
