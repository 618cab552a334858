package group

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/consumer"
	"ottla/group/internal/budget"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/meta/mirror/position"
	"ottla/log"
	"ottla/log/timeline"
	"ottla/protocol"
)

// Topic is the internal topic that groups live in.
const Topic = "__consumer_offsets"

// Options of a Coordinator. Settings, Topics and Logger are needed.
type Options struct {
	Settings Settings
	Topics   Topics
	Logger   *slog.Logger
	Metrics  *runtime.Metrics // nil: shown nowhere
	RunFlush func()           // see runtime.Options
	NewID    func() string    // makes the part of a member's id that tells it from all others; nil: a random UUID
	// Enlist asks the coordinator of a transaction whether a partition of __consumer_offsets belongs to it, or adds it. done is called once, from any goroutine.
	Enlist func(e Enlistment, done func(error))
	// Leaders reaches the partitions that other brokers lead. nil: their lag is unknown, and so is every age.
	Leaders Leaders
	// MaxLagSeries returns the most series of each lag metric; every scrape calls it. nil: 5,000.
	MaxLagSeries func() int
	// Cluster returns the latest metadata; every heartbeat calls it. nil: only classic groups can form.
	Cluster func() kind.Cluster
	// ShareState stores the progress of share groups. nil: their members are assigned nothing.
	ShareState ShareState
	// OutOfContact returns how long the node has been without the metadata quorum, or 0. It may be nil.
	OutOfContact func() time.Duration
	// Mirrors copy the groups of other clusters. It may be nil.
	Mirrors position.Mirrors
	// MaxWrite returns the most bytes of records that one request may write. nil: runtime.DefaultMaxBatch.
	MaxWrite func() int

	newTopics *newTopics
}

