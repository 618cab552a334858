package mirror

// This file creates and alters mirrors.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/internal/mirror/survey"
	"ottla/protocol"
)

// standingTimeout bounds the plan of a mirror as it is, whose source may no longer be at that address.
const standingTimeout = 20 * time.Second

func (s *Service) create(ctx context.Context, req api.Request) (api.Response, error) {
	if req.Source == nil {
		return api.Response{}, protocol.Errorf(kerr.InvalidRequest, "A mirror needs a source.")
	}
	if old := s.image().Mirror(req.Mirror); old != nil && old.ID != req.ID {
		return refusal(fmt.Errorf("a mirror named %s exists; change it with `ottla mirror alter`", old.Name)), nil
	}
	m := &state.Mirror{
		Name: req.Mirror, ID: cmp.Or(req.ID, protocol.NewID()), Source: *req.Source,
		Settings: *cmp.Or(req.Settings, &state.Settings{}), Phase: state.Mirroring,
	}
	change := state.Change{Mirror: m.Name, ID: m.ID, Create: m}
	if err := change.Validate(); err != nil {
		return api.Response{}, err
	}
	answer := s.plan(ctx, m)
	if len(answer.Refused) > 0 || req.DryRun {
		return answer, nil
	}
	m.SourceClusterID = answer.Plan.SourceClusterID
	return s.store(ctx, change, answer.Plan)
}

func (s *Service) alter(ctx context.Context, linked *state.Mirror, req api.Request) (api.Response, error) {
	old := cmp.Or(s.image().Mirror(linked.Name), linked) // the link lacks the current phase
	alteration := &state.Alteration{Source: req.Source, Settings: req.Settings}
	m := alteration.Apply(*old)
	if err := m.Validate(); err != nil {
		return api.Response{}, err
	}
	answer := s.plan(ctx, m)
	switch {
	case len(answer.Refused) == 0:
	case reachedSource(answer):
		s.excuseStanding(ctx, old, m, &answer)
	case answer.Plan != nil && req.Source == nil && onlyExclusionsDiffer(old.Settings, m.Settings):
		// This is how an operator frees a name for a topic here while the source is down.
		answer.Plan.Warnings, answer.Refused = append(answer.Plan.Warnings, answer.Refused...), nil
	}
	if len(answer.Refused) > 0 || req.DryRun {
		return answer, nil
	}
	alteration.SourceClusterID = answer.Plan.SourceClusterID
	return s.store(ctx, state.Change{Mirror: m.Name, ID: m.ID, Alter: alteration}, answer.Plan)
}

func onlyExclusionsDiffer(a, b state.Settings) bool {
	differ := a.ExcludeTopics != b.ExcludeTopics
	a.ExcludeTopics = b.ExcludeTopics
	return differ && a == b
}

// excuseStanding turns the refusals that an alteration does not cause into warnings, so that one bad topic or broker
// cannot prevent a new password. If the stored login does not work, a new one cannot make anything worse.
func (s *Service) excuseStanding(ctx context.Context, old, altered *state.Mirror, answer *api.Response) {
	ctx, cancel := context.WithTimeout(ctx, standingTimeout)
	defer cancel()
	before := s.plan(ctx, old)
	repairs := !reachedSource(before) && old.Settings == altered.Settings
	standing := map[api.Finding]bool{}
	for _, f := range before.Refused {
		standing[f] = true
	}
	answer.Refused = slices.DeleteFunc(answer.Refused, func(f api.Finding) bool {
		excused := repairs || standing[f]
		if excused {
			answer.Plan.Warnings = append(answer.Plan.Warnings, f)
		}
		return excused
	})
}

// plan checks m against its source.
func (s *Service) plan(ctx context.Context, m *state.Mirror) api.Response {
	client, err := source.NewClient(m.Source, s.broker.Dial, source.Patient(m.Source))
	if err != nil {
		return refusal(err)
	}
	defer client.Close()
	plan, refused := survey.Plan(ctx, client, m, s.local.Image(), s.local)
	return api.Response{Plan: &plan, Refused: refused}
}

func reachedSource(r api.Response) bool { return r.Plan != nil && r.Plan.SourceBrokers > 0 }

// store submits a creation or an alteration, and has the topics copied. Only the first can fail the command.
func (s *Service) store(ctx context.Context, change state.Change, plan *api.Plan) (api.Response, error) {
	if err := s.broker.submit(ctx, change); err != nil {
		return api.Response{}, err
	}
	if running, err := s.session(ctx, change.Mirror); err != nil {
		plan.Warnings = append(plan.Warnings, api.Finding{Text: fmt.Sprint("the mirror has not started: ", err)})
	} else {
		plan.Warnings = append(plan.Warnings, running.callAll(ctx, call{SyncTopics: true}).Failures...)
		running.spread(ctx)
	}
	return api.Response{Plan: plan}, nil
}
