package tier

// This file replaces the objects that are known to be missing or corrupt, from any replica that has their records.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sort"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/sabotage"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

const (
	// The pause between two attempts for the same objects doubles from the first of these to the second.
	minRepairPause, maxRepairPause = 5 * time.Second, 2 * time.Minute
	// maxRepairFailures ends one attempt for a partition.
	maxRepairFailures = 32
)

// repairState is the outcome of a partition's latest attempt. Manager.mu guards it.
type repairState struct {
	// The attempt left this many objects of an entry with this start. A change of either ends the pause.
	left  int
	start protocol.Offset

	pause     time.Duration
	notBefore time.Time
	errs      map[object.ID]error // why each was not replaced
}

// repairAll makes the attempts that are due. If all is set, no partition waits for the end of its pause.
func (m *Manager) repairAll(ctx context.Context, topic string, all bool) {
	if sabotage.On(sabotage.CustodyTrustsCatalog) {
		return
	}
	select {
	case m.scrubber.repairing <- struct{}{}:
		defer func() { <-m.scrubber.repairing }()
	case <-ctx.Done():
		return
	}
	found, now := m.damagedObjects(), time.Now()
	var attempts []func()
	m.mu.Lock()
	for _, p := range m.led(topic) {
		lost := p.lostRanges(found[p.lead.Partition])
		if len(lost) == 0 {
			p.repair = repairState{}
			continue
		}
		if len(lost) != p.repair.left || p.entry.Load().Start != p.repair.start {
			p.repair.pause, p.repair.notBefore = 0, time.Time{}
		}
		if all || !now.Before(p.repair.notBefore) {
			attempts = append(attempts, func() { p.repairRanges(ctx, lost) })
		}
	}
	m.mu.Unlock()
	for _, attempt := range attempts {
		attempt()
	}
}

// lostRanges returns the listed objects that are missing or corrupt, oldest first. found are the findings of readers.
// The caller holds Manager.mu.
func (p *Partition) lostRanges(found []Finding) (lost []object.Range) {
	e := p.entry.Load()
	if e == nil || len(e.Ranges) == 0 || initial(e) { // the next leader begins an initial upload again
		return nil
	}
	for _, f := range p.damage(e, found) {
		if !f.shared && object.Damaged(f.Err) {
			lost = append(lost, e.Ranges[rangeAt(e, f.Base)])
		}
	}
	if f := p.jobs[tailJob].failure; f != nil && f.cause == WaitDamaged {
		lost = append(lost, e.Ranges[len(e.Ranges)-1])
	}
	slices.SortFunc(lost, func(a, b object.Range) int { return cmp.Compare(a.Base, b.Base) })
	return slices.Compact(lost)
}

// explain adds to each finding why its object has not been uploaded again. The caller holds Manager.mu.
func (p *Partition) explain(findings []Finding) []Finding {
	for i := range findings {
		f := &findings[i]
		if err := p.repair.errs[f.id]; err != nil && !f.shared {
			f.Err = fmt.Errorf("%w; it cannot be uploaded again: %v", f.Err, err)
		}
		// The sweep pauses only while the object is listed.
		if !f.shared && object.Damaged(f.Err) && p.lead.Leader.Log().Config().Diskless.Pointers {
			f.Err = fmt.Errorf("%w; %s", f.Err, status.SharedMayRemain)
		}
	}
	return findings
}

// notOnDisk says that no replica has the first records of an object.
type notOnDisk struct {
	localStart protocol.Offset // the lowest of all replicas
	next       protocol.Offset // where the object ends
}

func (e *notOnDisk) Error() string {
	if e.localStart >= e.next {
		return "no running replica has its records"
	}
	return fmt.Sprintf("the running replicas have only its records from offset %d on, and upload those again once the "+
		"earlier ones are deleted", e.localStart)
}

