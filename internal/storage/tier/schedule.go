package tier

// This file decides which job runs when. The callers of its functions hold Manager.mu, unless it
// says otherwise.

import "time"

// jobKind names a job. A partition runs at most one job of each kind at a time. Each kind has a
// lane with its own limit, so jobs that wait for the store never take the place of those that do
// not need it.
type jobKind int8

const (
	claimJob     jobKind = iota // catalog
	reconcileJob                // log
	surveyJob                   // log
	trimJob                     // catalog
	tailJob                     // store
	uploadJob                   // log, store, catalog
	rewriteJob                  // store, scratch files, catalog
	jobKinds
)

var jobNames = [jobKinds]string{"claim", "reconcile", "survey", "trim", "footer", "upload", "compact"}

// jobLimits bounds the running jobs of each kind. For uploads see Manager.limit.
var jobLimits = [jobKinds]int{claimJob: 32, reconcileJob: 8, surveyJob: 4, trimJob: 16, tailJob: 8, rewriteJob: 1}

type priority int8

const (
	notQueued priority = iota
	normal
	urgent // a client waits: the leadership is held, or a read or a flush is pending
)

// jobState is one kind of job of one partition.
type jobState struct {
	queued    priority
	started   time.Time // zero unless it is running
	attempts  int       // that failed in a row
	notBefore time.Time
	failure   *failure // of the last attempt
}

func (j *jobState) running() bool { return !j.started.IsZero() }

// lane has the partitions that wait for one kind of job, first come first served within a priority.
// A partition joins at the back after each job, so one large backlog cannot starve the others.
type lane struct {
	queues  [urgent + 1][]*Partition
	running int
}

// first returns the partition whose turn it is, or nil. It drops those that are no longer queued.
func (l *lane) first(kind jobKind) *Partition {
	for prio := urgent; prio > notQueued; prio-- {
		for q := l.queues[prio]; len(q) > 0; q = l.queues[prio] {
			if p := q[0]; !p.closed && p.jobs[kind].queued == prio {
				return p
			}
			q[0], l.queues[prio] = nil, q[1:]
		}
	}
	return nil
}

// plan queues the jobs that the partition needs, and ends the waits that are over.
func (p *Partition) plan(now time.Time) {
	if p.closed {
		return
	}
	p.poll(now)
	p.followSpool(now)
	p.nextPlan = p.backlog.nextPoll
	prio := normal
	if p.held || p.changed != nil || len(p.flushes) > 0 {
		prio = urgent
	}
	for kind := range jobKinds {
		switch j := &p.jobs[kind]; {
		case j.running():
		case !p.needs(kind, now):
			if p.surveyed() && kind != rewriteJob { // a rewrite also gives way to other work
				p.clearFailure(kind, false)
			}
		case now.Before(j.notBefore):
			if j.notBefore.Before(p.nextPlan) {
				p.nextPlan = j.notBefore
			}
		case j.queued < prio:
			j.queued = prio
			queue := &p.m.lanes[kind].queues[prio]
			*queue = append(*queue, p)
		}
	}
	p.noteProgress(now)
	if p.changed != nil && p.entry.Load() == nil && now.Sub(p.began) >= catalogPatience {
		p.notify()
	}
	p.endFlushes(now)
}

func (p *Partition) needs(kind jobKind, now time.Time) bool {
	switch kind {
	case claimJob:
		return p.claim == nil
	case reconcileJob:
		return p.claim != nil && !p.claim.reconciled && (!p.held || !p.tail.wanted && !p.salvage.waiting)
	case surveyJob:
		// Without a claim, a survey only serves the status.
		return !p.held && p.backlog.stale && (p.reconciled() || now.Sub(p.began) >= catalogPatience)
	case trimJob:
		_, ok := p.nextTrim(now)
		return ok
	case tailJob:
		return p.entry.Load() != nil && p.currentTail() == nil && (p.tail.wanted || p.canUpload(now))
	case uploadJob:
		return p.canUpload(now) && p.currentTail() != nil
	default:
		_, ok := p.rewritePlan(now)
		return ok
	}
}

// prepare takes what a job needs from the partition's state. The result runs without Manager.mu.
func (p *Partition) prepare(kind jobKind, now time.Time) func() error {
	switch kind {
	case claimJob:
		return p.runClaim
	case reconcileJob:
		return p.prepareReconcile()
	case surveyJob:
		return p.prepareSurvey(now)
	case trimJob:
		return p.prepareTrim(now)
	case tailJob:
		return p.prepareTail()
	case uploadJob:
		return p.prepareUpload(now)
	default:
		return p.prepareRewrite(now)
	}
}

func (m *Manager) limit(kind jobKind, next *Partition) int {
	switch {
	case kind != uploadJob:
		return jobLimits[kind]
	case m.uploads.failures > 0:
		return 1 // finds out when the store works again
	case next.diskless.crowded():
		return crowdedUploads * m.settings.Uploads
	}
	return m.settings.Uploads
}

// dispatch takes the jobs that may start now from the lanes.
func (m *Manager) dispatch(now time.Time) (jobs []func()) {
	for kind := range jobKinds {
		l := &m.lanes[kind]
		for p := l.first(kind); p != nil && l.running < m.limit(kind, p); p = l.first(kind) {
			j := &p.jobs[kind]
			if !p.needs(kind, now) {
				j.queued = notQueued
				continue
			}
			if kind == uploadJob && !m.uploads.admits(p.uploadBytes(), m.settings, now) {
				break // smaller uploads do not overtake it, or it might wait for ever
			}
			if kind == rewriteJob && m.rewrites.owed() {
				break
			}
			j.queued, j.started = notQueued, now
			l.running++
			run := p.prepare(kind, now)
			jobs = append(jobs, func() { p.finish(kind, run()) })
		}
	}
	return jobs
}

// finish records the outcome of a job. It takes Manager.mu.
func (p *Partition) finish(kind jobKind, err error) {
	m, now := p.m, time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lanes[kind].running--
	p.jobs[kind].started = time.Time{}
	if p.ctx.Err() == nil {
		p.recordOutcome(kind, err, now)
	}
	if kind == claimJob || kind == tailJob {
		p.notify()
	}
	p.plan(now)
}
