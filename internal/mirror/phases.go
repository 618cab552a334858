package mirror

// This file has the commands that change the phase of topics.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/async"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/promotion"
	"ottla/internal/mirror/survey"
)

// changePhase without names also sets the phase of the mirror, and so of the topics that the source gets later.
func (m *session) changePhase(ctx context.Context, req api.Request) (api.Response, error) {
	if _, err := selectTopics(m.Image(), req.Mirror, req.Topics); err != nil {
		return api.Response{}, err
	}
	run := &promotionRun{names: req.Topics, ignoreSlowProducers: req.IgnoreSlowProducers}
	to := state.Promoted
	change := func(ctx context.Context, _ []string) ([]api.Finding, error) { return m.promote(ctx, run) }
	switch {
	case req.Op == api.Forward:
		to, change = state.Forwarding, m.forward
	case req.Op == api.Unforward:
		to, change = state.Mirroring, m.unforward
	case req.Force:
		change = m.promoteByForce
	}
	linked, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	refused, err := change(linked, req.Topics)
	switch failed := err != nil || len(refused) > 0; {
	case failed && m.ctx.Err() != nil: // the session's client is closed, which looks like a dead source
		return api.Response{}, interrupted(kerr.InvalidUpdateVersion, "The mirror was altered or deleted meanwhile", req)
	case !failed && len(req.Topics) == 0:
		err = m.setPhase(ctx, to)
	}
	if err != nil || len(refused) > 0 {
		return api.Response{Refused: distinct(refused)}, err
	}
	m.link.Logger.Info("mirror command succeeded", "command", req.String())
	status, err := m.describe(ctx, api.Request{Topics: req.Topics}) // which every broker answers with the new state
	status.Warnings = append(status.Warnings, run.warnings...)
	return api.Response{Mirrors: []api.Mirror{status}}, err
}

// setPhase sets the mirror's phase after that of its topics. The source may have got more topics in between.
func (m *session) setPhase(ctx context.Context, to state.Phase) error {
	err := m.Submit(ctx, state.Change{Phase: to})
	late := slices.DeleteFunc(m.mirrored(nil), func(t *state.Topic) bool {
		return t.Phase == to || t.Phase == state.Promoting
	})
	switch {
	case to == state.Promoted && len(late) > 0:
		return fmt.Errorf("the topics are promoted, except %s, which the source got meanwhile; repeat the command",
			late[0].Name)
	case err != nil:
		return err
	}
	return m.transition(ctx, late, state.Transition{To: to})
}

func (m *session) forward(ctx context.Context, names []string) ([]api.Finding, error) {
	topics, refused := m.switchable(names, state.Mirroring)
	if len(refused) > 0 || len(topics) == 0 {
		return refused, nil
	}
	// An acknowledgement waits for the copy, so producers would time out while that lags.
	if _, obstacles := m.catchUp(ctx, topics); len(obstacles) > 0 {
		return obstacles.Findings(), nil
	}
	if refused := survey.CheckForward(ctx, m.link.Client, namesOf(topics)); len(refused) > 0 {
		return refused, nil
	}
	return nil, m.transition(ctx, topics, state.Transition{To: state.Forwarding})
}

func (m *session) unforward(ctx context.Context, names []string) ([]api.Finding, error) {
	topics, refused := m.switchable(names, state.Forwarding)
	if len(refused) > 0 {
		return refused, nil
	}
	return nil, m.transition(ctx, topics, state.Transition{To: state.Mirroring})
}

// switchable returns the topics that are in a phase. It refuses those that are promoting, and promoted ones if
// they are named.
func (m *session) switchable(names []string, from state.Phase) (topics []*state.Topic, refused []api.Finding) {
	selected, err := selectTopics(m.Image(), m.link.Mirror.Name, names)
	if err != nil {
		return nil, refusal(err).Refused
	}
	for _, t := range selected {
		switch {
		case t.Phase == from:
			topics = append(topics, t)
		case t.Phase == state.Promoting, t.Phase == state.Promoted && len(names) > 0:
			refused = append(refused, api.Finding{Topic: t.Name, Text: fmt.Sprintf("Topic %s is %s.", t.Name, t.Phase)})
		}
	}
	return topics, refused
}

