// Package teams measures what teams store and move on a broker, and reports the teams at a limit and the topics that
// break a rule.
//
// Each broker writes its part of a team's bytes to the metadata, so every broker knows the sum, also after a restart
// or a change of the controller. It writes only when a part has changed by a hundredth, or crosses the team's limit.
package teams

import (
	"context"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/base/usage"
	"ottla/internal/feature"
	"ottla/internal/meta/team"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

const (
	// sampleInterval is for how long a team can write beyond its limit.
	sampleInterval = 2 * time.Second
	reportTimeout  = 10 * time.Second
	failurePause   = 10 * time.Second
	// lastUsePrecision bounds the metadata that a busy topic causes.
	lastUsePrecision   = time.Hour
	maxTopicsPerReport = 2000
)

type sampler struct {
	host     *feature.Host
	accesses usage.Accesses
	metrics  *metrics

	unreported map[string]team.LastUse // by topic; belongs to run
}

// Open returns the feature. It starts no goroutine before there is a team.
func Open(h *feature.Host) feature.Feature {
	s := &sampler{host: h, metrics: newMetrics(h), unreported: map[string]team.LastUse{}}
	h.RunOnceUsed("teams", s.run, func(img *image.Image, _ *image.Delta) bool { return len(img.Teams().Teams()) > 0 })
	return feature.Feature{Findings: s.findings, Serve: func(o *handlers.Options) { o.Accesses = &s.accesses }}
}

func (s *sampler) run(ctx context.Context) error {
	for retry.Sleep(ctx, sampleInterval) {
		if err := s.report(ctx, s.host.Image()); err != nil && ctx.Err() == nil {
			s.host.Logger.Warn("cannot report what the teams use; retrying", "error", err)
			retry.Sleep(ctx, failurePause)
		}
	}
	return nil
}

func (s *sampler) report(ctx context.Context, img *image.Image) error {
	s.collectAccesses(img, time.Now())
	u := team.Usage{
		Broker: s.host.ID, Bytes: s.changedBytes(img), Fenced: img.FencedBrokers(), Topics: map[string]team.LastUse{},
	}
	for topic, use := range s.unreported {
		if len(u.Topics) < maxTopicsPerReport {
			u.Topics[topic] = use
		}
	}
	if len(u.Bytes)+len(u.Topics) == 0 || s.host.OutOfContact() > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if err := s.host.Decide(ctx, team.Decision{Usage: &u}.Envelope()); err != nil {
		return err
	}
	for topic := range u.Topics {
		delete(s.unreported, topic)
	}
	return nil
}

// collectAccesses moves the counts into the metrics, and notes the topics whose last use is outdated.
func (s *sampler) collectAccesses(img *image.Image, now time.Time) {
	s.accesses.Drain(now, func(a usage.Access, bytes int64) {
		of, t := img.Teams().OfTopic(a.Topic), img.Topic(a.Topic)
		if of == nil {
			return
		}
		s.metrics.moved(of.Name, a.Operation, bytes)
		if t == nil {
			return
		}
		stored, use := img.LastUse(t.ID), s.unreported[a.Topic]
		storedMs, useMs := stored.ReadMs, &use.ReadMs
		if a.Operation == protocol.OpWrite {
			storedMs, useMs = stored.WrittenMs, &use.WrittenMs
		}
		if now.Sub(time.UnixMilli(storedMs)) >= lastUsePrecision {
			*useMs = now.UnixMilli()
			s.unreported[a.Topic] = use
		}
	})
	s.metrics.forgetDeleted(img.Teams())
}

// changedBytes returns this broker's part of the teams whose part in the metadata is outdated.
func (s *sampler) changedBytes(img *image.Image) map[string]int64 {
	measured := map[*team.Team]int64{}
	sizes := s.host.Logs.SizesOf(func(id protocol.TopicID) bool {
		t := img.TopicByID(id)
		return t != nil && img.TeamOf(t) != nil
	})
	for id, size := range sizes {
		if p := img.Partition(id.ID, id.Partition); p != nil {
			measured[img.TeamOf(img.TopicByID(id.ID))] += size / max(1, unfencedReplicas(img, p))
		}
	}
	changed := map[string]int64{}
	for _, t := range img.Teams().Teams() {
		reported, mustBeReplaced := img.ReportedTeamBytes(t.Name, s.host.ID)
		total, growth := img.TeamBytes(t.Name), measured[t]-reported
		if mustBeReplaced || max(growth, -growth) > reported/100 || t.IsFull(total) != t.IsFull(total+growth) {
			changed[t.Name] = measured[t]
		}
	}
	return changed
}

func unfencedReplicas(img *image.Image, p *image.Partition) (count int64) {
	for _, id := range p.Replicas {
		if b := img.Broker(id); b != nil && !b.Fenced {
			count++
		}
	}
	return count
}
