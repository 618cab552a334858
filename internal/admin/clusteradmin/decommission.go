package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// DecommissionStep names a point that Decommission has reached.
type DecommissionStep int

// The steps, in order. Those that do not apply to a node are left out.
const (
	MovingReplicas   DecommissionStep = iota // repeated while the node holds replicas
	ReplicasMoved                            // the node holds none
	AwaitingOther                            // another decommissioned node has to stop first
	VoteRemoved                              // the node has left the voters
	AwaitingShutdown                         // the operator can stop the node safely
	Unregistered                             // the cluster has dropped the node's registration
)

// DecommissionProgress is what Decommission reports.
type DecommissionProgress struct {
	Step     DecommissionStep
	Replicas int   // with MovingReplicas: how many are left
	Other    int32 // with AwaitingOther: which node
}

// Decommission moves all replicas off a broker, takes away its vote, waits until the operator has
// stopped it, and unregisters it. The broker may be dead, or unregistered but still a replica.
// AwaitingShutdown is never reported for a voter, because stopping one could cost the quorum.
func Decommission(ctx context.Context, cl *kgo.Client, id int32, progress func(DecommissionProgress)) error {
	l, err := beginDecommission(ctx, cl, id)
	if err != nil {
		return err
	}
	for replicas, _ := l.countOn(id); replicas > 0; replicas, _ = l.countOn(id) {
		progress(DecommissionProgress{Step: MovingReplicas, Replicas: replicas})
		if l, err = nextDecommissionLayout(ctx, cl, id); err != nil {
			return err
		}
	}
	if err := awaitRelease(ctx, cl, l, id); err != nil {
		return err
	}
	progress(DecommissionProgress{Step: ReplicasMoved})
	if l.broker(id) != nil {
		if err := retireBroker(ctx, cl, id, progress); err != nil {
			return err
		}
	}
	return EndDrain(ctx, cl, id) // a later node with this id must not inherit the marks
}

// beginDecommission refuses a decommission that could not finish, and marks the broker otherwise.
func beginDecommission(ctx context.Context, cl *kgo.Client, id int32) (*layout, error) {
	l, err := readLayout(ctx, cl)
	if err != nil {
		return nil, err
	}
	if replicas, _ := l.countOn(id); l.broker(id) == nil && replicas == 0 {
		return nil, errNotRegistered(id)
	}
	if err := checkReassignmentLevel(ctx, cl); err != nil {
		return nil, err
	}
	if err := l.checkEnoughBrokers(id, func() (*layout, error) { return nextLayout(ctx, cl) }); err != nil {
		return nil, err
	}
	return l, editNodeList(ctx, cl, decommissionedConfig, kadm.AppendConfig, id)
}

// nextDecommissionLayout is nextLayout, but fails if another client has ended the decommission. The
// mark must be missing for several polls, because a broker may answer from older metadata.
func nextDecommissionLayout(ctx context.Context, cl *kgo.Client, id int32) (*layout, error) {
	for range 20 {
		l, err := nextLayout(ctx, cl)
		if err != nil || l.broker(id) == nil || l.broker(id).decommissioning {
			return l, err
		}
	}
	return nil, fmt.Errorf("the decommission of node %d was cancelled: the node is back in service", id)
}

// checkReassignmentLevel fails while the metadata format has no reassignment records.
func checkReassignmentLevel(ctx context.Context, cl *kgo.Client) error {
	const feature, needed = "ottla.metadata", 4
	features, err := admin.DescribeFeatures(ctx, cl)
	if err != nil {
		return err
	}
	for _, f := range features {
		if f.Name == feature && f.Level < needed {
			return fmt.Errorf("cannot reassign replicas: the feature %s is at level %d and needs level %d; "+
				"upgrade every node first", feature, f.Level, needed)
		}
	}
	return nil
}

// checkEnoughBrokers fails if a partition on the broker has more replicas than there would be
// brokers left. A reassignment that ends while the layout is read makes its partition seem to have
// one replica too many, so only partitions that also fail in a second layout count.
func (l *layout) checkEnoughBrokers(id int32, reread func() (*layout, error)) error {
	_, first := l.unplaceableWithout(id)
	if len(first) == 0 {
		return nil
	}
	l, err := reread()
	if err != nil {
		return err
	}
	remaining, again := l.unplaceableWithout(id)
	partitions := 0
	var topics []string
	for _, p := range again {
		if _, both := slices.BinarySearchFunc(first, p, admin.ComparePartitions); both {
			partitions++
			topics = append(topics, p.Topic)
		}
	}
	switch {
	case partitions == 0:
		return nil
	case remaining == 0:
		return fmt.Errorf("cannot decommission node %d: no other broker can take its replicas; "+
			"add a node first, or bring back one that is drained or down", id)
	}
	return fmt.Errorf("cannot decommission node %d: that leaves %s, too few for the replication factor of %s; "+
		"add a node first, or run `ottla topic alter TOPIC --replication-factor %d` for each of these topics: %s",
		id, admin.Quantity(remaining, "broker"), admin.Quantity(partitions, "partition"), remaining,
		admin.Abbreviate(slices.Compact(topics)))
}

