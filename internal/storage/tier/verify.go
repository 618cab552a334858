package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/protocol"
)

// verifyWorkers bounds the objects that one Verify reads at the same time.
const verifyWorkers = 8

// Finding says that some records of a partition cannot be read.
type Finding struct {
	Name       protocol.TopicPartition
	Key        string          // of the object; empty if no object is listed for the offsets
	Base, Next protocol.Offset // the offsets concerned
	Err        error           // wraps bucket.ErrNotFound if the object is missing

	id     object.ID // of a range object
	shared bool      // Key names a shared object
	at     time.Time // when it was found
}

// subject is equal for a partition's findings about the same thing.
type subject struct {
	id      object.ID
	pointer protocol.Offset
}

func (f *Finding) subject() subject {
	if f.shared {
		return subject{pointer: f.Base}
	}
	return subject{id: f.id}
}

func (f *Finding) missing() bool { return errors.Is(f.Err, bucket.ErrNotFound) }

// VerifyRequest selects one page of a verification.
type VerifyRequest struct {
	Topic string // empty for all
	Deep  bool
	// The page leaves out the partitions below Partition, and that one's objects up to Offset.
	Partition int32
	Offset    protocol.Offset
	// Page is how long further objects are begun; 0 is no limit. A page checks one object at least.
	Page time.Duration
}

// VerifyResult is the outcome of Verify for one partition.
type VerifyResult struct {
	Name      protocol.TopicPartition
	Partition protocol.TopicIDPartition
	Objects   int   // that were checked, including those with findings
	Bytes     int64 // their size
	Findings  []Finding
	Err       error // why not all objects could be checked
	// Paused says that the page has ended first. Unless Err is set, the next one begins at Next.
	Paused bool
	Next   protocol.Offset
}

// locate completes a finding about an object. ok is false if the partition no longer needs that.
func (p *Partition) locate(e *catalog.Entry, f Finding) (_ Finding, ok bool) {
	if f.shared {
		f.Name, f.Base = p.name, max(f.Base, e.End)
		return f, f.Base < f.Next
	}
	i := slices.IndexFunc(e.Ranges, func(r object.Range) bool { return r.ID == f.id })
	if i < 0 {
		return f, false
	}
	f.Name, f.Base, f.Next = p.name, max(e.Ranges[i].Base, e.Start), e.Ranges[i].Next
	return f, true
}

// Verify compares the catalog with the store, for partitions that this broker leads. It reads and
// checks the footer of each object, which also proves that the object has its full size, and with
// r.Deep every batch too. It checks the shared objects of the pointers above the tiered end likewise.
// The results are sorted by topic name and partition.
func (m *Manager) Verify(ctx context.Context, r VerifyRequest) []VerifyResult {
	m.mu.Lock()
	partitions := m.ledLive(r.Topic)
	m.mu.Unlock()
	partitions = slices.DeleteFunc(partitions, func(p *Partition) bool { return p.name.Partition < r.Partition })
	slices.SortFunc(partitions, func(a, b *Partition) int { return compareNames(a.name, b.name) })

	v := verification{VerifyRequest: r, began: time.Now(), workers: make(chan struct{}, verifyWorkers)}
	v.shared = m.resumeChecks(r)
	results := make([]VerifyResult, len(partitions))
	for i, p := range partitions {
		v.begin(ctx, p, &results[i])
	}
	v.running.Wait()
	if slices.ContainsFunc(results, func(r VerifyResult) bool { return r.Paused }) {
		m.pausedChecks.Store(v.shared)
	}
	for i, p := range partitions {
		p.completeFindings(&results[i], page{v.began, r.Deep, v.from(p)})
	}
	return results
}

type verification struct {
	VerifyRequest
	began   time.Time
	started bool // the page has begun an object
	workers chan struct{}
	running sync.WaitGroup
	shared  *sharedChecks
	// catalogErr ends the comparisons with the catalog, each of which would wait for the same timeout.
	catalogErr error

	mu       sync.Mutex // guards the results and storeErr
	storeErr error      // ends the verification: each further object would wait for the same timeout
}

// from returns the offset at which the page begins in p.
func (v *verification) from(p *Partition) protocol.Offset {
	if p.name.Partition == v.Partition {
		return v.Offset
	}
	return 0
}

func (v *verification) pageIsOver() bool {
	return v.started && v.Page > 0 && time.Since(v.began) >= v.Page
}

