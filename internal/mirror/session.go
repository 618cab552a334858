package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/compaction"
	"ottla/internal/mirror/copier"
	"ottla/internal/mirror/groups"
	"ottla/internal/mirror/link"
	"ottla/internal/mirror/promotion"
	"ottla/internal/mirror/source"
	"ottla/internal/mirror/survey"
	"ottla/protocol"
)

const (
	watchInterval  = time.Second
	resumeInterval = time.Second
	sourceTimeout  = 5 * time.Second
)

// session is one mirror on this broker, until the mirror is altered or deleted. It implements promotion.Cluster.
type session struct {
	service *Service
	link    *link.Link

	copier *copier.Copier
	survey *survey.Follower
	groups *groups.Follower

	*lasting
	shortOfSpace atomic.Pointer[[]protocol.BrokerID] // see watchSpace

	ctx            context.Context
	cancel         context.CancelFunc
	started, ended chan struct{}
}

// newSession continues what lasts of the previous session, which may be nil or belong to a deleted mirror.
func (s *Service) newSession(mirror *state.Mirror, previous *session) *session {
	m := &session{service: s, started: make(chan struct{}), ended: make(chan struct{})}
	m.ctx, m.cancel = context.WithCancel(s.ctx)
	m.link = &link.Link{
		Mirror: mirror, Broker: s.broker.ID, Logger: s.broker.Logger.With("mirror", mirror.Name),
		Submit: m.Submit, Progress: m.progress, MemoryLimit: s.broker.Budgets.Memory.Limit,
		Image: func() (*image.Image, <-chan struct{}) {
			v := s.view.Load()
			return v.img, v.replaced
		},
		NewClient: func(opts ...kgo.Opt) (*kgo.Client, error) {
			return source.NewClient(mirror.Source, s.broker.Dial, opts...)
		},
	}
	var err error
	if m.link.Selection, err = mirror.Settings.Selection(); err == nil {
		m.link.Client, err = m.link.NewClient()
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(mirror.Source.Properties)), image.IsSealed) {
		if err == nil {
			m.link.Client.Close()
		}
		err = errors.New("its login was encrypted with another cluster secret; run `ottla mirror alter --from-config`")
	}
	if err != nil { // another version of ottla has accepted them
		m.link.Client = failingClient(fmt.Errorf("broker %d cannot use the mirror's settings: %w", s.broker.ID, err))
	}
	m.copier = copier.New(m.link, m.copiedLog)
	m.copier.UseStore(s.broker.Upload)
	if previous != nil && previous.link.Mirror.ID == mirror.ID {
		m.lasting = previous.lasting
		m.forwarder.Relink(m.link)
	} else {
		m.lasting = s.startLasting(m.link)
	}
	m.survey, m.groups = survey.New(m.link, s.local), groups.New(m.link, s.broker.Groups)
	return m
}

// failingClient fails every request, so that the cause shows wherever an unreachable source would.
func failingClient(cause error) *kgo.Client {
	client, err := kgo.NewClient(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return nil, cause }))
	if err != nil {
		panic(err) // the options are constant
	}
	return client
}

// run begins when the mirror's previous session has ended, so that a partition never has two copiers.
func (m *session) run(previous *session) {
	defer m.close()
	if previous != nil {
		<-previous.ended
	}
	prober := compaction.New(m.link, func(id protocol.TopicIDPartition) (compaction.Log, error) {
		return m.service.broker.Replicas.Mirrored(id.ID, id.Partition)
	})
	var parts sync.WaitGroup
	for _, run := range []func(context.Context){
		m.copier.Run, m.survey.Run, m.groups.Run, prober.Run,
		m.watchForeignWrites, m.shareForeignWrites, m.resumePromotions, m.watchLeftBehind, m.watchSpace,
	} {
		parts.Go(func() { run(m.ctx) })
	}
	close(m.started)
	parts.Wait()
}

func (m *session) close() {
	m.link.Client.Close()
	close(m.ended)
}

func (m *session) watchForeignWrites(ctx context.Context) {
	for retry.Sleep(ctx, watchInterval) {
		for t, id := range m.led(m.mirrored(nil)) {
			m.progressOf(t, id)
		}
		img := m.Image()
		m.foreign.forget(func(id protocol.TopicID) bool { return !img.MirroredTopic(id).Mirrored() })
	}
}

// resumePromotions has the coordinator join each promotion that it sees twice, because the broker that began it
// may have died.
func (m *session) resumePromotions(ctx context.Context) {
	seen := protocol.NoOffset
	for retry.Sleep(ctx, resumeInterval) {
		if !m.coordinates() {
			continue
		}
		topics := slices.DeleteFunc(m.mirrored(nil), func(t *state.Topic) bool { return t.Version > seen })
		seen = m.Image().Offset()
		switch refused, err := m.finishPromotions(ctx, topics); {
		case ctx.Err() != nil:
		case err != nil:
			m.link.Logger.Warn("cannot finish a promotion", "error", err)
		case len(refused) > 0:
			m.link.Logger.Warn("cannot finish a promotion", "error", refused[0].Text)
		}
	}
}

func (m *session) Image() *image.Image { return m.service.image() }

func (m *session) Submit(ctx context.Context, c state.Change) error {
	c.Mirror, c.ID = m.link.Mirror.Name, m.link.Mirror.ID
	return m.service.broker.submit(ctx, c)
}

func (m *session) SourceEnds(ctx context.Context, topics []*state.Topic) (promotion.Ends, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	ends, err := source.EndOffsets(ctx, m.link.Client, m.link.Mirror, topics)
	return ends, source.Explain(err)
}
