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

// Options of a Manager. All but Metrics, Tier and Resolver are needed.
type Options struct {
	Store  *log.Store
	Broker protocol.BrokerID
	// Incarnation is this process, as it registers: what an earlier one has led it does not lead.
	Incarnation protocol.ID
	// Settings are this broker's configs. Only the static ones are taken: the others come from the image that is being applied, which Settings may not know yet.
	Settings func() config.Values
	// Controller decides who is in sync, Leaders are whom this broker follows. Without them every partition has one replica.
	Controller Controller
	Leaders    Leaders
	// Confirmed tells whether nobody else can have been given yet what this broker leads: the cluster has heard of it a moment ago. Nil: always.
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

// Manager keeps the partitions of this broker as the image wants them.
type Manager struct {
	store    *log.Store
	broker   protocol.BrokerID
	process  protocol.ID
	name     string // broker, as config resources are named
	settings func() config.Values
	logger   *slog.Logger
	metrics  *Metrics

	controller Controller
	leaders    Leaders
	custodian  Custodian
	mayExpire  func(*image.Image, *log.Log, protocol.Offset) protocol.Offset
	confirmed  func() bool
	lag        time.Duration // replica.lag.time.max.ms
	rackAware  bool          // replica.selector.class

	table      table
	image      atomic.Pointer[image.Image]
	newest     atomic.Pointer[image.Image] // image, or the one that is being applied
	checkpoint checkpointer
	deletions  deletions
	waits      *purgatory.Purgatory // of Leaderships; without deadlines
	count      int                  // partitions here; Apply's
	standard   *topicSettings       // of topics that set nothing, with these brokers and their configs; nil until wanted; Apply's

	subscriptions subscriptions
	proposals     proposals
	following     following
	drops         drops
	throttles     throttles
	places        places
	moves         moves
	mendings      mendings
	topics        hostedTopics
	tiered        tieredLeaders
	mirrorChanges broadcast

	// applying is held by Apply, and by Step while it opens renamed replicas.
	applying   chan struct{}
	renames    renames
	hasRenames atomic.Bool

	doubles possibleDoubles

	wake   chan struct{} // one token: Step has something new
	agenda agenda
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
	m := &Manager{controller: o.Controller, leaders: o.Leaders, confirmed: o.Confirmed, lag: o.Settings().Millis("replica.lag.time.max.ms"), store: o.Store, broker: o.Broker, process: o.Incarnation, name: strconv.Itoa(int(o.Broker)), settings: o.Settings, logger: o.Logger, metrics: o.Metrics, waits: purgatory.New()}
	m.rackAware = o.Settings().String("replica.selector.class") == rackAware
	m.tiered.attach, m.tiered.resolver, m.tiered.readFollowed = o.Tier, o.Resolver, o.ReadTiered
	m.custodian, m.mayExpire = o.Custodian, o.MayExpire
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
	m.proposals.wake = m.wake
	m.places, m.moves.wake = places{wake: m.wake}, make(chan struct{}, 1)
	m.mendings = mendings{manager: m, all: map[protocol.TopicIDPartition]*mending{}}
	m.following = following{manager: m, links: map[protocol.BrokerID]*link{}}
	return m
}

// Run follows the leaders of other brokers, has in-sync sets changed, deletes what is to be deleted, and writes the checkpoints of high watermarks: some seconds after one has moved, and at the end. With
// nothing to do it has no timer. It ends before the store is closed.
func (m *Manager) Run(ctx context.Context) error {
	var followers sync.WaitGroup
	followers.Go(func() { m.following.run(ctx) })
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

// Newest is the state by which partitions lead or do not; nil before the first one. The controller shows it a moment later.
func (m *Manager) Newest() *image.Image { return m.newest.Load() }

// Leader is the partition if this broker leads it. It takes no lock, allocates nothing, and loads the log at the first use.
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
