package tier

// This file checks the objects of the led partitions in the background. A pass lists the store, which shows missing
// and truncated objects for one request in a thousand, and reads a few objects in turn.

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/sabotage"
	"ottla/protocol"
)

const (
	scrubTick = 2 * time.Second
	// The pause between two passes grows with the store, so that its listing costs about as much as the journal.
	minScrubPause, maxScrubPause = time.Minute, time.Hour
	scrubPausePerObject          = 10 * time.Millisecond
	// earlyPasses is how many times as often passes run while a leadership has had none. Objects may have been lost
	// while the partition had no leader.
	earlyPasses = 6
	// One pass reads objects until it has reached one of these.
	scrubObjects, scrubBytes = 8, 64 << 20
	// maxRemembered bounds scrubber.read. It is more than a week of passes reads.
	maxRemembered = 100_000
	// maxMissing bounds the missing objects that a pass reports for a partition. The newest count, because the disks
	// are most likely to have their records.
	maxMissing = 256
)

// scrubber is the state of the background check.
type scrubber struct {
	repairing, rebuilding chan struct{} // semaphores

	// RunScrubber owns these. The next pass reads the objects after this offset of this partition.
	partition protocol.TopicPartition
	offset    protocol.Offset
	read      map[scrubbedObject]bool // in the scrub period that began at readSince
	readSince time.Time

	err error // of the latest pass; Manager.mu guards it
}

type scrubbedObject struct {
	partition protocol.TopicIDPartition
	led       time.Time // when the leadership began; a finding may end with it
	id        object.ID
}

// RunScrubber checks and repairs objects until ctx ends.
func (m *Manager) RunScrubber(ctx context.Context) {
	var noting sync.WaitGroup
	defer noting.Wait()
	noting.Go(func() { m.keepNotingDamage(ctx) })
	last, pause := time.Now(), minScrubPause
	for ticks := time.Tick(scrubTick); ; {
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
		if waited := time.Since(last); waited >= pause || waited >= pause/earlyPasses && m.HasUnscrubbed() {
			listed, err := m.scrub(ctx, "")
			if err == nil {
				err = m.readInTurn(ctx)
				pause = min(max(time.Duration(listed)*scrubPausePerObject, minScrubPause), maxScrubPause)
			}
			m.noteScrub(ctx, err)
			last = time.Now()
		}
		if err := m.confirmInherited(ctx); err != nil {
			m.noteScrub(ctx, err)
		}
		m.repairAll(ctx, "", false)
	}
}

// HasUnscrubbed reports whether a leadership has had no pass yet, or the latest pass has failed.
func (m *Manager) HasUnscrubbed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	unscrubbed := func(p *Partition) bool { return !p.closed && !p.verdict.scrubbed }
	return m.scrubber.err != nil || slices.ContainsFunc(m.partitions, unscrubbed)
}

func (m *Manager) noteScrub(ctx context.Context, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil && m.scrubber.err == nil && ctx.Err() == nil {
		m.o.Logger.Warn("cannot check the objects in the store; retrying", slog.Any("error", err))
	}
	m.scrubber.err = err
}

// ScrubError returns why the latest background check of the objects has failed, or nil.
func (m *Manager) ScrubError() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.scrubber.err
}

// census compares one entry with the listing of the store.
type census struct {
	p     *Partition
	entry *catalog.Entry // from before the listing
	sizes []int64        // that the store lists for entry.Ranges; 0 if it lacks the object
}

// Scrub finds the missing objects of a topic now, or of all if topic is empty.
func (m *Manager) Scrub(ctx context.Context, topic string) error {
	_, err := m.scrub(ctx, topic)
	return err
}

// scrub finds the missing objects of a topic, or of all if topic is empty. It returns how many the store has listed.
func (m *Manager) scrub(ctx context.Context, topic string) (listed int, err error) {
	if sabotage.On(sabotage.TierChecksNothing) {
		return 0, nil
	}
	began, all := time.Now(), m.beginCensus(topic)
	if len(all) == 0 {
		return 0, nil
	}
	if listed, err = m.listObjects(ctx, topic, all); err != nil {
		return 0, err
	}
	v := verification{began: began, shared: newSharedChecks(VerifyRequest{})}
	results := make([]VerifyResult, len(all))
	for i, n := range all {
		if results[i].Findings, err = n.findings(ctx); err != nil {
			return 0, err
		}
		if n.p.lead.Leader.Log().Config().Diskless.Pointers {
			if v.checkPointers(ctx, n.p, n.entry.End, &results[i]); v.storeErr != nil {
				return 0, v.storeErr
			}
		}
	}
	// Another bucket, or the empty directory of a missing mount, lacks every object and proves nothing.
	if slices.ContainsFunc(results, func(r VerifyResult) bool { return len(r.Findings) > 0 }) {
		if _, err := m.o.Owner.Confirm(ctx); err != nil {
			return 0, err
		}
	}
	for i, n := range all {
		n.p.completeFindings(&results[i], page{began: began})
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, n := range all {
		n.p.verdict.scrubbed = true
	}
	return listed + len(v.shared.listed), nil
}

func (m *Manager) beginCensus(topic string) (all []*census) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.led(topic) {
		if e := p.entry.Load(); e != nil {
			all = append(all, &census{p: p, entry: e, sizes: make([]int64, len(e.Ranges))})
		}
	}
	return all
}

