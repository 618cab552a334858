package tier

// This file runs the compaction and merging of objects beside the uploads.

import (
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/rewrite"
	"ottla/protocol"
)

const (
	// rewritePolls is after how many poll intervals an unchanged entry is searched for a rewrite
	// again.
	rewritePolls = 10
	// rewritePause lies between two rewrites of a partition. Retention takes its turn then.
	rewritePause = time.Second
	// A failed rewrite backs off for longer than other jobs, because it may have downloaded much.
	rewriteBackoffFactor = 30
)

// rewritePlan returns the rewrite that is due. The caller holds Manager.mu.
func (p *Partition) rewritePlan(now time.Time) (plan rewrite.Plan, ok bool) {
	if !p.surveyed() || p.claim.needsReset || now.Before(p.nextRewrite) || p.m.outages[WaitStore].jobs > 0 {
		return plan, false
	}
	if _, trims := p.nextTrim(now); trims {
		return plan, false
	}
	c := p.backlog.log.Config()
	c.Compact = p.compacts()
	if plan, ok = rewrite.Due(*p.entry.Load(), c, p.backlog.keptFrom(), p.m.settings.ObjectBytes, now); !ok {
		p.nextRewrite = now.Add(rewritePolls * p.m.pollInterval())
		p.clearFailure(rewriteJob, false)
	}
	return plan, ok
}

// compacts tells whether the partition's objects may be compacted. The caller holds Manager.mu.
func (p *Partition) compacts() bool {
	return p.backlog.log.Config().Compact && !p.m.settings.CompactionOff
}

func (p *Partition) prepareRewrite(now time.Time) func() error {
	m, c := p.m, p.claim
	plan, _ := p.rewritePlan(now)
	metered := &meteredBucket{Bucket: m.o.Bucket}
	o := rewrite.Options{
		Bucket: metered, Partition: p.lead.Partition,
		FS: m.o.FS, ScratchDir: m.o.ScratchDir, MapBytes: m.settings.CompactionMapBytes,
	}
	return func() error {
		err := p.runRewrite(c, plan, o)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.rewrites.add(metered, plan.Compact, m.settings, time.Now())
		p.jobs[rewriteJob].notBefore = time.Now().Add(rewritePause)
		if err != nil {
			// Never an outage: with its long back-off, it would keep one open after the store is
			// back.
			return &failure{cause: WaitCompaction, err: err}
		}
		return nil
	}
}

func (p *Partition) runRewrite(c *claim, plan rewrite.Plan, o rewrite.Options) error {
	g, err := p.generation()
	if err != nil {
		return err
	}
	nextID, retireAll := p.m.jobIDs(c, g)
	defer retireAll()
	o.NextID = nextID
	o.Commit = func(old []object.ID, ranges []object.Range, cleaned protocol.Offset) error {
		p.m.mu.Lock()
		revoked := plan.Compact && (!p.compacts() || plan.Ranges[len(plan.Ranges)-1].Next > p.backlog.keptFrom())
		p.m.mu.Unlock()
		if revoked {
			return errOvertaken
		}
		return p.replace(c, old, ranges, cleaned)
	}
	return rewrite.Run(p.ctx, plan, o)
}

func (p *Partition) replace(c *claim, old []object.ID, ranges []object.Range, cleaned protocol.Offset) error {
	// A rewrite can take hours. It stops here if another cluster has taken the prefix meanwhile.
	if _, err := p.generation(); err != nil {
		return err
	}
	return p.commit(c, catalog.Request{Op: catalog.Replace, Old: old, Ranges: ranges, Offset: cleaned}, func() {
		for i := range ranges {
			p.m.metrics.rewrittenBytes.Add(float64(ranges[i].Size()))
		}
	})
}
