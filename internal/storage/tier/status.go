package tier

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/protocol"
)

// Wait says what a partition waits for. It is empty if there is nothing to upload, or only less
// than an object's size and age. The values are meant for people.
type Wait string

// Waits that are planned, or short.
const (
	WaitClaim        Wait = "claiming the partition"
	WaitUpload       Wait = "uploading"
	WaitInitial      Wait = "initial upload"
	WaitRateLimit    Wait = "rate limit"
	WaitTransaction  Wait = "open transaction"
	WaitCopyLag      Wait = "copy lag"
	WaitCopyDisabled Wait = "copy disabled"
)

// Waits that are failures. PartitionStatus.Err has the details.
const (
	WaitStore      Wait = "store failing"
	WaitCatalog    Wait = "catalog unavailable"
	WaitLog        Wait = "local log failing"
	WaitMissing    Wait = "records missing"
	WaitDiverged   Wait = "log diverges from the bucket"
	WaitDamaged    Wait = "object missing or corrupt"
	WaitCompaction Wait = "compaction failing"
)

// stalls says how long a job may run before the status reports it as failing.
var stalls = [...]struct {
	kind  jobKind
	cause Wait
	after time.Duration
}{
	{claimJob, WaitCatalog, catalogPatience},
	{tailJob, WaitStore, failingGrace},
	{uploadJob, WaitStore, 2 * time.Minute},
}

// PartitionStatus describes a tiered partition that this broker leads.
type PartitionStatus struct {
	Name      protocol.TopicPartition
	Partition protocol.TopicIDPartition
	Held      bool // it serves no client yet

	// The entry. These are zero unless Claimed is set.
	Claimed    bool
	Start, End protocol.Offset
	Objects    int
	Bytes      int64 // of the objects

	// The log, as of about a second ago. These are zero while the partition is held.
	LogStart, LocalStart, HighWatermark protocol.Offset
	// LagBytes and LagAge describe the records from End up to the last stable offset.
	LagBytes int64
	LagAge   time.Duration
	// Overdue says that an upload is due and has been failing for 30 seconds, or that the lag has
	// not shrunk for 5 minutes since it became due. Planned waiting is never overdue.
	Overdue bool

	Wait         Wait
	Err          error // nil unless Wait is a failure
	FailingSince time.Time
	// Damaged lists the objects that readers, uploads or Verify have found missing or corrupt, and
	// that are still needed.
	Damaged []Finding
	// Lost has the committed offsets that this leadership has found neither in its log nor in the store.
	Lost Offsets
}

// Status describes the partitions, by topic name and partition. It does no I/O.
func (m *Manager) Status() []PartitionStatus {
	damaged := m.damagedObjects()
	m.mu.Lock()
	now := time.Now()
	var list []PartitionStatus
	for _, p := range m.led("") {
		list = append(list, p.status(damaged[p.lead.Partition], now))
	}
	m.mu.Unlock()
	slices.SortFunc(list, func(a, b PartitionStatus) int { return compareNames(a.Name, b.Name) })
	return list
}

func (m *Manager) damagedObjects() map[protocol.TopicIDPartition][]Finding {
	damaged := map[protocol.TopicIDPartition][]Finding{}
	for _, f := range m.o.Cache.Failures() {
		damaged[f.Partition] = append(damaged[f.Partition], Finding{Key: f.Key, Err: f.Err, id: f.ID, at: f.Time})
	}
	return damaged
}

func compareNames(a, b protocol.TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// status describes the partition. The caller holds Manager.mu.
func (p *Partition) status(damaged []Finding, now time.Time) PartitionStatus {
	b, f := &p.backlog, p.blockedBy(now)
	s := PartitionStatus{
		Name: p.name, Partition: p.lead.Partition, Held: p.held, Lost: p.salvage.lost,
		LogStart: b.offsets.LogStart, LocalStart: b.offsets.LocalStart,
		HighWatermark: b.offsets.HighWatermark,
		LagBytes:      b.stableBytes, LagAge: b.age(now), Overdue: b.overdue(f, now), Wait: p.plannedWait(now),
	}
	if f = cmp.Or(f, p.jobs[rewriteJob].failure); f != nil {
		s.Wait, s.Err, s.FailingSince = f.cause, f.err, f.since
	}
	e := p.entry.Load()
	if e == nil {
		return s
	}
	s.Claimed, s.Start, s.End = true, e.Start, e.End
	s.Objects, s.Bytes = len(e.Ranges), p.stored.objectBytes
	s.Damaged = p.explain(p.damage(e, damaged))
	return s
}

// damage adds the partition's own findings to those of readers, and returns the ones about records that e needs. The
// caller holds Manager.mu.
func (p *Partition) damage(e *catalog.Entry, damaged []Finding) (needed []Finding) {
	damaged = p.verdict.merge(damaged)
	for _, d := range [...]*Finding{p.tail.damage, p.sharedDamage()} {
		if d != nil && !slices.ContainsFunc(damaged, func(f Finding) bool { return f.subject() == d.subject() }) {
			damaged = append(damaged, *d)
		}
	}
	for _, d := range damaged {
		if d, ok := p.locate(e, d); ok {
			needed = append(needed, d)
		}
	}
	return needed
}

// blockedBy returns the failure that keeps the partition from uploading, or nil. The caller holds
// Manager.mu.
func (p *Partition) blockedBy(now time.Time) *failure {
	// While the store fails, few partitions get a turn, so their own attempts do not tell since when.
	if j, shared := &p.jobs[uploadJob], p.m.uploads.failure; shared != nil &&
		(j.queued != notQueued || j.failure != nil && j.failure.cause == WaitStore) {
		return shared
	}
	for kind := range rewriteJob {
		f := p.jobs[kind].failure
		if f != nil && (f.cause != WaitCatalog || now.Sub(f.since) >= catalogPatience) {
			return f
		}
	}
	for _, stall := range stalls {
		if j := &p.jobs[stall.kind]; j.running() && now.Sub(j.started) >= stall.after {
			err := fmt.Errorf("no answer for %v", now.Sub(j.started).Round(time.Second))
			return &failure{cause: stall.cause, err: err, since: j.started, last: j.started}
		}
	}
	return nil
}

func (p *Partition) plannedWait(now time.Time) Wait {
	b := &p.backlog
	due, reason := p.uploadDue(now)
	switch {
	case !p.reconciled():
		return WaitClaim
	case reason != "":
		return reason
	case due && !p.jobs[uploadJob].running() && p.m.uploads.rateLimited(p.m.settings, now):
		return WaitRateLimit
	case p.claim.needsReset || initial(p.entry.Load()):
		return WaitInitial
	case due:
		return WaitUpload
	case b.offsets.LastStable < b.offsets.HighWatermark:
		return WaitTransaction
	}
	return ""
}