// unplaceableWithout counts the eligible brokers other than id, and returns the partitions on id
// that have more replicas than that, sorted.
func (l *layout) unplaceableWithout(id int32) (remaining int, partitions []protocol.TopicPartition) {
	for _, b := range l.brokers {
		if b.id != id && b.eligible() {
			remaining++
		}
	}
	for i := range l.partitions {
		if p := &l.partitions[i]; slices.Contains(p.replicas, id) && len(p.replicas)-len(p.removing) > remaining {
			partitions = append(partitions, p.TopicPartition)
		}
	}
	return remaining, partitions
}

// retireBroker takes an empty broker out of the quorum, waits for it to stop and unregisters it.
func retireBroker(ctx context.Context, cl *kgo.Client, id int32, progress func(DecommissionProgress)) error {
	if err := releaseVote(ctx, cl, id, progress); err != nil {
		return err
	}
	l, err := readLayout(ctx, cl)
	if err == nil && l.isLive(id) {
		progress(DecommissionProgress{Step: AwaitingShutdown})
	}
	for err == nil && l.isLive(id) {
		l, err = nextDecommissionLayout(ctx, cl, id)
	}
	if err != nil {
		return err
	}
	// The controller may have made the node a voter again before it stopped.
	for deadline := time.Now().Add(voterChangeTimeout); ; {
		if err = Unregister(ctx, cl, id); !errors.Is(err, kerr.InvalidRequest) || time.Now().After(deadline) {
			break
		}
		if err := releaseVote(ctx, cl, id, progress); err != nil {
			return err
		}
		if !retry.Sleep(ctx, admin.PollInterval) {
			return ctx.Err()
		}
	}
	if err != nil {
		return fmt.Errorf("node %d is empty and stopped, but still registered; run the command again: %w", id, err)
	}
	progress(DecommissionProgress{Step: Unregistered})
	return nil
}

// releaseVote returns once the node is not a voter. For a non-voter it changes and reports nothing.
func releaseVote(ctx context.Context, cl *kgo.Client, id int32, progress func(DecommissionProgress)) error {
	var refusal error
	deadline := time.Now().Add(voterChangeTimeout)
	for attempt := 0; ; attempt++ {
		q, err := describeQuorum(ctx, cl)
		switch {
		case err != nil:
			return err
		case q.voter(id) == nil && attempt == 0:
			return nil
		case q.voter(id) == nil:
			progress(DecommissionProgress{Step: VoteRemoved})
			return nil
		case errors.Is(refusal, kerr.InvalidRequest) && (len(q.nonVoters()) == 0 || time.Now().After(deadline)):
			return errNoSuccessor(id, len(q.Voters))
		case refusal != nil && time.Now().After(deadline):
			return fmt.Errorf("node %d is empty but still a voter; keep it running and run the command again: %w",
				id, refusal)
		}
		if err := awaitOtherDecommissions(ctx, cl, q, progress); err != nil {
			return err
		}
		if refusal = RemoveVoter(ctx, cl, id); refusal != nil {
			if !retry.Sleep(ctx, admin.PollInterval) {
				return ctx.Err()
			}
		}
	}
}

// awaitOtherDecommissions waits while a non-voter that is being decommissioned still runs. The
// controller could hand the vote to that node, which its operator has been told to stop.
func awaitOtherDecommissions(ctx context.Context, cl *kgo.Client, q *Quorum,
	progress func(DecommissionProgress)) error {
	l, err := readLayout(ctx, cl)
	for _, r := range q.nonVoters() {
		leaving := func() bool { return err == nil && l.isLive(r.ID) && l.broker(r.ID).decommissioning }
		if leaving() {
			progress(DecommissionProgress{Step: AwaitingOther, Other: r.ID})
		}
		for leaving() {
			l, err = nextLayout(ctx, cl)
		}
	}
	return err
}

func errNoSuccessor(id int32, voters int) error {
	remedy := "add a node with the controller role"
	if voters >= 3 {
		remedy += fmt.Sprintf(", or shrink the quorum with `ottla config set cluster ottla.quorum.voters=%d`", voters-2)
	}
	return fmt.Errorf("node %d is empty but still a voter of the metadata quorum, and no other controller can take "+
		"its vote; keep it running if it is up, %s, then run the command again", id, remedy)
}
