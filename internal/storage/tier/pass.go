package tier

// This file runs the pass, which finds the new pointers of all diskless partitions and gives them to the spool.

import (
	"log/slog"
	"time"

	"ottla/internal/storage/diskless/spool"
	"ottla/log/batch"
	"ottla/protocol"
)

// Passes are frequent, so that the broker's cache still has the objects, but read at most 2,000 logs a second.
const (
	minPassInterval = 200 * time.Millisecond
	passTimePerLog  = 500 * time.Microsecond
)

// passState is guarded by Manager.mu.
type passState struct {
	running   bool
	notBefore time.Time
}

// passPart is one partition's part of a pass.
type passPart struct {
	p        *Partition
	queue    *spool.Queue
	from, to protocol.Offset
	skipped  protocol.Offset // how many offsets before to are left to a later pass
	ordinary bool            // the scan has stopped at an ordinary batch
}

// preparePass returns the pass that is due, or nil. The caller holds mu.
func (m *Manager) preparePass(now time.Time) func() {
	if m.pass.running || now.Before(m.pass.notBefore) {
		return nil
	}
	var parts []passPart
	for _, p := range m.partitions {
		if d := &p.diskless; d.queue != nil {
			from, to := d.queue.Progress().Scanned, min(p.backlog.log.LogEndOffset(), p.backlog.disklessEnd)
			if from < to && from+1 != d.ordinaryEnd {
				parts = append(parts, passPart{p: p, queue: d.queue, from: from, to: to})
			}
		}
	}
	m.pass.notBefore = now.Add(max(minPassInterval, time.Duration(len(parts))*passTimePerLog))
	budget := m.spool.FreeRuns()
	if len(parts) == 0 || budget == 0 {
		return nil
	}
	m.pass.running = true
	return func() { m.runPass(parts, budget) }
}

func (m *Manager) runPass(parts []passPart, budget int) {
	for i := range parts { // before any scan, so that all end at about the same object
		part := &parts[i]
		offsets, err := part.p.lead.Leader.Offsets()
		if part.to = min(part.to, offsets.LastStable); err != nil {
			part.to = part.from // the survey reports it
		}
	}
	scans, complete := m.scanAll(parts, budget)
	for !complete && shorten(parts) {
		scans, complete = m.scanAll(parts, budget)
	}
	m.spool.Add(scans, time.Now())
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range scans {
		if parts[i].ordinary {
			parts[i].p.diskless.ordinaryEnd = scans[i].Next + 1
		}
	}
	m.pass.running = false
}

// shorten halves each part, so that all still cover about the same time, and thus the same objects. It returns
// whether that has changed any.
func shorten(parts []passPart) (changed bool) {
	for i := range parts {
		if half := (parts[i].to - parts[i].skipped - parts[i].from) / 2; half > 0 {
			parts[i].skipped, changed = parts[i].skipped+half, true
		}
	}
	return changed
}

// scanAll scans as many of the parts as a budget of runs allows.
func (m *Manager) scanAll(parts []passPart, budget int) (scans []spool.Scan, complete bool) {
	for i := range parts {
		c, err := parts[i].scan(budget)
		if err != nil { // if it lasts, the upload meets and reports it
			m.o.Logger.Debug("cannot scan the log for pointers", slog.String("partition", parts[i].p.name.String()),
				slog.Any("error", err))
		}
		if budget -= c.Runs(); budget < 0 {
			return scans, false
		}
		scans = append(scans, c)
	}
	return scans, true
}

// scan stops at ordinary records, of which a log may have terabytes. Its result is valid even with an error.
func (part *passPart) scan(budget int) (c spool.Scan, err error) {
	c, part.ordinary = spool.Scan{Queue: part.queue, From: part.from}, false
	c.Next, err = walk(part.p.lead.Leader.Log(), part.from, part.to, func(h *batch.Header, b []byte) (bool, error) {
		if h.BaseOffset >= part.to-part.skipped && c.Runs() > 0 {
			return false, nil
		}
		if !h.Attributes.Pointer() {
			part.ordinary = !h.Attributes.Control() && h.Count > 0
			return !part.ordinary, nil
		}
		pointer, err := batch.ParsePointer(b)
		if err == nil {
			c.Append(h, pointer)
		}
		return c.Runs() <= budget, err
	})
	return c, err
}
