package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/group"
	"ottla/internal/feature"
	"ottla/internal/mirror"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
	"ottla/replica"
)

// openGroups opens the group coordinator, which follows the leaderships of __consumer_offsets. It
// must run before the metadata does.
func (n *Node) openGroups() {
	configs, topics := n.configs, groupTopics{n.host}
	connection := n.self.BrokerConnection()
	connection.MaxReply = maxLagResponse
	pool := n.host.OpenPoolWith("lag", connection)
	cluster := newGroupMetadata(n.host)
	n.mirrors.Groups = mirror.NewGroups(n.host)
	groups := group.New(group.Options{
		Settings: group.SettingsOf(configs.values()), Topics: topics, Logger: n.Logger, Metrics: n.metrics.groups,
		RunFlush: n.store.RunFlush, Enlist: transactions{n.transactions}.verifyOffsets,
		Leaders:      lagLeaders{topics, pool},
		MaxLagSeries: func() int { return int(configs.values().Int("ottla.metrics.lag.max.series")) },
		Cluster:      cluster.snapshot,
		ShareState:   n.shareState.client,
		OutOfContact: n.metrics.controller.OutOfContact,
		Mirrors:      n.mirrors.Groups,
		MaxWrite:     maxWrite(n.host, group.Topic),
	})
	n.mirrors.Groups.Store = groups.Positions()
	codec := configs.values().Int("offsets.topic.compression.codec")
	shards := &feature.ShardFollower{
		Host: n.host, Topic: group.Topic, Resign: groups.Resign,
		Lead: func(shard int32, _ protocol.LeaderEpoch, l *replica.LeaderLog) {
			// A new epoch of the same leadership changes nothing.
			groups.Lead(shard, l.FirstEpoch(), compressedWith(codec, l))
		},
	}
	n.metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		levelChanged := cluster.snapshot().Feature(protocol.MetadataFeature) != img.MetadataLevel()
		for _, c := range d.Topics {
			if c.Old == nil && c.New.Trashed == nil && !c.New.FromMirror && img.RestoreOrigin(c.New.ID) == nil {
				groups.TopicCreated(c.New.ID, time.Now())
			}
		}
		cluster.apply(img, d)
		shards.Apply(img, d)
		for _, c := range d.Live().Topics {
			if c.New == nil && c.Old.FromMirror && d.Mirrors {
				groups.CopyDeleted(c.Old.ID)
			}
		}
		for _, c := range d.Topics {
			if c.New == nil && c.Old.Name != group.Topic {
				groups.TopicDeleted(c.Old.Name, c.Old.ID)
			}
		}
		var renamed []protocol.TopicID
		for _, c := range d.Topics {
			if c.Renamed() {
				renamed = append(renamed, c.ID())
			}
		}
		if len(renamed) > 0 {
			groups.TheseTopicsRenamed(renamed)
		}
		created := slices.ContainsFunc(d.Topics, func(c image.TopicChange) bool { return c.Old == nil })
		grown := slices.ContainsFunc(d.Topics, func(c image.TopicChange) bool {
			return c.Old != nil && c.New != nil && len(c.New.Partitions) > len(c.Old.Partitions)
		})
		if created || grown || levelChanged {
			groups.PartitionsAdded(grown || levelChanged)
		}
	})
	n.groups = groups
	n.host.OnStop(groups.Close)
	n.metrics.registry.MustRegister(group.LagCollector{Coordinator: groups})
	groups.RegisterMemoryMetrics(n.metrics.registry)
	if n.http != nil {
		n.http.mux.Handle("GET /groups", handlers.ExplainGroups(authorizedExplainer{explainer{groups}}))
	}
}

// groupTopics implements group.Topics.
type groupTopics struct{ host *feature.Host }

func (g groupTopics) ID(name string) (protocol.TopicID, bool) {
	if t := g.host.Image().Live().Topic(name); t != nil {
		return t.ID, true
	}
	return protocol.TopicID{}, false
}

func (g groupTopics) Name(id protocol.TopicID) (string, bool) {
	if t := g.host.Image().Live().TopicByID(id); t != nil {
		return t.Name, true
	}
	return "", false
}

func (g groupTopics) GroupPartitions() int32 { return partitionCount(g.host.Image(), group.Topic) }

// leader is the partition if this broker leads it.
func (g groupTopics) leader(tp protocol.TopicPartition) (*replica.Partition, error) {
	t := g.host.Image().Topic(tp.Topic)
	if t == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	return g.host.Replicas.Leader(t.ID, tp.Partition)
}

