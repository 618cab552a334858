package ottla

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/group"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/replica"
)

// openCoordinators makes the coordinators of groups, which follow the leaderships of __consumer_offsets. It comes before the controller runs, whose image they follow.
func (n *Node) openCoordinators() {
	leaders := newLagLeaders(n)
	n.closing = append(n.closing, leaders.calls.close)
	n.groups = group.New(group.Options{
		Settings: group.SettingsOf(n.values()), Topics: groupTopics{n}, Logger: n.Logger, Metrics: n.metrics.groups,
		Settle: n.store.Settle, Enlist: n.enlistGroup, Leaders: leaders,
		MaxLagSeries: func() int { return int(n.values().Int("ottla.metrics.lag.max.series")) },
	})
	n.metadata.Subscribe(n.followGroups)
	var once sync.Once
	n.endGroups = func(ctx context.Context) (err error) {
		once.Do(func() { err = n.groups.Close(ctx) })
		return err
	}
	n.closing = append(n.closing, n.endGroups)
	n.metrics.showLag(n.groups)
	if n.operators != nil {
		n.operators.mux.Handle("GET /groups", handlers.ExplainGroups(explainer{n.groups}))
	}
}

// followGroups tells the coordinators what they lead, and which topics are gone.
func (n *Node) followGroups(_ *image.Image, d *image.Delta) {
	n.followShards(d, group.Topic, n.groups.Resign, func(shard int32, _ protocol.LeaderEpoch, l *replica.Leadership) {
		n.groups.Lead(shard, l.Since(), l) // another epoch of the same leadership changes nothing
	})
	for _, c := range d.Topics {
		if c.New == nil && c.Old.Name != group.Topic {
			n.groups.TopicDeleted(c.Old.Name, c.Old.ID)
		}
	}
}

// followShards tells coordinators which partitions of the internal topic that they keep their state in this broker leads from now on, and in which epoch, and which it does not.
func (n *Node) followShards(d *image.Delta, name string, resign func(int32, protocol.LeaderEpoch), lead func(int32, protocol.LeaderEpoch, *replica.Leadership)) {
	for _, c := range d.Topics {
		switch {
		case c.New == nil && c.Old.Name == name:
			for i := range c.Old.Partitions {
				resign(int32(i), protocol.NoLeaderEpoch)
			}
		case c.New != nil && c.New.Name == name:
			for i := range c.New.Partitions {
				n.followShard(c.New, int32(i), resign, lead)
			}
		}
	}
}

func (n *Node) followShard(t *image.Topic, shard int32, resign func(int32, protocol.LeaderEpoch), lead func(int32, protocol.LeaderEpoch, *replica.Leadership)) {
	state := &t.Partitions[shard]
	if state.Leader != n.id {
		resign(shard, state.LeaderEpoch)
		return
	}
	l, err := n.replicas.Leadership(t.ID, shard, state.LeaderEpoch)
	if err != nil {
		n.Logger.Error("no log for a coordinator", slog.String("topic", t.Name), slog.Int("shard", int(shard)), slog.Any("error", err))
		return
	}
	lead(shard, state.LeaderEpoch, l)
}

// enlistGroup asks about the partition of __consumer_offsets that a producer commits offsets to.
func (n *Node) enlistGroup(e group.Enlistment, done func(error)) {
	transactions{n}.Enlist(handlers.Enlistment{
		TransactionalID: e.TransactionalID, ProducerID: e.ProducerID, ProducerEpoch: e.ProducerEpoch, Add: e.Add,
		Partitions: []protocol.TopicPartition{{Topic: group.Topic, Partition: e.Shard}},
	}, func(errs []error) { done(errs[0]) })
}

// patience lets requests of groups' members gather while commits do.
type patience struct{ n *Node }

func (p patience) Patient(key int16) bool {
	return key == int16(kmsg.OffsetCommit) || key == int16(kmsg.Heartbeat)
}

func (p patience) Worthwhile() bool {
	return p.n.doors.open.Load() && p.n.groups != nil && p.n.groups.Lingers()
}

func (p patience) Gathered() {
	if p.n.doors.open.Load() && p.n.groups != nil {
		p.n.groups.Hasten()
	}
}

// groupTopics is what the coordinators of groups ask of the rest of the node.
type groupTopics struct{ n *Node }

var _ group.Topics = groupTopics{}

func (g groupTopics) ID(name string) (protocol.TopicID, bool) {
	if t := g.n.metadata.Image().Topic(name); t != nil {
		return t.ID, true
	}
	return protocol.TopicID{}, false
}

