// Package mirror copies topics, group offsets and ACLs from another Kafka-compatible cluster, at the same offsets.
// A broker's Service runs a session for each mirror, and answers the tools. See DESIGN.md.
package mirror

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/survey"
	"ottla/protocol"
)

// Service runs the mirrors on one broker. Without mirrors it has no goroutine.
type Service struct {
	broker *Parts
	local  survey.Local
	calls  *relay.Relay // runs Serve on another broker, once that has this broker's metadata
	view   atomic.Pointer[view]

	questions, commands chan struct{} // semaphores for the tools' requests
	topicChecks         chan struct{} // and for CheckNewTopics

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	mu      sync.Mutex // orders spawn and Close
	running sync.WaitGroup
}

// view is a metadata image with the sessions of its mirrors. It is immutable.
type view struct {
	img      *image.Image
	sessions map[string]*session
	replaced chan struct{}
}

var errClosed = protocol.Errorf(kerr.BrokerNotAvailable, "The broker is shutting down.")

// newService returns a Service. Close must follow.
func newService(p *Parts) *Service {
	s := &Service{broker: p, questions: make(chan struct{}, maxQuestions), commands: make(chan struct{}, maxCommands)}
	s.topicChecks = make(chan struct{}, maxTopicChecks)
	s.local = survey.Local{Image: p.LiveImage, Configs: p.SettingsIn, FreeBytes: p.freeBytes}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.view.Store(&view{img: image.Empty(), replaced: make(chan struct{})})
	return s
}

// Apply follows the metadata. It must be called after the replicas have applied the image, and does not block.
func (s *Service) Apply(img *image.Image, d *image.Delta) {
	img, d = img.Live(), d.Live()
	if d.OnlyTables() {
		return
	}
	old := s.view.Load()
	next := &view{img: img, sessions: old.sessions, replaced: make(chan struct{})}
	if d.Mirrors {
		next.sessions = map[string]*session{}
		for _, m := range img.Mirrors() {
			kept := old.sessions[m.Name]
			if kept == nil || !sameLink(kept.link.Mirror, m) {
				kept = s.newSession(m, kept)
			}
			next.sessions[m.Name] = kept
		}
	}
	for name, previous := range old.sessions {
		m := next.sessions[name]
		if m != previous {
			previous.cancel()
		}
		if m == nil || m.lasting != previous.lasting {
			previous.stopForwarder()
		}
	}
	s.view.Store(next)
	close(old.replaced)
	for name, m := range next.sessions {
		if previous := old.sessions[name]; previous != m && !s.spawn(func() { m.run(previous) }) {
			m.close()
		}
	}
}

func sameLink(a, b *state.Mirror) bool {
	return a.ID == b.ID && a.Settings == b.Settings && slices.Equal(a.Source.Brokers, b.Source.Brokers) &&
		maps.Equal(a.Source.Properties, b.Source.Properties)
}

func (s *Service) image() *image.Image { return s.view.Load().img }

// session returns a mirror's session once it runs.
func (s *Service) session(ctx context.Context, name string) (*session, error) {
	m := s.view.Load().sessions[name]
	if m == nil {
		return nil, unknownMirror(name)
	}
	select {
	case <-m.started:
		return m, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func unknownMirror(name string) error {
	return protocol.Errorf(kerr.ResourceNotFound, "There is no mirror named %q.", name)
}

// spawn runs f on a goroutine for which Close waits. It reports false after Close.
func (s *Service) spawn(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	s.running.Go(f)
	return true
}

// Close ends the sessions and the requests, and waits for them.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}
