package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/feature"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/promotion"
	"ottla/protocol"
)

// freshWait is how long a fresh status waits for the records that the source has just reported.
const freshWait = 2 * time.Second

func (s *Service) describe(ctx context.Context, req api.Request) (api.Response, error) {
	names := []string{req.Mirror}
	if req.Mirror == "" {
		names = nil
		for _, m := range s.image().Mirrors() {
			names = append(names, m.Name)
		}
	} else if err := s.catchUpIfUnknown(ctx, req.Mirror); err != nil {
		return api.Response{}, err
	}
	mirrors, errs := make([]api.Mirror, len(names)), make([]error, len(names))
	async.Each(names, func(i int, name string) { mirrors[i], errs[i] = s.describeMirror(ctx, name, req) })
	var answer api.Response
	for i, err := range errs {
		switch {
		case err == nil:
			answer.Mirrors = append(answer.Mirrors, mirrors[i])
		case req.Mirror != "" || s.image().Mirror(names[i]) != nil: // a list omits one that was just deleted
			return api.Response{}, err
		}
	}
	return answer, nil
}

// catchUpIfUnknown keeps a broker with outdated metadata from denying a mirror that another broker has just created.
func (s *Service) catchUpIfUnknown(ctx context.Context, name string) error {
	if s.image().Mirror(name) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := s.broker.CatchUp(ctx)
	if err == nil {
		return nil
	}
	cause := "the controller does not answer"
	if ctx.Err() == nil {
		cause = err.Error()
	}
	return protocol.Errorf(kerr.RequestTimedOut, "Broker %d knows no mirror named %q, but cannot bring its metadata "+
		"up to date (%s); see `ottla cluster health`.", s.broker.ID, name, cause)
}

// describeMirror starts again if the mirror is altered meanwhile, because a closed client looks like a dead source.
func (s *Service) describeMirror(ctx context.Context, name string, req api.Request) (api.Mirror, error) {
	for {
		m, err := s.session(ctx, name)
		if err != nil {
			return api.Mirror{}, err
		}
		if status, err := m.describe(ctx, req); m.ctx.Err() == nil || ctx.Err() != nil {
			return status, err
		}
	}
}

func (m *session) describe(ctx context.Context, req api.Request) (api.Mirror, error) {
	var f facts
	if req.Fresh {
		f.ends, f.Failures = m.refresh(ctx, req.Topics)
		f.refreshFailed = len(f.Failures) > 0
		if _, err := m.findLeftBehind(ctx, leftBehindTimeout, req.Topics...); errors.Is(err, errUnchecked) {
			f.Report.Warnings = refusal(err).Refused
		} else if err != nil {
			f.Report.Problems = refusal(err).Refused
		}
	}
	f.add(m.callAll(ctx, call{Progress: true, Writes: true, Topics: req.Topics, Report: true}))
	f.img, f.listPartitions = m.Image(), req.Partitions
	mirror := f.img.Mirror(m.link.Mirror.Name)
	if mirror == nil {
		return api.Mirror{}, unknownMirror(m.link.Mirror.Name)
	}
	topics, err := selectTopics(f.img, mirror.Name, req.Topics)
	return f.describe(mirror, topics), err
}

// refresh copies what the source has now, as far as that takes only a moment. It returns the source's ends.
func (m *session) refresh(ctx context.Context, names []string) (promotion.Ends, []api.Finding) {
	var r reply
	mirrored := m.mirrored(names)
	ends, err := m.SourceEnds(ctx, mirrored)
	if r.fail(err); err != nil && len(ends) == 0 {
		return nil, r.Failures
	}
	r.add(m.callAll(ctx, call{SyncTopics: true}))
	m.awaitCopied(ctx, mirrored, ends, freshWait)
	r.add(m.callAll(ctx, call{SyncGroups: true}))
	return ends, r.Failures
}

// facts is what a status is made from.
type facts struct {
	reply
	img            *image.Image
	ends           promotion.Ends // nil unless the source was asked for this status
	refreshFailed  bool
	listPartitions bool
}