func (g groupTopics) Name(id protocol.TopicID) (string, bool) {
	if t := g.n.metadata.Image().TopicByID(id); t != nil {
		return t.Name, true
	}
	return "", false
}

func (g groupTopics) GroupPartitions() int32 {
	if t := g.n.metadata.Image().Topic(group.Topic); t != nil {
		return int32(len(t.Partitions))
	}
	return 0
}

// leader is the partition if this broker leads it.
func (g groupTopics) leader(tp protocol.TopicPartition) (*replica.Partition, error) {
	t := g.n.metadata.Image().Topic(tp.Topic)
	if t == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	return g.n.replicas.Leader(t.ID, tp.Partition)
}

func (g groupTopics) Bounds(tp protocol.TopicPartition) (start, end protocol.Offset, known bool) {
	p, err := g.leader(tp)
	if err != nil {
		return 0, 0, false
	}
	o := p.Offsets()
	return o.LogStart, o.HighWatermark, o.HighWatermark >= o.EpochStart // as for ListOffsets (KIP-207)
}

func (g groupTopics) Timestamp(tp protocol.TopicPartition, at protocol.Offset) (int64, error) {
	raw, err := g.ReadBatch(tp, at, nil)
	if err != nil {
		return protocol.NoTimestamp, err
	}
	return group.FirstTimestamp(raw, at)
}

func (g groupTopics) ReadBatch(tp protocol.TopicPartition, at protocol.Offset, buf []byte) ([]byte, error) {
	p, err := g.leader(tp)
	if err != nil {
		return nil, err
	}
	var found log.ReadResult
	err = p.Read(log.ReadOptions{
		From: at, AtLeastOne: true, CurrentEpoch: protocol.NoLeaderEpoch, LastFetchedEpoch: protocol.NoLeaderEpoch,
	}, &found)
	if err != nil || found.Range.Source == nil {
		return nil, err
	}
	defer found.Range.Source.Release()
	buf = slices.Grow(buf[:0], found.Range.Size)[:found.Range.Size]
	if _, err := found.Range.Source.ReadAt(buf, found.Range.Position); err != nil {
		return nil, err
	}
	return buf, nil
}

// lagLeaders lets the group coordinator reach partition leaders. It has connections of its own, so
// that a scrape never delays the requests of transactions.
type lagLeaders struct {
	groupTopics
	calls *brokerCalls
}

// maxLagResponse leaves room for one batch as large as a request may be by default.
const maxLagResponse = 128 << 20

func newLagLeaders(n *Node) lagLeaders {
	connection := n.peers.connection()
	connection.MaxReply = maxLagResponse
	return lagLeaders{groupTopics{n}, newBrokerCallsFor("lag", connection, n.locateBroker, n.Logger)}
}

func (l lagLeaders) Leader(tp protocol.TopicPartition) (group.Leader, bool) {
	t := l.n.metadata.Image().Topic(tp.Topic)
	if t == nil || tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
		return group.Leader{}, false
	}
	p := &t.Partitions[tp.Partition]
	return group.Leader{Broker: p.Leader, Epoch: p.LeaderEpoch, Local: p.Leader == l.n.id}, true
}

func (l lagLeaders) Call(ctx context.Context, to protocol.BrokerID, req kmsg.Request) (kmsg.Response, error) {
	return l.calls.call(ctx, to, req)
}

// explainer shows operators a group in the handlers' words.
type explainer struct{ groups *group.Coordinator }

func (e explainer) Explain(ctx context.Context, name string) (handlers.GroupExplanation, error) {
	d, err := e.groups.View(ctx, name)
	if err != nil {
		return handlers.GroupExplanation{}, err
	}
	out := handlers.GroupExplanation{Group: d.Group, State: d.State, Since: d.Since, Generation: d.Generation, Leader: d.Leader, Members: []handlers.ExplainedMember{}}
	for _, m := range d.Members {
		shown := handlers.ExplainedMember{ID: m.ID, ClientID: m.Client.ID, Host: m.Client.Host, Joined: m.Joined, Awaited: m.Awaited}
		if m.Instance != "" {
			shown.InstanceID = &m.Instance
		}
		out.Members = append(out.Members, shown)
	}
	if r := d.Rebalance; !r.Began.IsZero() {
		out.Rebalance = &handlers.ExplainedRebalance{Reason: r.Reason, Began: r.Began, Ended: r.Ended, Deadline: d.Until}
	}
	return out, nil
}