func (v *verification) begin(ctx context.Context, p *Partition, result *VerifyResult) {
	*result = VerifyResult{Name: p.name, Partition: p.lead.Partition, Next: v.from(p)}
	if result.Paused = v.pageIsOver(); result.Paused {
		return
	}
	e, err := p.awaitEntry(ctx)
	if err != nil {
		result.Err = err
		return
	}
	result.Err = v.compareWithCatalog(ctx, p, e)
	for _, r := range e.Ranges {
		if r.Next <= result.Next {
			continue
		}
		v.workers <- struct{}{}
		v.mu.Lock()
		stop := v.storeErr
		if stop != nil {
			result.Err = stop
		}
		v.mu.Unlock()
		if result.Paused = v.pageIsOver(); stop != nil || result.Paused {
			<-v.workers
			return
		}
		v.started, result.Next = true, r.Next
		v.running.Go(func() {
			defer func() { <-v.workers }()
			v.record(p, r, v.check(ctx, p, r), result)
		})
	}
	if p.lead.Leader.Log().Config().Diskless.Pointers {
		v.checkPointers(ctx, p, e.End, result)
	}
}

// compareWithCatalog fails if the catalog has lost some of the leader's entry, as an unclean election
// can make it. The leader lists them again once the metadata tells it of the loss.
func (v *verification) compareWithCatalog(ctx context.Context, p *Partition, e *catalog.Entry) error {
	if v.catalogErr != nil {
		return v.catalogErr
	}
	ctx, cancel := context.WithTimeout(ctx, catalogPatience)
	defer cancel()
	listed, err := p.m.o.Catalog.Do(ctx, catalog.Request{Op: catalog.Describe, Partition: p.lead.Partition})
	if err != nil {
		v.catalogErr = fmt.Errorf("cannot compare the leader's list of objects with the catalog: %v", err)
		return v.catalogErr
	}
	// Otherwise only a later claim, or the Reset of an initial upload, lowers the end.
	if listed.Claim > e.Claim || listed.End >= e.End || initial(e) || len(e.Ranges) == 0 {
		return nil
	}
	return fmt.Errorf("%s has lost the objects from offset %d up to %d, which only this leader still knows; "+
		"if that lasts, `ottla storage reclaim` lists them again", catalog.Topic, max(listed.End, e.Start), e.End)
}

func (v *verification) check(ctx context.Context, p *Partition, r object.Range) error {
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	if v.Deep {
		return object.Verify(ctx, p.m.o.Bucket, p.lead.Partition, r)
	}
	_, err := object.ReadFooter(ctx, p.m.o.Bucket, p.lead.Partition, r)
	return err
}

func (v *verification) record(p *Partition, r object.Range, err error, result *VerifyResult) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err != nil && !object.Damaged(err) {
		v.storeErr = fmt.Errorf("verification stopped: %w", err)
		result.Err = v.storeErr
		return
	}
	result.Objects++
	result.Bytes += r.Size()
	if err != nil {
		key := object.Key(p.lead.Partition, r.ID, r.Base)
		result.Findings = append(result.Findings, Finding{Key: key, id: r.ID, Err: err})
	}
}

// awaitEntry waits for the first claim as long as a reader would.
func (p *Partition) awaitEntry(ctx context.Context) (*catalog.Entry, error) {
	for {
		e, err := p.knownEntry()
		pending, ok := errors.AsType[*log.PendingError](err)
		if !ok {
			return e, err
		}
		select {
		case <-pending.Ready:
		case <-p.ctx.Done():
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// completeFindings drops the findings about objects that retention or compaction took during the
// verification, and adds the records that no object is listed for.
func (p *Partition) completeFindings(result *VerifyResult, checked page) {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	found, e := result.Findings, p.entry.Load()
	result.Findings = nil
	if p.closed { // the entry is out of date
		result.Err = errNotLeader
		return
	}
	for _, f := range found {
		if f, ok := p.locate(e, f); ok {
			result.Findings = append(result.Findings, f)
		}
	}
	p.verdict.record(checked, result)
	p.explain(result.Findings)
	if result.Paused && result.Err == nil {
		return // the last page has the rest
	}
	if f, b := p.jobs[surveyJob].failure, &p.backlog; f != nil && f.cause == WaitMissing && b.missing {
		base := max(e.End, b.offsets.LogStart)
		result.Findings = append(result.Findings, Finding{Name: p.name, Base: base, Next: b.from, Err: f.err})
	}
	if f := p.jobs[reconcileJob].failure; f != nil && result.Err == nil {
		result.Err = f.err
	}
	slices.SortFunc(result.Findings, func(a, b Finding) int { return cmp.Compare(a.Base, b.Base) })
}