func (m *Manager) listObjects(ctx context.Context, topic string, all []*census) (listed int, _ error) {
	byID := map[protocol.TopicIDPartition]*census{}
	for _, n := range all {
		if len(n.entry.Ranges) > 0 {
			byID[n.p.lead.Partition] = n
		}
	}
	if len(byID) == 0 {
		return 0, nil
	}
	prefix := object.KeyPrefix
	if topic != "" {
		prefix = object.TopicPrefix(all[0].p.lead.Partition.ID)
	}
	err := bucket.Each(ctx, m.o.Bucket, prefix, func(info bucket.Info) {
		listed++
		partition, id, base, ok := object.ParseKey(info.Key)
		if n := byID[partition]; ok && n != nil {
			if i := rangeAt(n.entry, base); i < len(n.sizes) && n.entry.Ranges[i].ID == id {
				n.sizes[i] = info.Size
			}
		}
	})
	return listed, err
}

// findings returns the objects that are missing, and those that have another size and no intact footer.
func (n *census) findings(ctx context.Context) (found []Finding, _ error) {
	partition := n.p.lead.Partition
	for i, r := range slices.Backward(n.entry.Ranges) {
		if n.sizes[i] == r.Size() {
			continue
		}
		key, err := object.Key(partition, r.ID, r.Base), bucket.ErrNotFound
		if n.sizes[i] > 0 {
			_, err = object.ReadFooter(ctx, n.p.m.o.Bucket, partition, r)
		}
		switch {
		case object.Damaged(err):
			found = append(found, Finding{Key: key, id: r.ID, Err: object.WithKey("read", key, err)})
		case err != nil:
			return nil, err
		}
		if len(found) == maxMissing {
			break
		}
	}
	return found, nil
}

// readInTurn checks every byte of the next few objects. It reads an intact object once in a scrub period.
func (m *Manager) readInTurn(ctx context.Context) error {
	m.mu.Lock()
	partitions, period := m.led(""), m.settings.ScrubPeriod
	for _, p := range partitions {
		for _, f := range p.verdict.findings { // an operator may have put these back
			delete(m.scrubber.read, scrubbedObject{p.lead.Partition, p.began, f.id})
		}
	}
	m.mu.Unlock()
	slices.SortFunc(partitions, func(a, b *Partition) int { return compareNames(a.name, b.name) })
	s, objects, bytes := &m.scrubber, 0, int64(0)
	if time.Since(s.readSince) >= period || len(s.read) >= maxRemembered {
		s.read, s.readSince = map[scrubbedObject]bool{}, time.Now()
	}
	for _, p := range partitions {
		e := p.entry.Load()
		if e == nil {
			continue
		}
		for _, r := range e.Ranges {
			key := scrubbedObject{p.lead.Partition, p.began, r.ID}
			if s.read[key] || cmp.Or(compareNames(p.name, s.partition), cmp.Compare(r.Next, s.offset)) <= 0 {
				continue
			}
			if objects >= scrubObjects || bytes >= scrubBytes {
				return nil
			}
			s.partition, s.offset = p.name, r.Next
			objects, bytes = objects+1, bytes+r.Size()
			if err := p.examine(ctx, r); err != nil {
				return err
			}
			s.read[key] = true
		}
	}
	s.partition, s.offset = protocol.TopicPartition{}, 0
	return nil
}

// examine reads a whole object, and records a finding if it is missing or corrupt. Otherwise it drops earlier ones.
func (p *Partition) examine(ctx context.Context, r object.Range) error {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	began := time.Now()
	err := object.Verify(ctx, p.m.o.Bucket, p.lead.Partition, r)
	if err == nil {
		p.m.mu.Lock()
		defer p.m.mu.Unlock()
		p.verdict.findings = slices.DeleteFunc(p.verdict.findings, func(f Finding) bool {
			return !f.shared && f.id == r.ID && f.at.Before(began)
		})
	}
	if !object.Damaged(err) {
		return err
	}
	if _, err := p.m.o.Owner.Confirm(ctx); err != nil {
		return err
	}
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	f := Finding{Key: object.Key(p.lead.Partition, r.ID, r.Base), id: r.ID, Err: err, at: began}
	p.verdict.findings = p.verdict.merge([]Finding{f})
	return nil
}

// Suspect has the leader check an object that another part of the cluster has found missing or corrupt. It does
// nothing if this broker does not lead the partition, or knows that already.
func (m *Manager) Suspect(ctx context.Context, partition protocol.TopicIDPartition, r object.Range) error {
	m.mu.Lock()
	i := slices.IndexFunc(m.partitions, func(p *Partition) bool { return !p.closed && p.lead.Partition == partition })
	if i < 0 {
		m.mu.Unlock()
		return nil
	}
	p := m.partitions[i]
	e := p.entry.Load()
	isNews := e != nil && lists(e, r.ID) && !slices.Contains(p.lostRanges(nil), r)
	m.mu.Unlock()
	if !isNews {
		return nil
	}
	return p.examine(ctx, r)
}
