// Package iceberg keeps topics as Iceberg tables. Its Service runs the committers of the tables that a broker is in
// charge of, answers the committers of other brokers, and reports on both. DESIGN.md has the protocol.
package iceberg

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// parallelRounds is how many tables a broker commits at once, without those that wait for other servers.
const parallelRounds = 16

// Catalog is an external catalog. *external.Catalog documents the methods.
type Catalog interface {
	Publish(ctx context.Context, namespace, name string, m *table.Metadata) error
	Remove(ctx context.Context, namespace, name, tableUUID string) error
	// NameOf returns what the catalog calls the table that is published as name.
	NameOf(name string) string
}

// Options connect a Service to the rest of the broker.
type Options struct {
	export.Options
	Broker   protocol.BrokerID
	StoreURL string
	External Catalog // may be nil
	Settings func(*image.Image) config.Values
	// Submit has the controller decide a change. After an error, the change may still take effect.
	Submit func(context.Context, state.Change) error
	// Refresh returns nil once Apply has seen all that was committed before the call.
	Refresh func(context.Context) error
	// Call runs Serve on another broker, once that has the metadata of this one.
	Call   func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error)
	Logger *slog.Logger
	// Registered is closed once the broker may write the store. A round before that would count as a failure.
	Registered <-chan struct{}
	Downtime   log.Downtime
	// Spare, if set, returns how many bytes the store has for work that can wait.
	Spare func() int64
}

// Service is a broker's part in all tables. It has no goroutine until the cluster has one.
type Service struct {
	o        Options
	store    table.Store
	exporter *export.Exporter
	image    atomic.Pointer[image.Image]
	lags     lagMonitor

	summaries summaries

	rounds, publications, merges, sweeps, upserts semaphore

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu         sync.Mutex
	topics     map[protocol.TopicID]string // that have a table, or should have one
	committers map[protocol.TopicID]*committer
	requests   map[protocol.BrokerID]semaphore
	monitoring bool
	searching  bool     // for forgotten
	forgotten  []string // directories
}

// New returns a Service. Close must follow.
func New(o Options) *Service {
	s := &Service{
		o: o, store: table.Store{Bucket: o.Bucket, URL: o.StoreURL}, exporter: export.New(o.Options),
		rounds: make(semaphore, parallelRounds), merges: make(semaphore, 1), sweeps: make(semaphore, 1),
		topics: map[protocol.TopicID]string{}, committers: map[protocol.TopicID]*committer{},
		requests: map[protocol.BrokerID]semaphore{}, publications: make(semaphore, parallelRounds),
		upserts: make(semaphore, o.Jobs),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.image.Store(image.Empty())
	return s
}

// Close stops the committers, and waits for them.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

// Apply follows the metadata. It does not block.
func (s *Service) Apply(img *image.Image, d *image.Delta) {
	img, d = img.Live(), d.Live()
	s.image.Store(img)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return
	}
	for _, c := range d.Configs {
		if c.Scope == config.Topic {
			s.note(img, img.Topic(c.Name))
		}
	}
	for _, c := range d.Topics {
		s.note(img, c.New)
	}
	for _, id := range d.Tables {
		if t := img.Table(id); t != nil {
			s.topics[id] = t.Topic
		}
		if c := s.committers[id]; c != nil && img.Table(id) == nil { // a successor inherits no fault and no sweep
			c.stop()
			delete(s.committers, id)
		}
		s.assign(img, id)
	}
	if len(d.Configs)+len(d.Topics)+len(d.Brokers) > 0 || d.Features {
		for id := range s.topics {
			s.assign(img, id)
		}
	}
	if !s.searching && s.looksForForgotten(img) {
		s.searching = true
		s.running.Go(s.watchForgotten)
	}
	if len(s.topics) > 0 && !s.monitoring {
		s.monitoring = true
		s.running.Go(s.monitorLag)
	}
}

func (s *Service) note(img *image.Image, t *image.Topic) {
	if t != nil && modeOf(img, t.ID) != config.TableDisabled {
		s.topics[t.ID] = t.Name
	}
}

// assign starts, wakes or stops this broker's committer of a table.
func (s *Service) assign(img *image.Image, id protocol.TopicID) {
	exists := img.Table(id) != nil || modeOf(img, id) != config.TableDisabled
	if !exists {
		delete(s.topics, id)
	}
	switch c, ours := s.committers[id], exists && committerOf(img, id) == s.o.Broker; {
	case ours && c == nil:
		c = newCommitter(s, id, s.topics[id])
		s.committers[id] = c
		s.running.Go(c.run)
		c.followClosing(img)
	case ours:
		c.wake()
		c.followClosing(img)
	case c != nil:
		c.stop()
		delete(s.committers, id)
	}
}

// committerOf returns the leader of the topic's first partition that has one. The tables of other topics, such as
// deleted ones, are spread over the brokers.
func committerOf(img *image.Image, id protocol.TopicID) protocol.BrokerID {
	if t := img.TopicByID(id); t != nil {
		for _, p := range t.Partitions {
			if p.Leader != protocol.NoBroker {
				return p.Leader
			}
		}
	}
	active := slices.DeleteFunc(slices.Clone(img.Brokers()), func(b *image.Broker) bool { return !b.Active() })
	if len(active) == 0 {
		return protocol.NoBroker
	}
	return active[spread(id, int64(len(active)))].ID
}

// spread returns a number below n that depends only on the topic.
func spread(id protocol.TopicID, n int64) int64 {
	return int64(binary.BigEndian.Uint64(id[8:]) % uint64(n))
}

func modeOf(img *image.Image, id protocol.TopicID) string {
	if t := img.TopicByID(id); t != nil {
		return config.TableMode(img.Config(config.Topic, t.Name))
	}
	return config.TableDisabled
}

// Serve answers the committer of another broker.
func (s *Service) Serve(ctx context.Context, request []byte) ([]byte, error) {
	r, err := export.DecodeRequest(request)
	if err != nil {
		return nil, fmt.Errorf("malformed request for a table's files: %w", err)
	}
	resp, err := s.answer(ctx, r)
	if err != nil {
		return nil, err
	}
	return json.Marshal(resp)
}

func (s *Service) answer(ctx context.Context, r export.Request) (export.Response, error) {
	if r.Save {
		return s.saveHere(ctx, r.TopicID)
	}
	if r.SampleKeys {
		return s.exporter.SampleKeys(ctx, r)
	}
	return s.exporter.Export(ctx, r)
}

func (s *Service) settings() config.Values { return s.o.Settings(s.image.Load()) }

func (s *Service) interval() time.Duration {
	return s.settings().Millis("ottla.iceberg.commit.interval.ms")
}

func (s *Service) policy() table.Policy {
	v := s.settings()
	return table.Policy{
		Retention:    v.Millis("ottla.iceberg.snapshot.retention.ms"),
		MaxSnapshots: int(v.Int("ottla.iceberg.snapshots.max")), FileBytes: s.o.FileBytes,
		LegacyNames: s.image.Load().TablesKeepLegacyNames(),
	}
}
