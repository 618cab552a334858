package clusteradmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/placement"
	"ottla/internal/admin"
	"ottla/protocol"
)

// Kinds of Move.
const (
	moveReplica         = "replica"
	movePreferredLeader = "preferred leader"
)

// Move is one step of a balancing plan.
type Move struct {
	Partition protocol.TopicPartition
	Kind      string
	From, To  int32
	Reason    string
}

// PlanBalance returns the moves that Balance would make, and changes nothing.
func PlanBalance(ctx context.Context, cl *kgo.Client, includePinned bool) ([]Move, error) {
	l, err := readLayout(ctx, cl)
	if err != nil {
		return nil, err
	}
	l.readLogDirs(ctx, cl)
	if includePinned {
		l.pinned = nil
	}
	replicas, leaders := l.plan(false, unlimitedMoves)
	var moves []Move
	for _, m := range replicas {
		p := &l.partitions[m.Partition]
		reason := fmt.Sprintf("node %d has %.0f%% of an equal share, node %d has %.0f%%",
			m.From, 100*m.FromShare, m.To, 100*m.ToShare)
		if b := l.broker(int32(m.From)); b != nil && b.decommissioning {
			reason = fmt.Sprintf("node %d is being decommissioned", m.From)
		} else if p.size+p.rate > 0 {
			reason += fmt.Sprintf("; the partition holds %s and receives %s/s", admin.RoundedSize(p.size), admin.RoundedSize(p.rate))
		}
		moves = append(moves, Move{p.TopicPartition, moveReplica, int32(m.From), int32(m.To), reason})
	}
	for _, m := range leaders {
		reason := fmt.Sprintf("node %d is the preferred leader of more partitions than node %d", m.From, m.To)
		if b := l.broker(int32(m.From)); b == nil || !b.eligible() {
			reason = fmt.Sprintf("node %d is drained or down", m.From)
		}
		tp := l.partitions[m.Partition].TopicPartition
		moves = append(moves, Move{tp, movePreferredLeader, int32(m.From), int32(m.To), reason})
	}
	return moves, nil
}

// plan returns at most limit replica moves, and the preferred leader changes that follow them.
// Once balancing has begun, the planner goes on to a smaller imbalance than it would start for.
func (l *layout) plan(begun bool, limit int) ([]placement.Move, []placement.Lead) {
	holders, held := l.plannerInput()
	moves := placement.Balance(holders, held, begun, limit)
	for _, m := range moves {
		held[m.Partition].Replicas = m.Of(held[m.Partition].Replicas)
	}
	return moves, placement.Leaders(holders, held, limit)
}

// plannerInput presents the layout as the controller does, so that both get the same plan and
// neither undoes the other's moves.
func (l *layout) plannerInput() (holders []placement.Holder, held []placement.Held) {
	for _, b := range l.brokers {
		holders = append(holders, placement.Holder{
			Broker:  placement.Broker{ID: protocol.BrokerID(b.id), Rack: b.rack, Fenced: !b.eligible()},
			Leaving: b.decommissioning, Idle: b.drained || b.decommissioning, Free: -1,
		})
	}
	for i := range l.partitions {
		p := &l.partitions[i]
		h := placement.Held{Size: p.size, Rate: p.rate, Arrived: p.arrived, Fixed: p.reassigning() || p.leader < 0}
		h.Fixed = h.Fixed || l.pinned[p.Topic] // the controller moves those off a decommissioned broker
		for _, id := range p.replicas {
			if !slices.Contains(p.removing, id) || len(p.removing) == len(p.replicas) {
				h.Replicas = append(h.Replicas, protocol.BrokerID(id))
			}
			h.Fixed = h.Fixed || !slices.Contains(p.isr, id) && l.isLive(id)
		}
		held = append(held, h)
	}
	return holders, held
}

// Balanced counts what Balance has changed.
type Balanced struct {
	Replicas, PreferredLeaders int
	Pinned                     []string // the pinned topics that keep the load uneven, sorted
}

// Obstacle says that pinned topics keep the load uneven. It names the first few, of which there must be one.
func (b Balanced) Obstacle() string {
	const most = 5
	names := strings.Join(b.Pinned[:min(len(b.Pinned), most)], ", ")
	if len(b.Pinned) > most {
		names += fmt.Sprintf(" and %d more", len(b.Pinned)-most)
	}
	return "the load stays uneven, because topics that were created with an explicit assignment are pinned: " + names
}

