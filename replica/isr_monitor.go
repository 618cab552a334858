package replica

// A leader proposes ISR changes when it gets a follower's request; see Partition.recordFetch. This file proposes those
// that time alone brings: above all, the removal of a follower that is behind and has stopped fetching.

import (
	"sync"
	"sync/atomic"
	"time"
)

const isrCheckInterval = 500 * time.Millisecond

// isrMonitor lists the led partitions that are not isrState.isQuiet. Idle partitions cost nothing.
type isrMonitor struct {
	brokerReturned atomic.Bool // it may join wherever it has caught up
	nextCheck      time.Time   // zero if none is planned; only Step uses it

	mu         sync.Mutex
	partitions []*Partition
}

// startMonitoring reports whether the caller must pass p to Manager.monitor, once it has released mu. A partition that
// was not monitored has had no lagging follower until now.
func (p *Partition) startMonitoring() bool {
	if p.monitored || p.isr.followers == nil {
		return false
	}
	p.monitored = true
	p.isr.resetLag(time.Now())
	return true
}

func (m *Manager) monitor(p *Partition) {
	if wasEmpty := m.isrMonitor.add(p); wasEmpty {
		m.wakeUp()
	}
}

func (q *isrMonitor) add(p *Partition) (wasEmpty bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.partitions = append(q.partitions, p)
	return len(q.partitions) == 1
}

func (q *isrMonitor) hasPartitions() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.partitions) > 0
}

func (q *isrMonitor) hasWork() bool { return q.hasPartitions() || q.brokerReturned.Load() }

// stepISRMonitor runs checkISRs every isrCheckInterval. It returns the time of the next check, or zero.
func (m *Manager) stepISRMonitor(now time.Time) time.Time {
	q := &m.isrMonitor
	switch {
	case q.nextCheck.IsZero() && q.hasWork():
		q.nextCheck = now.Add(isrCheckInterval)
	case !q.nextCheck.IsZero() && !now.Before(q.nextCheck):
		q.nextCheck = time.Time{}
		if m.checkISRs(now) {
			q.nextCheck = now.Add(isrCheckInterval)
		}
		m.sendISRChanges()
	}
	return q.nextCheck
}

// checkISRs proposes the changes that are due, and reports whether any partition is still monitored.
func (m *Manager) checkISRs(now time.Time) bool {
	q := &m.isrMonitor
	if q.brokerReturned.Swap(false) {
		m.monitorJoinable()
	}
	q.mu.Lock()
	partitions := q.partitions
	q.partitions = nil
	q.mu.Unlock()
	for _, p := range partitions {
		if change, isQuiet := p.checkISR(now); !isQuiet {
			m.isrChanges.add(change)
			q.add(p)
		}
	}
	return q.hasPartitions()
}

// monitorJoinable finds the partitions with a follower that has caught up while it could not join.
func (m *Manager) monitorJoinable() {
	for p := range m.table.all() {
		p.mu.Lock()
		starts := p.begun.Load() && !p.isr.isQuiet(p.log.LogEndOffset(), p.mayJoin) && p.startMonitoring()
		p.mu.Unlock()
		if starts {
			m.monitor(p)
		}
	}
}

// checkISR returns the change that is due. A quiet partition is no longer monitored.
func (p *Partition) checkISR(now time.Time) (_ isrChange, isQuiet bool) {
	p.mu.Lock()
	if !p.begun.Load() || p.isr.isQuiet(p.log.LogEndOffset(), p.mayJoin) {
		p.monitored = false
		p.mu.Unlock()
		return isrChange{}, true
	}
	p.isr.markCaughtUp(p.log.LogEndOffset(), now)
	change := p.proposeISR(now)
	p.unlockAndCommit(0) // the high watermark may no longer wait for a follower that was about to join
	return change, false
}
