// Package delivery hands the records of the partitions that a broker leads to the members of share
// groups (KIP-932). It keeps the share sessions, and is the I/O shell around each share partition's
// queue.Machine. DESIGN.md explains how it works.
package delivery

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/kind"
	"ottla/group/share/deadletter"
	"ottla/group/share/queue"
	"ottla/group/share/state"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// Log is a partition that this broker leads, or led when it was found. *replica.Partition documents
// the methods.
type Log interface {
	Read(o log.ReadOptions, out *log.ReadResult) error
	Offsets() log.Offsets
	Promised() protocol.Offset
	EpochEnd(current, wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error)
	OffsetForTimestamp(ts int64, isolation int8) (log.TimestampOffset, error)
	Waiters() *purgatory.List
	StableWaiters() *purgatory.List
	CountFetched(bytes, records int64)
	Corruption() error
	HasPointers() bool
}

// States is the part of *state.Client that a partition's leader uses.
type States interface {
	Read(ctx context.Context, key state.Key, leader protocol.LeaderEpoch) (state.Stored, error)
	Write(key state.Key, epochs state.Epochs, u state.Update, done func(error))
	Rewind(ctx context.Context, key state.Key, epochs state.Epochs, to protocol.Offset) error
	Summarize(ctx context.Context, keys []state.Key) []state.Summary
	List(ctx context.Context, shard int32, known state.Listing) (state.Listing, error)
}

// DeadLetters is implemented by *deadletter.Writer.
type DeadLetters interface {
	Write(ctx context.Context, l deadletter.Letters, done func(error))
	Stalled(key state.Key) string
}

// Options connects a Manager to the rest of the broker.
type Options struct {
	// Leader returns a partition if this broker leads it.
	Leader func(protocol.TopicIDPartition) (Log, error)
	// Cluster returns the current metadata. Call Manager.MetadataChanged after it has changed.
	Cluster     func() kind.Cluster
	States      States
	DeadLetters DeadLetters
	// AuthorizeFilter returns why a group must not apply a filter to a topic; nil allows every filter.
	AuthorizeFilter func(group, topic, filter string) error
	// Led, if set, is told every few seconds which share partitions this broker leads. It must not block.
	Led func(iter.Seq[state.Key])

	// CheckLeases returns why the cluster cannot store leases yet; nil allows them.
	CheckLeases func() error
	// Claim, if set, must succeed before a loaded partition is first leased from or purged. It may reset the state.
	Claim func(ctx context.Context, group string, topic protocol.TopicID) error

	MaxSessions          int // group.share.max.share.sessions
	MaxSessionPartitions int // partitions in all sessions
	MaxPartitions        int // share partitions in memory
	MaxEntries           int // records that all queues keep in memory; see queue.Budget
	// MaxSeries returns how many pairs of group and topic may have metrics of their own.
	MaxSeries func() int
	Logger    *slog.Logger
}

// Manager serves all share groups of one broker. It starts no goroutine until a client uses it, or
// the cluster has share state.
type Manager struct {
	o        Options
	sessions sessions
	budget   *queue.Budget
	timers   *purgatory.Purgatory // one timer for the deadlines of all partitions and requests
	batches  batchCache
	totals   totals
	// copiedBytes is the size of the thinned or tiered batches that wait for their response to be built.
	copiedBytes atomic.Int64
	// ticks orders two kinds of event: a partition joins a session, and a call to the coordinator starts.
	ticks atomic.Uint64
	// scanners and inquiries are semaphores for the scans and the calls of Status that run at once.
	scanners, inquiries chan struct{}

	// sweeping is held by the goroutine of MetadataChanged. sweepDue says that another one waits.
	sweeping sync.Mutex
	sweepDue atomic.Bool

	resuming  atomic.Bool   // the resumer has been started
	resumeDue chan struct{} // holds a token while the resumer should start a round early
	// unloadedLag has the lag of the share partitions that wait to be loaded by the resumer.
	unloadedLag atomic.Pointer[map[state.Key]int64]

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running taskGroup

	// mu guards the following. It is taken after a partition's lock.
	mu     sync.Mutex
	groups map[string]map[protocol.TopicIDPartition]*partition
	loaded int
}

// maxInquiries bounds the calls of Status that are under way.
const maxInquiries = 64