// pinnedObstacles returns the pinned topics that a plan without pins would move.
func (l *layout) pinnedObstacles() (topics []string) {
	free := *l
	free.pinned = nil
	replicas, leaders := free.plan(false, unlimitedMoves)
	for _, m := range replicas {
		topics = append(topics, l.partitions[m.Partition].Topic)
	}
	for _, m := range leaders {
		topics = append(topics, l.partitions[m.Partition].Topic)
	}
	topics = slices.DeleteFunc(topics, func(name string) bool { return !l.pinned[name] })
	slices.Sort(topics)
	return slices.Compact(topics)
}

const (
	// balanceBatch is how many partitions are reassigned at a time.
	balanceBatch = 10
	// unlimitedMoves is the limit of a plan that is not carried out.
	unlimitedMoves = 1 << 20
	// balancePauseConfig holds the time until which the controller does not balance by itself.
	balancePauseConfig = "ottla.balance.not.before.ms"
)

// Balance reassigns replicas, then preferred leaders, one batch after the other until the load is
// even. It then ends any pause of automatic balancing. It calls moving before each batch of replicas.
// Topics that were created with an explicit assignment move only with includePinned.
func Balance(ctx context.Context, cl *kgo.Client, includePinned bool, moving func(replicas int)) (Balanced, error) {
	var done Balanced
	previous := &layout{}
	for {
		l, err := readLayout(ctx, cl)
		if err != nil {
			return done, err
		}
		l.readLogDirs(ctx, cl)
		if includePinned {
			l.pinned = nil
		}
		l.continueFrom(previous)
		previous = l
		replicas, leaders := l.plan(done.Replicas > 0, balanceBatch)
		targets := map[protocol.TopicPartition][]int32{}
		retarget := func(partition int, change func([]protocol.BrokerID) []protocol.BrokerID) {
			p := &l.partitions[partition]
			targets[p.TopicPartition] = convertIDs[int32](change(convertIDs[protocol.BrokerID](p.replicas)))
		}
		switch {
		case len(replicas) > 0:
			for _, m := range replicas {
				retarget(m.Partition, m.Of)
				l.partitions[m.Partition].arrived = append(l.partitions[m.Partition].arrived, m.To)
			}
			done.Replicas += len(replicas)
			moving(len(replicas))
		case len(leaders) > 0:
			for _, m := range leaders {
				retarget(m.Partition, m.Of)
			}
			done.PreferredLeaders += len(leaders)
		default:
			done.Pinned = l.pinnedObstacles()
			return done, alterClusterConfig(ctx, cl, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: balancePauseConfig})
		}
		if err := l.reassign(ctx, cl, targets); err != nil {
			return done, err
		}
	}
}

// continueFrom keeps the loads and the moved replicas of the previous batch. A move can change a
// partition's leader, and the new leader takes a minute to measure the write rate.
func (l *layout) continueFrom(previous *layout) {
	for i := range l.partitions {
		p := &l.partitions[i]
		if was := previous.partition(p.TopicPartition); was != nil {
			p.size, p.rate, p.arrived = was.size, was.rate, was.arrived
		}
	}
}

// reassign starts reassignments and waits until each partition has its target replicas, or has
// been given other ones by another client.
func (l *layout) reassign(ctx context.Context, cl *kgo.Client, targets map[protocol.TopicPartition][]int32) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.UnknownTags.Set(protocol.BalancingTag, nil)
	topics := map[string][]kmsg.AlterPartitionAssignmentsRequestTopicPartition{}
	for tp, replicas := range targets {
		topics[tp.Topic] = append(topics[tp.Topic],
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: tp.Partition, Replicas: replicas})
	}
	for name, partitions := range topics {
		req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: name, Partitions: partitions})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = firstRefusal(resp)
	}
	if err != nil {
		return fmt.Errorf("reassign partitions: %w", err)
	}
	pending := func(p partitionState) bool {
		target, ours := targets[p.TopicPartition]
		if !ours {
			return false
		}
		unchanged := slices.Equal(p.replicas, l.partition(p.TopicPartition).replicas)
		return p.reassigning() || unchanged && !slices.Equal(p.replicas, target)
	}
	now, err := readLayout(ctx, cl)
	for err == nil && slices.ContainsFunc(now.partitions, pending) {
		now, err = nextLayout(ctx, cl)
	}
	return err
}

func firstRefusal(resp *kmsg.AlterPartitionAssignmentsResponse) error {
	err := admin.ErrorWithMessage(resp.ErrorCode, resp.ErrorMessage)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, admin.ErrorWithMessage(p.ErrorCode, p.ErrorMessage))
		}
	}
	return err
}

func convertIDs[To, From ~int32](ids []From) []To {
	converted := make([]To, len(ids))
	for i, id := range ids {
		converted[i] = To(id)
	}
	return converted
}