func (g groupTopics) Bounds(tp protocol.TopicPartition) (start, end protocol.Offset, known bool) {
	p, err := g.leader(tp)
	if err != nil {
		return 0, 0, false
	}
	o := p.Offsets()
	return o.LogStart, o.HighWatermark, o.HighWatermark >= o.EpochStart // as for ListOffsets (KIP-207)
}

func (g groupTopics) ReadBatch(
	tp protocol.TopicPartition, at protocol.Offset, isolation int8, buf []byte,
) (group.Batches, error) {
	p, err := g.leader(tp)
	if err != nil {
		return group.Batches{}, err
	}
	var found log.ReadResult
	err = p.Read(log.ReadOptions{
		From: at, AtLeastOne: true, CurrentEpoch: protocol.NoLeaderEpoch, LastFetchedEpoch: protocol.NoLeaderEpoch,
		Isolation: isolation, Checked: true,
	}, &found)
	if err != nil || found.Range.Source == nil {
		return group.Batches{}, err
	}
	batches, err := found.AppendBatches(buf[:0])
	return group.Batches{Bytes: batches, Aborted: found.Aborted, Arrival: found.Arrival}, err
}

// lagLeaders lets the group coordinator reach partition leaders. It has connections of its own, so
// that a scrape never delays the requests of transactions.
type lagLeaders struct {
	groupTopics
	*client.Pool
}

// maxLagResponse leaves room for one batch as large as a request may be by default.
const maxLagResponse = 128 << 20

func (l lagLeaders) Leader(tp protocol.TopicPartition) (group.Leader, bool) {
	img := l.host.Image()
	t := img.Topic(tp.Topic)
	if t == nil || tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
		return group.Leader{}, false
	}
	p := &t.Partitions[tp.Partition]
	leader := group.Leader{Broker: p.Leader, Epoch: p.LeaderEpoch, Local: p.Leader == l.host.ID}
	if config.Tiered(img.Config(config.Topic, t.Name)) {
		values := l.host.ConfigIn(img, config.Topic, t.Name)
		leader.Tiered, leader.Compacted = true, slices.Contains(values.List("cleanup.policy"), "compact")
		if led, err := l.host.Replicas.Leader(t.ID, tp.Partition); err == nil {
			leader.LocalStart = led.Offsets().LocalStart
		}
	}
	return leader, true
}

// explainer converts a group's state for GET /groups and for DescribeGroups.
type explainer struct{ groups *group.Coordinator }

func (e explainer) Explain(ctx context.Context, name string) (handlers.GroupExplanation, error) {
	v, err := e.groups.Explain(ctx, name)
	if err != nil {
		return handlers.GroupExplanation{}, err
	}
	out := handlers.GroupExplanation{
		Group: v.Group, Type: v.Type, State: v.State, Since: v.Since, Generation: v.Epoch, Leader: v.Leader,
		AssignmentEpoch: v.AssignmentEpoch, Assignor: v.Assignor, Members: []handlers.ExplainedMember{},
		Incarnation: v.Incarnation,
	}
	for _, m := range v.Members {
		shown := handlers.ExplainedMember{
			ID: m.ID, ClientID: m.Client.ID, Host: m.Client.Host, Joined: m.Joined, Awaited: m.Awaited, Epoch: m.Epoch,
		}
		if m.Instance != "" {
			shown.InstanceID = &m.Instance
		}
		if len(m.Revoking) > 0 || len(m.Awaiting) > 0 {
			shown.Pending = &handlers.PendingAssignment{
				Revoking: m.Revoking, Since: m.RevokingSince, Deadline: m.RevokeDeadline, Awaiting: m.Awaiting,
			}
		}
		out.Members = append(out.Members, shown)
	}
	if !v.Refusal.At.IsZero() {
		out.Refusal = &handlers.ExplainedRefusal{At: v.Refusal.At, Cause: v.Refusal.Cause}
	}
	for _, producer := range slices.Sorted(maps.Keys(v.PendingOffsets)) {
		pending := handlers.PendingOffsets{Producer: int64(producer)}
		for _, tp := range v.PendingOffsets[producer] {
			pending.Partitions = append(pending.Partitions, tp.String())
		}
		out.PendingOffsets = append(out.PendingOffsets, pending)
	}
	if r := v.Rebalance; !r.Began.IsZero() {
		out.Rebalance = &handlers.ExplainedRebalance{
			Reason: r.Reason, Began: r.Began, Ended: r.Ended, Deadline: r.Deadline,
		}
	}
	return out, nil
}
