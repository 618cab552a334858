package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/protocol"
)

// flushPatience is how long a flush waits for a failure to pass.
const flushPatience = 10 * time.Second

// FlushResult is the outcome of a flush for one partition.
type FlushResult struct {
	Name      protocol.TopicPartition
	Partition protocol.TopicIDPartition
	// Target and HighWatermark are the last stable offset and the high watermark at the start of
	// the flush. Both are -1 if the partition could not tell them.
	Target, HighWatermark protocol.Offset
	End                   protocol.Offset // the tiered end; -1 if it is not known
	// Err is nil if End has reached Target. Wait names its cause. Without an error, Wait is
	// WaitTransaction if an open transaction keeps the records from Target up to HighWatermark out
	// of the bucket.
	Err  error
	Wait Wait
}

// flush is one partition's part of a call of Flush. Manager.mu guards it until done is closed.
type flush struct {
	began    time.Time
	logStart protocol.Offset // deleted records must not come back with a restore either
	result   FlushResult
	done     chan struct{}
}

// Flush uploads the partitions of a topic that this broker leads, or all if topic is empty, up to
// their last stable offsets, and waits for that. It overrides the copy lag, but neither the rate
// limit nor remote.log.copy.disable. It gives a partition up when that has been failing for ten
// seconds of the call, or when ctx ends. The results are sorted by topic name and partition.
func (m *Manager) Flush(ctx context.Context, topic string) []FlushResult {
	m.mu.Lock()
	now, partitions := time.Now(), m.ledLive(topic)
	flushes := make([]*flush, len(partitions))
	m.uploads.retryAt = time.Time{}
	for i, p := range partitions {
		flushes[i] = p.beginFlush(now)
	}
	m.mu.Unlock()
	m.wake()

	results := make([]FlushResult, len(partitions))
	for i, f := range flushes {
		select {
		case <-f.done:
		case <-ctx.Done():
			partitions[i].cancelFlush(f, context.Cause(ctx))
		case <-m.ctx.Done():
			partitions[i].cancelFlush(f, errors.New("the broker is shutting down"))
		}
		results[i] = f.result
	}
	slices.SortFunc(results, func(a, b FlushResult) int { return compareNames(a.Name, b.Name) })
	return results
}

// beginFlush has the partition try at once. The caller holds Manager.mu.
func (p *Partition) beginFlush(now time.Time) *flush {
	f := &flush{began: now, done: make(chan struct{}), result: FlushResult{
		Name: p.name, Partition: p.lead.Partition,
		Target: protocol.NoOffset, HighWatermark: protocol.NoOffset, End: protocol.NoOffset,
	}}
	p.flushes, p.backlog.stale = append(p.flushes, f), true
	for kind := range rewriteJob {
		p.jobs[kind].notBefore = time.Time{}
	}
	p.plan(now)
	return f
}

func (p *Partition) cancelFlush(f *flush, cause error) {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	i := slices.Index(p.flushes, f)
	if i < 0 {
		return // it has ended meanwhile
	}
	p.flushes = slices.Delete(p.flushes, i, i+1)
	s := p.status(nil, time.Now())
	f.result.Wait, f.result.Err = s.Wait, cause
	if s.Err != nil {
		f.result.Err = fmt.Errorf("%w: %v", cause, s.Err)
	}
}

// aimFlushes gives a target to flushes that began before the survey. The caller holds Manager.mu.
func aimFlushes(flushes []*flush, s *survey) {
	for _, f := range flushes {
		if f.result.Target < 0 && s.knowsHighWatermark() {
			f.logStart, f.result.Target, f.result.HighWatermark = s.offsets.LogStart, s.stable, s.offsets.HighWatermark
		}
	}
}

// endFlushes ends the flushes that have succeeded or failed. The caller holds Manager.mu.
func (p *Partition) endFlushes(now time.Time) {
	p.flushes = slices.DeleteFunc(p.flushes, func(f *flush) bool {
		over := p.flushOver(f, now)
		if over {
			close(f.done)
		}
		return over
	})
}

func (p *Partition) flushOver(f *flush, now time.Time) bool {
	r, e := &f.result, p.entry.Load()
	if e != nil {
		r.End = e.End
	}
	if p.closed {
		r.Err = errNotLeader
		return true
	}
	if r.Target >= 0 && p.surveyed() && !p.claim.needsReset {
		if e.End >= r.Target && e.Start >= f.logStart && !initial(e) {
			if r.Target < r.HighWatermark {
				r.Wait = WaitTransaction
			}
			return true
		}
		if _, reason := p.uploadDue(now); reason == WaitCopyDisabled {
			r.Wait, r.Err = reason, errors.New("the topic has remote.log.copy.disable=true")
			return true
		}
	}
	blocked := p.blockedBy(now)
	if blocked == nil || blocked.last.Before(f.began) || now.Sub(f.began) < flushPatience {
		return false
	}
	r.Wait, r.Err = blocked.cause, blocked.err
	return true
}

// CheckFlushed completes the results of a Flush, on which an operator may rely before giving up the disks. It checks
// that the store still has the earlier objects, uploads lost ones again, and fails the partitions that lack records.
func (m *Manager) CheckFlushed(ctx context.Context, topic string, results []FlushResult) {
	if !slices.ContainsFunc(results, func(r FlushResult) bool { return r.Err == nil }) {
		return
	}
	_, err := m.scrub(ctx, topic)
	if err == nil {
		m.repairAll(ctx, topic, true)
	}
	damage := map[protocol.TopicIDPartition][]Finding{}
	for _, s := range m.Status() {
		damage[s.Partition] = s.Damaged
	}
	for i := range results {
		switch r := &results[i]; {
		case r.Err != nil:
		case err != nil:
			r.Wait, r.Err = WaitStore, fmt.Errorf("check the earlier objects: %w", err)
		case len(damage[r.Partition]) > 0:
			r.Wait, r.Err = WaitDamaged, damage[r.Partition][0].Err
		}
	}
}