// repairRanges goes from the oldest object on, because each footer continues the producer state of the one before.
func (p *Partition) repairRanges(ctx context.Context, lost []object.Range) {
	start, errs := p.entry.Load().Start, map[object.ID]error{}
	var localStart protocol.Offset // no replica has the records below it
	failures := 0
	for _, r := range lost {
		if max(r.Base, start) < localStart {
			errs[r.ID] = &notOnDisk{localStart, r.Next}
			continue
		}
		if failures == maxRepairFailures || ctx.Err() != nil {
			errs[r.ID] = errors.New("earlier objects have failed")
			continue
		}
		err := p.repairRange(ctx, r)
		if missing, ok := errors.AsType[*notOnDisk](err); ok {
			localStart = missing.localStart
		}
		if err != nil {
			errs[r.ID] = err
			failures++
		}
	}
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	pause := min(max(2*p.repair.pause, minRepairPause), maxRepairPause)
	p.repair = repairState{left: len(errs), start: start, pause: pause, notBefore: time.Now().Add(pause), errs: errs}
}

// repairRange tries the leader's log, the other brokers, and then the store. A broker that is no longer a replica may
// still have its log.
func (p *Partition) repairRange(ctx context.Context, lost object.Range) (failure error) {
	own := func(ctx context.Context, r Rebuild) (Rebuilt, error) { return p.m.Rebuild(ctx, p.lead.Leader.Log(), r) }
	localStart := NoRecords
	for _, rebuild := range slices.Concat([]Rebuilder{own}, p.m.o.OtherBrokers(), []Rebuilder{p.mergeAgain}) {
		answer, err := p.replaceLost(ctx, lost, rebuild)
		switch {
		case err != nil:
			failure = cmp.Or(failure, err)
		case answer.Range == nil:
			localStart = min(localStart, answer.LocalStart)
		default:
			p.m.metrics.repairedObjects.Inc()
			p.m.o.Logger.Warn("uploaded the records of a missing or corrupt object again; find out what has changed it",
				slog.String("partition", p.name.String()),
				slog.String("key", object.Key(p.lead.Partition, lost.ID, lost.Base)))
			return nil
		}
	}
	if failure != nil {
		return failure
	}
	return &notOnDisk{localStart, lost.Next}
}

// replaceLost has one broker upload the object's records under new IDs, and commits them.
func (p *Partition) replaceLost(ctx context.Context, lost object.Range, rebuild Rebuilder) (answer Rebuilt, _ error) {
	g, err := p.generation()
	if err != nil {
		return answer, err
	}
	p.m.mu.Lock()
	c, e := p.claim, p.entry.Load()
	p.m.mu.Unlock()
	if c == nil || !lists(e, lost.ID) {
		return answer, errOvertaken
	}
	r := Rebuild{Partition: p.lead.Partition, Lost: lost, From: max(lost.Base, e.Start), Cleaned: e.Cleaned}
	if r.partlyCompacted() {
		return answer, errors.New("only a part of it has been compacted")
	}
	if i := rangeAt(e, r.From); i > 0 {
		r.Previous = &e.Ranges[i-1]
	}
	nextID, retireAll := p.m.jobIDs(c, g)
	defer retireAll()
	replace := catalog.Request{Op: catalog.Replace, Old: []object.ID{lost.ID}}
	for r.From < lost.Next {
		if len(replace.Old)+len(replace.Ranges) == catalog.MaxObjects {
			return answer, fmt.Errorf("its records need more than %d objects; raise ottla.storage.object.bytes",
				len(replace.Ranges))
		}
		r.ID = nextID()
		if answer, err = rebuild.inTime(ctx, r); err != nil || answer.Range == nil {
			return answer, err
		}
		replace.Ranges = append(replace.Ranges, *answer.Range)
		r.From, r.Previous = answer.Range.Next, answer.Range
	}
	return answer, p.commit(c, replace, nil)
}

func (rebuild Rebuilder) inTime(ctx context.Context, r Rebuild) (Rebuilt, error) {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	return rebuild(ctx, r)
}

// rangeAt returns the index of the object that stands for an offset, or the number of objects.
func rangeAt(e *catalog.Entry, o protocol.Offset) int {
	return sort.Search(len(e.Ranges), func(i int) bool { return e.Ranges[i].Next > o })
}