// transition moves the topics, all or none, unless they have changed since they were read.
func (m *session) transition(ctx context.Context, topics []*state.Topic, tr state.Transition) error {
	if len(topics) == 0 {
		return nil
	}
	var change state.Change
	for _, t := range topics {
		tr.Topic, tr.Version = t.ID, t.Version
		change.Transitions = append(change.Transitions, tr)
	}
	return m.Submit(ctx, change)
}

// promotionRun is one command to promote without force.
type promotionRun struct {
	names               []string
	ignoreSlowProducers bool
	warnings            []api.Finding // for the answer
}

func (m *session) promote(ctx context.Context, run *promotionRun) ([]api.Finding, error) {
	names := run.names
	// An earlier command may have been interrupted.
	if refused, err := m.finishPromotions(ctx, m.mirrored(names)); err != nil || len(refused) > 0 {
		return refused, err
	}
	if len(m.mirrored(names)) == 0 && (len(names) > 0 || m.promoted()) {
		return nil, nil
	}
	topics, refused, err := m.preparePromotion(ctx, run)
	if err != nil || len(refused) > 0 {
		return refused, err
	}
	if refused, err = m.holdAndFinish(ctx, topics, state.Transition{To: state.Promoting}); err == nil && len(refused) == 0 {
		m.syncGroupsBriefly(ctx)
	}
	return refused, err
}

// promoted reports whether the mirror has stopped looking for new topics.
func (m *session) promoted() bool {
	mirror := m.Image().Mirror(m.link.Mirror.Name)
	return mirror == nil || mirror.Phase == state.Promoted
}

func (m *session) promoteByForce(ctx context.Context, names []string) ([]api.Finding, error) {
	topics := m.mirrored(names)
	if refused := m.checkSize(topics); len(refused) > 0 || len(topics) == 0 {
		return refused, nil
	}
	m.syncGroupsBriefly(ctx)
	hold := state.Transition{To: state.Promoting, Force: true}
	if r := m.callAll(ctx, call{Report: true}); len(r.Failures) == 0 {
		hold.OffsetsCopiedMs = api.OldestOffsetsMs(r.Report.Groups)
	}
	waiting, err := m.holdAndFinish(ctx, m.mirrored(names), hold)
	if err == nil && len(waiting) > 0 { // no refusal, because it cannot be undone
		err = fmt.Errorf("%s; the cluster promotes each topic as soon as it can, which cannot be undone: "+
			"see `ottla mirror status %s`, and then repeat the command", waiting[0].Text, m.link.Mirror.Name)
	}
	return nil, err
}

func (m *session) holdAndFinish(
	ctx context.Context, topics []*state.Topic, hold state.Transition,
) ([]api.Finding, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	if err := m.transition(ctx, topics, hold); err != nil {
		return nil, err
	}
	names := namesOf(topics)
	refused, err := m.finishPromotions(ctx, m.mirrored(names))
	if left := m.mirrored(names); err == nil && len(refused) == 0 && len(left) > 0 {
		err = fmt.Errorf("topic %s is %s again, because its promotion timed out", left[0].Name, left[0].Phase)
	}
	return refused, err
}

// finishPromotions finishes those of the topics that are promoting. Topics that began together end together.
func (m *session) finishPromotions(ctx context.Context, topics []*state.Topic) ([]api.Finding, error) {
	attempts := promotion.Attempts(topics)
	refused, errs := make([][]api.Finding, len(attempts)), make([]error, len(attempts))
	async.Each(attempts, func(i int, together []*state.Topic) {
		refused[i], errs[i] = promotion.Finish(ctx, m, together)
	})
	return slices.Concat(refused...), cmp.Or(errs...)
}
