package mirror

// This file has what is checked before producers are held, so that a refused command disturbs nobody.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/promotion"
)

const (
	catchUpWait  = 10 * time.Second
	pollInterval = 100 * time.Millisecond
	// namingWait is how long the watch goes on after the first write, to name the other partitions too.
	namingWait = time.Second
)

// preparePromotion copies everything that the source has, and returns the topics if nothing else writes there.
func (m *session) preparePromotion(ctx context.Context, run *promotionRun) ([]*state.Topic, []api.Finding, error) {
	names := run.names
	hint := api.Finding{Text: "If the source is gone for good, promote with --force."}
	if ends, err := m.SourceEnds(ctx, m.mirrored(names)); err != nil && len(ends) == 0 {
		return nil, []api.Finding{{Text: err.Error()}, hint}, nil
	}
	if refused := m.sync(ctx, call{SyncTopics: true}, names); len(refused) > 0 {
		if len(m.mirrored(names)) == 0 { // so the source has not been reached above
			refused = append(refused, hint)
		}
		return nil, refused, nil
	}
	if err := m.service.broker.CatchUp(ctx); err != nil { // the coordinator may have created topics
		return nil, nil, err
	}
	topics := m.mirrored(names)
	if refused := m.checkSize(topics); len(refused) > 0 {
		return nil, refused, nil
	}
	leaders, obstacles := m.catchUp(ctx, topics)
	if len(obstacles) > 0 {
		return nil, obstacles.Findings(), nil
	}
	slow := m.findSlowProducers(ctx, topics, run.ignoreSlowProducers)
	if slow.hopeless {
		return nil, slow.blockers, nil
	}
	run.warnings = slow.warnings
	if obstacles := m.awaitQuiet(ctx, topics, leaders, slow.goneAt); len(obstacles) > 0 {
		slow = m.findSlowProducers(ctx, topics, run.ignoreSlowProducers) // one may have written meanwhile
		return nil, append(obstacles.Findings(), slow.blockers...), nil
	}
	return topics, m.sync(ctx, call{SyncGroups: true}, names), nil
}

// sync returns the failures of a call, and the problems that remain, except those of other topics.
func (m *session) sync(ctx context.Context, c call, names []string) []api.Finding {
	c.Report = true
	r := m.callAll(ctx, c)
	if len(r.Failures) > 0 {
		return r.Failures
	}
	return slices.DeleteFunc(r.Report.Problems, func(f api.Finding) bool {
		return f.Topic == "" && !c.SyncGroups || f.Topic != "" && len(names) > 0 && !slices.Contains(names, f.Topic)
	})
}

func (m *session) checkSize(topics []*state.Topic) []api.Finding {
	img, count := m.Image(), 0
	for _, t := range topics {
		count += len(promotion.Partitions(img, t))
	}
	if count <= promotion.MaxPartitions {
		return nil
	}
	return []api.Finding{{Text: fmt.Sprintf("The topics have %d partitions, and %d can be promoted at once. "+
		"Name fewer topics.", count, promotion.MaxPartitions)}}
}

// catchUp waits a moment for what the source has now.
func (m *session) catchUp(ctx context.Context, topics []*state.Topic) (_ progress, o promotion.Obstacles) {
	ends, err := m.SourceEnds(ctx, topics)
	if o.AddError(err); err != nil {
		return nil, o
	}
	return m.awaitCopied(ctx, topics, ends, catchUpWait)
}

func (m *session) awaitCopied(
	ctx context.Context, topics []*state.Topic, ends promotion.Ends, wait time.Duration,
) (progress, promotion.Obstacles) {
	for deadline := time.Now().Add(wait); ; {
		var o promotion.Obstacles
		img, leaders, stopped := m.Image(), m.progress(ctx, namesOf(topics)...), false
		for _, t := range topics {
			stopped = stopped || len(t.Stopped) > 0
			for _, id := range promotion.Partitions(img, t) {
				if p := assess(t, id, leaders, ends); !p.caughtUp {
					o.Add(id, cmp.Or(p.problem, notCaughtUp))
				}
			}
		}
		if len(o) == 0 || stopped || !pauseUntil(ctx, deadline) {
			return leaders, o
		}
	}
}

// awaitQuiet waits until other producers count as gone. It fails for the partitions that they write meanwhile.
// goneAt has the time for each topic with a slow producer.
func (m *session) awaitQuiet(
	ctx context.Context, topics []*state.Topic, before progress, goneAt map[string]time.Time,
) promotion.Obstacles {
	patience := maxQuiet
	if len(goneAt) > 0 {
		patience = maxSlowWait
	}
	for deadline := time.Now().Add(patience + minQuiet); ; {
		var refused, waiting promotion.Obstacles
		img, leaders := m.Image(), m.progress(ctx, namesOf(topics)...)
		for _, t := range topics {
			for _, id := range promotion.Partitions(img, t) {
				p := assess(t, id, leaders, nil)
				if p.caughtUp && p.LeaderEpoch != before[id].LeaderEpoch {
					before[id] = p.Partition // a new leader takes the old one's forwards for foreign
				}
				switch {
				case !p.caughtUp:
					waiting.Add(id, cmp.Or(p.problem, notCaughtUp))
				case p.ForeignEnd > before[id].ForeignEnd:
					refused.Add(id, promotion.OtherProducers)
				case p.QuietInMs > 0:
					waiting.Add(id, "the leader is new, and has not watched the source for long enough")
				case p.OpenTransactions > 0:
					refused.Add(id, promotion.OpenTransaction)
				case time.Now().Before(goneAt[t.Name]):
					waiting.Add(id, promotion.OtherProducers)
				}
			}
		}
		if soon := time.Now().Add(namingWait); len(refused) > 0 {
			if waiting = refused; soon.Before(deadline) {
				deadline = soon
			}
		}
		if len(waiting) == 0 || !pauseUntil(ctx, deadline) {
			return waiting
		}
	}
}

// pauseUntil waits for the next poll. It reports false if there is to be none.
func pauseUntil(ctx context.Context, deadline time.Time) bool {
	return time.Now().Before(deadline) && retry.Sleep(ctx, pollInterval)
}
