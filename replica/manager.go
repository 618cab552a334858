package replica

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Options configure a Manager.
type Options struct {
	Store  *log.Store
	Broker protocol.BrokerID
	// Incarnation identifies this process. It does not take over the leaderships of an earlier one.
	Incarnation protocol.ID
	// Settings returns this broker's configs. The manager uses only the static ones, and takes the others from the
	// metadata that it is applying, which Settings may not have yet.
	Settings func() config.Values
	// Controller and Leaders may be zero if every partition has one replica.
	Controller Controller
	Leaders    Leaders
	// Confirmed reports whether the controller has just answered a heartbeat, so that no other broker can have been given
	// this one's leaderships. Nil: always.
	Confirmed func() bool
	// Tier is called when this broker begins to lead a tiered partition, or a partition that it leads becomes
	// tiered. It runs on the controller's goroutine and must not block. Nil: the broker has no tiered storage.
	Tier func(*TieredLeader) Remote
	// Resolver reads the records of diskless topics. Nil: such reads fail.
	Resolver log.Resolver
	// ReadTiered is Remote.Read for the follower of a diskless partition. Nil: only leaders read the bucket.
	ReadTiered func(l *log.Log, o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) error
	// Custodian is asked before a replica deletes tiered records. Nil: the tiered end is trusted.
	Custodian Custodian
	// MayExpire is log.Keeper.MayExpire for every replica. Nil: retention.ms waits for nothing.
	MayExpire func(img *image.Image, l *log.Log, below protocol.Offset) protocol.Offset
	Logger    *slog.Logger
	Metrics   *Metrics // nil: counted, but shown nowhere
}

// Manager keeps this broker's replicas as the metadata assigns them.
type Manager struct {
	o         Options
	name      string        // of the broker's config resource
	maxLag    time.Duration // replica.lag.time.max.ms
	rackAware bool          // replica.selector.class
	wake      chan struct{} // Step has new work

	table  table
	image  atomic.Pointer[image.Image]
	newest atomic.Pointer[image.Image] // image, or the one that is being applied
	topics hostedTopics
	waits  *purgatory.Purgatory // of Leaderships; without deadlines
	applier

	subscriptions subscriptions // of the brokers that follow this one
	links         leaderLinks   // to the brokers that this one follows
	isrChanges    isrChanges
	isrMonitor    isrMonitor
	throttles     throttles
	checkpoint    checkpointer
	drops         drops

	deletions     deletions
	places        places
	moves         moves
	repairs       repairs
	tiered        tieredLeaders
	mirrorChanges broadcast
	doubles       possibleDoubles
}

// applier is the state of Manager.Apply.
type applier struct {
	// applying is held by Apply, and by Step while it opens renamed replicas. It guards the fields but hasRenames.
	applying   chan struct{}
	count      int            // of the replicas
	standard   *topicSettings // of topics that set no config; nil until it is needed
	renames    renames
	hasRenames atomic.Bool
}

// New returns a manager without partitions: the first Apply brings them.
func New(o Options) *Manager {
	if o.Metrics == nil {
		o.Metrics = NewMetrics(nil)
	}
	if o.Confirmed == nil {
		o.Confirmed = func() bool { return true }
	}
	if o.Custodian == nil {
		o.Custodian = trustingCustodian{}
	}
	m := &Manager{
		o: o, name: strconv.Itoa(int(o.Broker)), maxLag: o.Settings().Millis("replica.lag.time.max.ms"),
		rackAware: o.Settings().String("replica.selector.class") == rackAware, waits: purgatory.New(),
	}
	m.tiered.attach, m.tiered.resolver, m.tiered.readFollowed = o.Tier, o.Resolver, o.ReadTiered
	m.drops.all = map[*Partition][]drop{}
	m.wake = make(chan struct{}, 1)
	m.applying = make(chan struct{}, 1)
	m.renames = renames{pending: map[protocol.TopicID]*rename{}, working: make(chan struct{}, 1)}
	m.deletions = deletions{
		wake: m.wake, waiting: map[protocol.TopicPartition]*log.Log{}, held: map[protocol.TopicPartition]*Partition{},
	}
	m.checkpoint.wake = m.wake
	m.checkpoint.delay = o.Settings().Millis("replica.high.watermark.checkpoint.interval.ms")
	m.subscriptions.all = map[protocol.BrokerID]*Subscription{}
	m.isrChanges.wake = m.wake
	m.places, m.moves.wake = places{wake: m.wake}, make(chan struct{}, 1)
	m.repairs = repairs{manager: m, all: map[protocol.TopicIDPartition]*repair{}}
	m.links = leaderLinks{manager: m, links: map[protocol.BrokerID]*leaderLink{}}
	return m
}

// Run fetches from the leaders, moves replicas between log directories, and calls Step. It must end before the store
// is closed.
func (m *Manager) Run(ctx context.Context) error {
	var followers sync.WaitGroup
	followers.Go(func() { m.links.run(ctx) })
	followers.Go(func() { m.moves.run(ctx, m) })
	defer followers.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		if next := m.Step(time.Now()); !next.IsZero() {
			timer.Reset(time.Until(next))
		}
		select {
		case <-ctx.Done():
		case <-m.wake:
		case <-timer.C:
		}
	}
	followers.Wait()
	m.stopTiering()
	m.writeCheckpoints()
	return nil
}

// Newest returns the metadata that decides which partitions this broker leads, or nil before the first. The controller
// publishes it a moment later.
func (m *Manager) Newest() *image.Image { return m.newest.Load() }

// Leader returns a partition that this broker leads. It takes no lock and allocates nothing, except that its first
// call loads the log.
//
// Errors: UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR.
func (m *Manager) Leader(id protocol.TopicID, partition int32) (*Partition, error) {
	p, _, err := m.leaderWithEpoch(id, partition)
	if err != nil {
		return nil, err
	}
	return p.unlessRestoring()
}

func (m *Manager) leaderWithEpoch(id protocol.TopicID, partition int32) (*Partition, protocol.LeaderEpoch, error) {
	p := m.table.partition(id, partition)
	if p == nil {
		return nil, protocol.NoLeaderEpoch, m.missing(id, partition)
	}
	epoch, err := p.leads(protocol.NoLeaderEpoch)
	if err != nil {
		return nil, protocol.NoLeaderEpoch, err
	}
	return p, epoch, nil
}

// missing says why there is no replica here.
func (m *Manager) missing(id protocol.TopicID, partition int32) error {
	img := m.image.Load()
	switch {
	case img == nil || img.TopicByID(id) == nil:
		return kerr.UnknownTopicID
	case img.Partition(id, partition) == nil:
		return kerr.UnknownTopicOrPartition
	}
	return kerr.NotLeaderForPartition
}
