package replica

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"ottla/protocol"
)

// drops are deletions of records that wait for the followers: as long as one of them has the records, they come back when it leads.
type drops struct {
	count atomic.Int32 // of all; it is looked at whenever a follower tells anything

	mu  sync.Mutex
	all map[*Partition][]drop
}

type drop struct {
	before protocol.Offset
	done   func(error)
}

// AwaitDeleted calls done once, when no crash or clean election can bring back a record before an
// offset, or when this broker leads no more. It may do so before it returns.
func (p *Partition) AwaitDeleted(before protocol.Offset, done func(error)) {
	d := &p.manager.drops
	d.mu.Lock()
	d.all[p] = append(d.all[p], drop{before, done})
	d.count.Add(1)
	d.mu.Unlock()
	p.urge()
	p.checkDrops()
}

// checkDrops ends the waits that are over.
func (p *Partition) checkDrops() {
	d := &p.manager.drops
	if d.count.Load() == 0 {
		return
	}
	d.mu.Lock()
	waits := len(d.all[p]) > 0
	d.mu.Unlock()
	if !waits {
		return
	}
	var over []drop
	err := error(nil)
	if p.epoch.Load() == int32(protocol.NoLeaderEpoch) {
		err = p.notLeader()
	}
	low := p.lowest()
	d.mu.Lock()
	kept := d.all[p][:0]
	for _, w := range d.all[p] {
		if err != nil || w.before <= low {
			over = append(over, w)
		} else {
			kept = append(kept, w)
		}
	}
	if d.all[p] = kept; len(kept) == 0 {
		delete(d.all, p)
	}
	d.count.Add(-int32(len(over)))
	d.mu.Unlock()
	for _, w := range over {
		w.done(err)
	}
}

// checkDrops looks at all that wait: a broker has gone out of service, perhaps.
func (m *Manager) checkDrops() {
	m.drops.mu.Lock()
	waiting := slices.Collect(maps.Keys(m.drops.all))
	m.drops.mu.Unlock()
	for _, p := range waiting {
		p.checkDrops()
	}
}

// lowest returns the lowest durable log start offset of the replicas that are in service or may be
// elected. Any other replica has to follow the leader's start before it joins the ISR.
func (p *Partition) lowest() protocol.Offset {
	img := p.manager.image.Load()
	start, low := p.log.LogStartOffset(), p.durableStart()
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.sync.others {
		o := &p.sync.others[i]
		o.untrimmed = o.start < start
		if b := img.Broker(o.broker); b != nil && !b.Fenced || o.in || o.inELR || o.joins {
			low = min(low, o.start)
		}
	}
	return low
}

// durableStart returns the log start offset that survives a crash. If the log's is higher, it has
// that checkpointed, and startSaved follows.
func (p *Partition) durableStart() protocol.Offset {
	durable := p.log.DurableLogStart()
	if durable < p.log.LogStartOffset() {
		p.log.SaveLogStart(p.startSaved)
	}
	return durable
}

// startSaved ends the leader's waits, or has the follower report its new start.
func (p *Partition) startSaved() {
	p.checkDrops()
	if f := p.follows.Load(); f != nil {
		f.link.resume(f, told)
	}
}

// reportedStart returns the log start offset for a fetch request. It is the durable one, because the
// leader acknowledges DeleteRecords by it. Replication does not wait for the checkpoint.
func (f *follow) reportedStart() protocol.Offset {
	l := f.part.log
	start := l.LogStartOffset()
	if start == f.savedStart || l.LatestEpoch() == protocol.NoLeaderEpoch { // a log without epochs was reset
		return start
	}
	f.savedStart = f.part.durableStart()
	f.askedTwice = true // startSaved repeats a request that may have been answered
	return f.savedStart
}

// urge has followers hear at once of what would reach them with the next records.
func (p *Partition) urge() {
	for _, at := range p.followers() {
		at.sub.tell(at)
		at.sub.news.Advance(0, 1)
	}
}