func (o Options) withDefaults() Options {
	if o.NewID == nil {
		o.NewID = uuid
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.MaxWrite == nil {
		o.MaxWrite = func() int { return runtime.DefaultMaxBatch }
	}
	if o.newTopics == nil {
		o.newTopics = &newTopics{created: map[protocol.TopicID]time.Time{}}
	}
	if o.Cluster == nil {
		o.Cluster = func() kind.Cluster { return noCluster{} }
	}
	return o
}

// Coordinator answers for the groups of the partitions of __consumer_offsets that this broker leads. Its methods are safe for concurrent use and never wait, but for Close,
// Describe, View and Lags.
type Coordinator struct {
	Options
	runtime *runtime.Runtime[*Shard]
	shards  shards // the runtime; in tests a bench where time and commits are set by hand
	// enlisting is the producers about whom coordinators of transactions are being asked.
	enlisting lines

	consumerSettings      consumer.Settings
	regexJobs, expiryJobs *backgroundJobs
	startJobs             *backgroundJobs // see answerWithStarts
	refusals              refusals
	background            func(job func(context.Context)) // regexJobs.add; tests run the jobs by hand
	shareTasks            *shareTasks
	budgets               [pools]*budget.Budget

	lagTimestamps atomic.Pointer[timestamps] // those that the last scrape used; the map is read-only
	tieredAges    tieredAges
	localLookups  atomic.Int32 // goroutines that read timestamps from local disks
}

// shards is what answers come from; see runtime.Runtime.
type shards interface {
	Write(shard int32, decide func(*Shard, time.Time) runtime.Effects, failed func(error))
	WriteLater(shard int32, decide func(*Shard, time.Time) runtime.Effects, failed func(error))
	Touch(shard int32, touch func(*Shard, time.Time), failed func(error))
	Read(shard int32, read func(*Shard, protocol.Offset, time.Time), failed func(error))
	ReadAll(read func(int32, *Shard, protocol.Offset, time.Time), done func(error))
	StartVerification(shard int32, of protocol.ProducerID, epoch protocol.ProducerEpoch) (log.Guard, error)
	EndTransaction(shard int32, e log.TransactionEnd, done func(error))
}

// New starts a coordinator that leads nothing; Close ends its goroutines.
func New(o Options) *Coordinator {
	o = o.withDefaults()
	c := &Coordinator{Options: o, consumerSettings: consumer.SettingsOf(o.Cluster().Config(""))}
	c.regexJobs, c.expiryJobs, c.startJobs = newBackgroundJobs(), newBackgroundJobs(), newBackgroundJobs()
	c.background, c.shareTasks = c.regexJobs.add, newShareTasks()
	c.budgets = newBudgets(o)
	c.runtime = runtime.New(runtime.Options[*Shard]{
		Topic: Topic,
		NewMachine: func(shard int32, t *timeline.Timeline) *Shard {
			of := o
			of.Logger = o.Logger.With(slog.Int("partition", int(shard)))
			s := newShard(of, t)
			for p, b := range c.budgets {
				s.ledger.accounts[p] = b.Open()
			}
			s.shares.HasWork = func(group string) { c.syncShareState(group) }
			s.shareUpkeep.expire = func(groups []string) {
				c.expiryJobs.add(func(ctx context.Context) { c.expireShareGroups(ctx, s, groups) })
			}
			s.counts.findEmpty = c.emptyFinder(shard, c.expiryJobs.add)
			if o.Leaders != nil {
				s.remote.ask = func(partitions []protocol.TopicPartition) {
					c.expiryJobs.add(func(ctx context.Context) { c.findDrained(ctx, shard, partitions) })
				}
			}
			return s
		},
		Logger:    o.Logger,
		Metrics:   o.Metrics,
		Linger:    o.Settings.Linger,
		RunFlush:  o.RunFlush,
		MaxWrite:  o.MaxWrite,
		Oversized: c.refuseRecords,
	})
	c.shards = c.runtime
	return c
}

// Lead says that this broker leads a partition of __consumer_offsets; see runtime.Runtime.
func (c *Coordinator) Lead(shard int32, epoch protocol.LeaderEpoch, log runtime.PartitionLog) {
	c.runtime.Lead(shard, epoch, log)
}

// Resign says that it does not; see runtime.Runtime.
func (c *Coordinator) Resign(shard int32, epoch protocol.LeaderEpoch) { c.runtime.Resign(shard, epoch) }

// Lingers tells whether commits linger at present because there are many; see runtime.Runtime.
func (c *Coordinator) Lingers() bool { return c.runtime.Lingers() }

// Hasten ends that; see runtime.Runtime.
func (c *Coordinator) Hasten() { c.runtime.Hasten() }

// Close answers whoever waits with NOT_COORDINATOR.
func (c *Coordinator) Close(ctx context.Context) error {
	c.regexJobs.close()
	defer c.startJobs.close()
	defer c.expiryJobs.close() // after the share tasks, because a job may wait for one of their decisions
	defer c.shareTasks.close()
	return c.runtime.Close(ctx)
}

// Submit answers a request of groups; see handlers.Groups.
func (c *Coordinator) Submit(client protocol.Client, req kmsg.Request, done func(kmsg.Response)) {
	switch req := req.(type) {
	case *kmsg.OffsetCommitRequest:
		c.commit(req, done)
	case *kmsg.TxnOffsetCommitRequest:
		c.commitInTransaction(req, done)
	case *kmsg.OffsetFetchRequest:
		c.fetch(client, req, done)
	case *kmsg.JoinGroupRequest:
		c.join(client, req, done)
	case *kmsg.HeartbeatRequest:
		c.heartbeat(req, done)
	case *kmsg.StreamsGroupHeartbeatRequest:
		c.streamsHeartbeat(client, req, done)
	case *kmsg.StreamsGroupDescribeRequest:
		c.describeStreams(req, done)
	case *kmsg.LeaveGroupRequest:
		c.leave(req, done)
	case *kmsg.SyncGroupRequest:
		c.sync(req, done)
	case *kmsg.DescribeGroupsRequest:
		c.describe(req, done)
	case *kmsg.ListGroupsRequest:
		c.list(req, done)
	case *kmsg.DeleteGroupsRequest:
		c.deleteGroups(req, done)
	case *kmsg.OffsetDeleteRequest:
		c.deleteOffsets(req, done)
	case *kmsg.ConsumerGroupDescribeRequest:
		c.describeConsumerGroups(req, done)
	case *kmsg.ShareGroupHeartbeatRequest:
		c.shareHeartbeatRefreshed(client, req, done)
	case *kmsg.ShareGroupDescribeRequest:
		c.describeShareGroups(req, done)
	case *kmsg.DescribeShareGroupOffsetsRequest:
		c.describeShareOffsets(req, done)
	case *kmsg.AlterShareGroupOffsetsRequest:
		c.alterShareOffsets(req, done)
	case *kmsg.DeleteShareGroupOffsetsRequest:
		c.deleteShareOffsets(req, done)
	default:
		panic(fmt.Sprintf("group: key %d is not one of groups", req.Key()))
	}
}

// on has then called with the shard of a group; failed instead if there is none.
func (c *Coordinator) on(group string, failed func(error), then func(shard int32)) {
	n := c.Topics.GroupPartitions()
	switch {
	case len(group) > math.MaxInt16: // the records' keys have no room for it
		failed(kerr.InvalidGroupID)
	case n == 0: // until somebody looks for a coordinator, which makes the topic
		failed(kerr.NotCoordinator)
	default:
		then(protocol.Shard(group, int(n)))
	}
}

// write takes a decision on the shard of a group.
func (c *Coordinator) write(group string, decide func(*Shard, time.Time) runtime.Effects, failed func(error)) {
	c.on(group, failed, func(shard int32) { c.shards.Write(shard, decide, failed) })
}

// writeLater takes a decision that may linger.
func (c *Coordinator) writeLater(group string, decide func(*Shard, time.Time) runtime.Effects, failed func(error)) {
	c.on(group, failed, func(shard int32) { c.shards.WriteLater(shard, decide, failed) })
}

// touch changes what is in no log.
func (c *Coordinator) touch(group string, touch func(*Shard, time.Time), failed func(error)) {
	c.on(group, failed, func(shard int32) { c.shards.Touch(shard, touch, failed) })
}

// read looks at the shard of a group.
func (c *Coordinator) read(group string, look func(*Shard, protocol.Offset, time.Time), failed func(error)) {
	c.on(group, failed, func(shard int32) { c.shards.Read(shard, look, failed) })
}

// TopicDeleted forgets what groups of this broker committed for a topic that is gone. A shard handles all topics that
// were deleted since its last turn in one pass over its groups.
func (c *Coordinator) TopicDeleted(name string, id protocol.TopicID) {
	for shard := range c.Topics.GroupPartitions() {
		c.shards.Write(shard, func(s *Shard, _ time.Time) runtime.Effects {
			s.deleted[id] = name
			return runtime.Effects{}
		}, func(err error) {
			if protocol.ErrorCode(err) != kerr.NotCoordinator.Code {
				c.Logger.Warn("cannot delete the committed offsets of a deleted topic: they remain until they expire",
					slog.String("topic", name), slog.Int("shard", int(shard)), slog.Any("error", err))
			}
		})
	}
}

// uuid is a random id as Java writes them.
func uuid() string {
	id := protocol.NewID()
	text := hex.EncodeToString(id[:])
	return text[:8] + "-" + text[8:12] + "-" + text[12:16] + "-" + text[16:20] + "-" + text[20:]
}
