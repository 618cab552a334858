package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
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
	VoteRemoved                              // the node has left the voters
	AwaitingShutdown                         // the operator can stop the node safely
	Unregistered                             // the cluster has dropped the node's registration
)

// DecommissionProgress is what Decommission reports.
type DecommissionProgress struct {
	Node     int32
	Step     DecommissionStep
	Replicas int // with MovingReplicas: how many are left
}

// Decommission moves all replicas off a broker, takes away its vote, waits until the operator has
// stopped it, and unregisters it. The broker may be dead, or unregistered but still a replica.
// AwaitingShutdown is never reported for a voter, because stopping one could cost the quorum.
func Decommission(ctx context.Context, cl *kgo.Client, id int32, progress func(DecommissionProgress)) error {
	return Removal{Nodes: []int32{id}, Progress: progress}.Run(ctx, cl)
}

// Removal is the decommission of one or more brokers, which are checked and marked together.
type Removal struct {
	Nodes []int32
	// NoWaitForStop ends the work at AwaitingShutdown if any node still runs. All nodes then stay
	// marked, and a later Removal unregisters them.
	NoWaitForStop bool
	Progress      func(DecommissionProgress)
}

// Run takes the steps of Decommission, each for all nodes before the next.
func (r Removal) Run(ctx context.Context, cl *kgo.Client) error {
	if err := r.begin(ctx, cl); err != nil {
		return err
	}
	steps := []func(context.Context, *kgo.Client, int32) error{r.awaitEmpty, r.releaseVote, r.announceStop}
	for _, step := range steps {
		for _, id := range r.Nodes {
			if err := step(ctx, cl, id); err != nil {
				return err
			}
		}
	}
	if r.NoWaitForStop {
		l, err := readLayout(ctx, cl)
		if err != nil || slices.ContainsFunc(r.Nodes, l.isLive) {
			return err
		}
	}
	for _, id := range r.Nodes {
		if err := r.retire(ctx, cl, id); err != nil {
			return err
		}
	}
	// A later node with one of these ids must not inherit the marks. They go last and together, so that
	// an interrupted command can be repeated with the same ids.
	return EndDrain(ctx, cl, r.Nodes...)
}

// begin refuses a decommission that could not finish, and marks the brokers otherwise.
func (r Removal) begin(ctx context.Context, cl *kgo.Client) error {
	l, err := readLayout(ctx, cl)
	if err != nil {
		return err
	}
	for _, id := range r.Nodes {
		if replicas, _ := l.countOn(id); l.broker(id) == nil && replicas == 0 && !l.isDecommissioned(id) {
			return errNotRegistered(id)
		}
	}
	if err := checkReassignmentLevel(ctx, cl); err != nil {
		return err
	}
	if err := l.checkEnoughBrokers(r.Nodes, func() (*layout, error) { return nextLayout(ctx, cl) }); err != nil {
		return err
	}
	// The plain command empties one node even if its vote has to stay: that restores a dead node's replicas.
	if len(r.Nodes) > 1 || r.NoWaitForStop {
		if err := r.checkEnoughControllers(ctx, cl, l); err != nil {
			return err
		}
	}
	return editNodeList(ctx, cl, decommissionedConfig, kadm.AppendConfig, r.Nodes...)
}

// isDecommissioned reports whether a node is marked, be it registered or not.
func (l *layout) isDecommissioned(id int32) bool {
	return slices.Contains(strings.Split(l.defaults[decommissionedConfig], ","), strconv.Itoa(int(id)))
}

func (r Removal) awaitEmpty(ctx context.Context, cl *kgo.Client, id int32) error {
	l, err := readLayout(ctx, cl)
	if err != nil {
		return err
	}
	for replicas, _ := l.countOn(id); replicas > 0; replicas, _ = l.countOn(id) {
		r.Progress(DecommissionProgress{Node: id, Step: MovingReplicas, Replicas: replicas})
		if l, err = nextDecommissionLayout(ctx, cl, id); err != nil {
			return err
		}
	}
	if err := r.awaitTrash(ctx, cl, l, id); err != nil {
		return err
	}
	if err := awaitRelease(ctx, cl, l, id); err != nil {
		return err
	}
	r.Progress(DecommissionProgress{Node: id, Step: ReplicasMoved})
	return nil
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

// checkEnoughBrokers fails if a partition on the brokers has more replicas than there would be
// brokers left. A reassignment that ends while the layout is read makes its partition seem to have
// one replica too many, so only partitions that also fail in a second layout count.
func (l *layout) checkEnoughBrokers(ids []int32, reread func() (*layout, error)) error {
	_, first := l.unplaceableWithout(ids)
	if len(first) == 0 {
		return nil
	}
	l, err := reread()
	if err != nil {
		return err
	}
	remaining, again := l.unplaceableWithout(ids)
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
		return fmt.Errorf("cannot decommission node %s: no other broker can take its replicas; "+
			"add a node first, or bring back one that is drained or down", nodeList(ids, " and node "))
	}
	return fmt.Errorf("cannot decommission node %s: that leaves %s, too few for the replication factor of %s; "+
		"add a node first, or run `ottla topic alter TOPIC --replication-factor %d` for each of these topics: %s",
		nodeList(ids, " and node "), admin.Quantity(remaining, "broker"), admin.Quantity(partitions, "partition"), remaining,
		admin.Abbreviate(slices.Compact(topics)))
}

// unplaceableWithout counts the eligible brokers other than ids, and returns the partitions on ids
// that have more replicas than that, sorted.
func (l *layout) unplaceableWithout(ids []int32) (remaining int, partitions []protocol.TopicPartition) {
	leaves := func(id int32) bool { return slices.Contains(ids, id) }
	for _, b := range l.brokers {
		if !leaves(b.id) && b.eligible() {
			remaining++
		}
	}
	for i := range l.partitions {
		p := &l.partitions[i]
		if slices.ContainsFunc(p.replicas, leaves) && len(p.replicas)-len(p.removing) > remaining {
			partitions = append(partitions, p.TopicPartition)
		}
	}
	return remaining, partitions
}

func (r Removal) announceStop(ctx context.Context, cl *kgo.Client, id int32) error {
	l, err := readLayout(ctx, cl)
	if err == nil && l.isLive(id) {
		r.Progress(DecommissionProgress{Node: id, Step: AwaitingShutdown})
	}
	return err
}

// retire unregisters an empty broker once it has stopped.
func (r Removal) retire(ctx context.Context, cl *kgo.Client, id int32) error {
	l, err := readLayout(ctx, cl)
	for err == nil && l.isLive(id) {
		l, err = nextDecommissionLayout(ctx, cl, id)
	}
	if err != nil || l.broker(id) == nil {
		return err
	}
	return r.unregister(ctx, cl, id)
}

func (r Removal) unregister(ctx context.Context, cl *kgo.Client, id int32) (err error) {
	// The controller may have made the node a voter again before it stopped.
	for deadline := time.Now().Add(voterChangeTimeout); ; {
		if err = Unregister(ctx, cl, id); !errors.Is(err, kerr.InvalidRequest) || time.Now().After(deadline) {
			break
		}
		if err := r.releaseVote(ctx, cl, id); err != nil {
			return err
		}
		if !retry.Sleep(ctx, admin.PollInterval) {
			return ctx.Err()
		}
	}
	if err != nil {
		return fmt.Errorf("node %d is empty and stopped, but still registered; run the command again: %w", id, err)
	}
	r.Progress(DecommissionProgress{Node: id, Step: Unregistered})
	return nil
}