func (f *facts) describe(m *state.Mirror, topics []*state.Topic) api.Mirror {
	status := api.Mirror{
		Name: m.Name, Source: m.Source.Brokers, SourceClusterID: m.SourceClusterID, Settings: m.Settings,
		State: m.Phase, CreatedMs: m.CreatedMs, Topics: []api.Topic{}, Report: f.Report,
	}
	var total lagSum
	leaders := f.progress()
	for _, t := range topics {
		if f.img.TopicByID(t.ID) != nil {
			status.Topics = append(status.Topics, f.describeTopic(t, leaders, &total))
		}
	}
	status.Lag = total.lag()
	if m.Phase != state.Promoted { // afterwards the source may be gone
		status.Problems = append(status.Problems, f.Failures...)
		status.CaughtUp = status.CaughtUp && len(f.Failures) == 0
	}
	slices.SortFunc(status.Groups, func(a, b api.Group) int { return cmp.Compare(a.Name, b.Name) })
	for _, g := range status.Groups {
		if g.ActiveOnSource && m.Phase == state.Promoted {
			status.Warnings = append(status.Warnings, api.Finding{Group: g.Name, Text: fmt.Sprintf(
				"Group %s still consumes from the source, which gets no new records. Move it here.", g.Name)})
		}
	}
	status.Problems, status.Warnings = distinct(status.Problems), distinct(append(status.Warnings, f.warnings(topics)...))
	return status
}

func (f *facts) warnings(topics []*state.Topic) []api.Finding {
	var missed, others promotion.Obstacles
	for _, t := range topics {
		if t.Mirrored() || f.img.TopicByID(t.ID) == nil {
			continue // the leaders report those of a mirrored topic
		}
		for partition, text := range t.Warnings {
			missed.Add(protocol.TopicPartition{Topic: t.Name, Partition: partition}, text)
		}
	}
	for _, p := range f.Partitions {
		to := &missed
		if p.Warning == api.QuotaWarning {
			to = &others
		}
		to.Add(protocol.TopicPartition{Topic: p.Topic, Partition: p.Partition}, p.Warning)
	}
	if slices.ContainsFunc(topics, func(t *state.Topic) bool { return t.Forced }) {
		others.Add(protocol.TopicPartition{}, skippedOutput)
	}
	warnings := missed.Findings()
	for i := range warnings {
		warnings[i].Missed = true
	}
	return append(others.Findings(), warnings...)
}

// skippedOutput cannot name the groups, because only an application knows which topics are its output.
const skippedOutput = "After a forced promotion, a group's offsets can be past input whose output was not copied or " +
	"was aborted. If an application writes to a topic that may lack records, reset its group to a time before them " +
	"(`ottla group reset-offsets`) before you start it here. Otherwise that output is never produced."

func (f *facts) describeTopic(t *state.Topic, leaders progress, total *lagSum) api.Topic {
	partitions := promotion.Partitions(f.img, t)
	status := api.Topic{
		Name: t.Name, State: t.Phase, SinceMs: t.SinceMs, PartitionCount: len(partitions), Forced: t.Forced, Ends: t.Ends,
		OffsetsCopiedMs: t.OffsetsCopiedMs,
	}
	if !t.Mirrored() {
		status.CaughtUp, status.Problems = true, leftBehind(t).Texts()
		return status
	}
	var sum lagSum
	var problems, blockers promotion.Obstacles
	for _, id := range partitions {
		p := assess(t, id, leaders, f.ends)
		if _, told := f.ends[id]; f.refreshFailed && !told {
			p.caughtUp, p.unconfirmed = false, true
		}
		sum.add(p)
		total.add(p)
		if problems.Add(id, p.problem); p.problem == "" {
			blockers.Add(id, p.blocker())
		}
		if f.listPartitions {
			status.Partitions = append(status.Partitions, p.Partition)
		}
	}
	status.Lag, status.Stopped = sum.lag(), len(t.Stopped)
	status.Problems, status.Blockers = problems.Texts(), blockers.Texts()
	if r, now := f.Writes[t.Name].Seen.Rhythm(), time.Now(); r.GoneAt().Sub(now) > maxQuiet {
		status.Blockers = append(status.Blockers, slowProducerBlocker(t.Name, r, now))
	}
	return status
}

// distinct removes repetitions, since every broker reports a fault of the source.
func distinct(findings []api.Finding) []api.Finding {
	seen := map[api.Finding]bool{}
	return slices.DeleteFunc(findings, func(f api.Finding) bool {
		repeated := seen[f]
		seen[f] = true
		return repeated
	})
}

// findings is feature.Feature.Findings. A mirror's status covers all brokers.
func (s *Service) findings(ctx context.Context, forAll bool, mayDescribe feature.DescribeCheck) (found []finding.Raised) {
	if !forAll {
		return nil
	}
	described, err := s.describe(ctx, api.Request{})
	if err != nil {
		return []finding.Raised{health.UnknownMirrors(int32(s.broker.ID), err)}
	}
	for i := range described.Mirrors {
		m := &described.Mirrors[i]
		m.Hide(func(of protocol.ResourceType, name string) bool {
			return mayDescribe(protocol.Resource{Type: of, Name: name})
		})
		found = append(found, health.OfMirror(m)...)
	}
	return found
}
