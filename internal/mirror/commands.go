package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/retry"
	"ottla/internal/feature"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

const (
	// Each kind has its own limit, so that users who may only watch cannot keep a promotion from running.
	maxQuestions, maxCommands = 32, 8

	requestTimeout   = time.Minute
	quorumTimeout    = 10 * time.Second
	heldCommandPause = 20 * time.Millisecond // while a new node holds its first writes
)

// Ask answers a tool's request. It returns at once, and calls done once. A command runs to its end even if its
// client leaves.
func (s *Service) Ask(req api.Request, done func(api.Response, error)) {
	slots := s.commands
	if req.Op == api.Describe {
		slots = s.questions
	}
	select {
	case slots <- struct{}{}:
	default:
		done(api.Response{}, protocol.Errorf(kerr.ThrottlingQuotaExceeded,
			"The broker is answering %d such requests about mirrors already. Try again.", cap(slots)))
		return
	}
	if !s.spawn(func() {
		ctx, cancel := context.WithTimeout(s.ctx, requestTimeout)
		defer cancel()
		answer, err := s.answer(ctx, req)
		if s.ctx.Err() != nil { // the answer would blame the source or other brokers
			answer, err = api.Response{}, errClosed
			if req.Op != api.Describe {
				err = interrupted(kerr.BrokerNotAvailable, "The broker is shutting down", req)
			}
		}
		<-slots
		done(answer, err)
	}) {
		<-slots
		done(api.Response{}, errClosed)
	}
}

func (s *Service) answer(ctx context.Context, req api.Request) (api.Response, error) {
	if req.Op == api.Describe {
		return s.describe(ctx, req)
	}
	if err := s.admitCommand(ctx); err != nil {
		return api.Response{}, err
	}
	answer, err := s.execute(ctx, req)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kerr.RequestTimedOut) ||
		errors.Is(err, kerr.NotController) {
		err = interrupted(kerr.RequestTimedOut, "This cluster's controller has not answered in time", req)
	}
	return answer, err
}

// interrupted is the error of a command whose outcome is unknown.
func interrupted(code *kerr.Error, cause string, req api.Request) error {
	return protocol.Errorf(code, "%s. The command may have taken effect, or still do so: see `ottla mirror status %s`, "+
		"and repeat it.", cause, req.Mirror)
}

func (s *Service) execute(ctx context.Context, req api.Request) (api.Response, error) {
	if req.Op == api.Create {
		return s.create(ctx, req)
	}
	m, err := s.session(ctx, req.Mirror)
	if err != nil {
		return api.Response{}, err
	}
	switch req.Op {
	case api.Alter:
		return s.alter(ctx, m.link.Mirror, req)
	case api.Forward, api.Unforward, api.Promote:
		return m.changePhase(ctx, req)
	case api.Delete:
		return m.delete(ctx, req)
	}
	return api.Response{}, protocol.Errorf(kerr.InvalidRequest, "This broker does not know the operation %q.", req.Op)
}

// admitCommand also brings the metadata up to date, because the last command may have gone to another broker.
func (s *Service) admitCommand(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	if err := s.broker.CatchUp(ctx); err != nil {
		return protocol.Errorf(kerr.RequestTimedOut,
			"This cluster's controller does not answer (%v). Nothing was changed; see `ottla cluster health`.", err)
	}
	err := s.broker.CheckWrite()
	for errors.Is(err, feature.ErrWritesHeld) && retry.Sleep(ctx, heldCommandPause) {
		err = s.broker.CheckWrite()
	}
	if err != nil {
		return err
	}
	return decide.RequireLevel(s.broker.Image(), record.LevelOfMirrors, "A mirror")
}

// spread returns once the brokers that answer have the current metadata, so that a client can use at any of them
// what a command has just done.
func (m *session) spread(ctx context.Context) {
	if err := m.service.broker.CatchUp(ctx); err != nil {
		m.link.Logger.Warn("cannot catch up with the controller after a command", "error", err)
	}
	m.callAll(ctx, call{})
}

func (m *session) delete(ctx context.Context, req api.Request) (api.Response, error) {
	m.syncGroupsBriefly(ctx)
	// The deletion removes the configs of copied queues, unless they are known to consume a topic that stays.
	if failures := m.callAll(ctx, call{NoteQueues: true}).Failures; len(failures) > 0 && req.DeleteTopics && !req.Force {
		return api.Response{Refused: append(failures, api.Finding{Text: "Try again. With --force, a copied queue " +
			"may lose its configs although it consumes a topic of this cluster."})}, nil
	}
	if !req.Force {
		if refused, err := m.checkDeletion(ctx); err != nil || len(refused) > 0 {
			return api.Response{Refused: refused}, err
		}
		if refused := m.checkReaders(ctx, req); len(refused) > 0 {
			return api.Response{Refused: refused}, nil
		}
	}
	err := m.Submit(ctx, state.Change{Delete: &state.Deletion{Topics: req.DeleteTopics}})
	if err == nil {
		m.spread(ctx)
	}
	return api.Response{}, err
}

// checkReaders refuses to delete the topics under running consumers. A later mirror would take their groups for moved,
// and not give them the source's positions.
func (m *session) checkReaders(ctx context.Context, req api.Request) (refused []api.Finding) {
	if !req.DeleteTopics {
		return nil
	}
	for _, g := range m.callAll(ctx, call{Report: true}).Report.Groups {
		if g.ReadsCopy {
			refused = append(refused, api.Finding{Group: g.Name, Text: fmt.Sprintf(
				"Group %s still has members here. Stop them first, or add --force.", protocol.Printable(g.Name))})
		}
	}
	return refused
}

// syncGroupsBriefly copies the groups' offsets a last time, for a command that must work without the source too.
func (m *session) syncGroupsBriefly(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if failures := m.callAll(ctx, call{SyncGroups: true}).Failures; len(failures) > 0 {
		m.link.Logger.Info("groups keep the offsets that were copied earlier", "reason", failures[0].Text)
	}
}

func refusal(err error) api.Response {
	return api.Response{Refused: []api.Finding{{Text: err.Error()}}}
}

// selectTopics returns the named topics of a mirror, or all. With an error it returns those that it has found.
func selectTopics(img *image.Image, mirror string, names []string) (selected []*state.Topic, err error) {
	all := img.MirrorTopics(mirror)
	if len(names) == 0 {
		return slices.Clone(all), nil
	}
	byName := func(t *state.Topic, name string) int { return cmp.Compare(t.Name, name) }
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if i, found := slices.BinarySearchFunc(all, name, byName); found {
			selected = append(selected, all[i])
		} else if err == nil {
			err = protocol.Errorf(kerr.ResourceNotFound, "Mirror %s has no topic %q.", mirror, name)
		}
	}
	return selected, err
}

// mirrored returns the topics that are not promoted: those of the names, or all.
func (m *session) mirrored(names []string) []*state.Topic {
	topics, _ := selectTopics(m.Image(), m.link.Mirror.Name, names) // an unknown name is not mirrored
	return slices.DeleteFunc(topics, func(t *state.Topic) bool { return !t.Mirrored() })
}

func namesOf(topics []*state.Topic) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	return names
}