// New returns a Manager without sessions or partitions.
func New(o Options) *Manager {
	m := &Manager{
		o: o, budget: queue.NewBudget(o.MaxEntries), timers: purgatory.New(),
		sessions: sessions{
			maxSessions: o.MaxSessions, maxPartitions: o.MaxSessionPartitions, byMember: map[sessionKey]*session{},
		},
		scanners: make(chan struct{}, runtime.GOMAXPROCS(0)), inquiries: make(chan struct{}, maxInquiries),
		groups: map[string]map[protocol.TopicIDPartition]*partition{}, resumeDue: make(chan struct{}, 1),
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Close unloads all partitions, which answers the waiting fetches, and waits for its goroutines.
// Acquired records become available when the next leader loads the state.
func (m *Manager) Close(context.Context) error {
	m.cancel()
	for _, p := range m.all() {
		p.mu.Lock()
		p.drop(kerr.NotLeaderForPartition)
		p.mu.Unlock()
	}
	m.running.close()
	return nil
}

// MetadataChanged makes each loaded partition check its leadership and its group's configs. It does
// not block.
func (m *Manager) MetadataChanged() {
	m.resumeSoon()
	if m.loadedCount() > 0 && !m.sweepDue.Swap(true) {
		m.running.start(func() {
			m.sweeping.Lock()
			defer m.sweeping.Unlock()
			m.sweepDue.Store(false)
			for _, p := range m.all() {
				p.handleEvent()
			}
		})
	}
}

// partition returns a share partition, and starts to load it if it is not in memory.
func (m *Manager) partition(group string, id protocol.TopicIDPartition) (*partition, error) {
	if p := m.find(group, id); p != nil {
		return p, nil
	}
	l, err := m.o.Leader(id)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch p := m.groups[group][id]; {
	case p != nil:
		return p, nil
	case m.ctx.Err() != nil:
		return nil, kerr.NotLeaderForPartition
	case m.loaded >= m.o.MaxPartitions:
		return nil, protocol.Errorf(kerr.UnknownServerError,
			"This broker serves %d share partitions, which is its limit. Delete unused share groups, or add "+
				"memory or brokers.", m.loaded)
	}
	p := newPartition(m, state.Key{Group: group, TopicID: id.ID, Partition: id.Partition}, l)
	if m.groups[group] == nil {
		m.groups[group] = map[protocol.TopicIDPartition]*partition{}
	}
	m.groups[group][id] = p
	m.loaded++
	m.running.start(p.load)
	return p, nil
}

// find returns nil if the share partition is not in memory.
func (m *Manager) find(group string, id protocol.TopicIDPartition) *partition {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.groups[group][id]
}

func (m *Manager) forget(p *partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.groups[p.key.Group], p.id())
	if len(m.groups[p.key.Group]) == 0 {
		delete(m.groups, p.key.Group)
	}
	m.loaded--
}

func (m *Manager) loadedCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.loaded
}

func (m *Manager) all() (all []*partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, partitions := range m.groups {
		all = slices.AppendSeq(all, maps.Values(partitions))
	}
	return all
}

// closeSession ends a session and releases its member's records, also those of partitions that the
// session has forgotten.
func (m *Manager) closeSession(s *session) {
	latest, removed := m.sessions.remove(s)
	if !removed {
		return
	}
	if latest != nil {
		latest.stopWaiting()
	}
	m.mu.Lock()
	partitions := slices.Collect(maps.Values(m.groups[s.group]))
	m.mu.Unlock()
	for _, p := range partitions {
		p.update(func(now int64) { p.machine.ReleaseMember(now, s.member) })
	}
}

// watchConnection closes a session when its connection ends.
func (m *Manager) watchConnection(s *session, disconnected <-chan struct{}) {
	m.running.start(func() {
		select {
		case <-disconnected:
			m.closeSession(s)
		case <-s.ended:
		case <-m.ctx.Done():
		}
	})
}

// taskGroup is a sync.WaitGroup that may be given tasks while it is closed. Those are not waited for.
type taskGroup struct {
	mu     sync.Mutex
	closed bool
	tasks  sync.WaitGroup
}

func (g *taskGroup) start(task func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		go task()
	} else {
		g.tasks.Go(task)
	}
}

func (g *taskGroup) close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.tasks.Wait()
}
