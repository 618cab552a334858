package clusteradmin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
)

// Drained is the state of a broker after Drain.
type Drained struct {
	Replicas int      // that it keeps in sync
	StillLed []string // partitions that no other in-sync replica can lead
}

// Drain marks a broker as drained and waits until the controller has moved every leadership that
// can move. After each check it calls progress with the number of partitions that the broker leads.
func Drain(ctx context.Context, cl *kgo.Client, id int32, progress func(leaderships int)) (Drained, error) {
	if err := StartDrain(ctx, cl, id); err != nil {
		return Drained{}, err
	}
	l, err := readLayout(ctx, cl)
	for ; err == nil; l, err = nextLayout(ctx, cl) {
		replicas, leaderships := l.countOn(id)
		if stuck := l.withoutOtherLeader(id); leaderships == len(stuck) {
			return Drained{replicas, stuck}, nil
		}
		progress(leaderships)
	}
	return Drained{}, err
}

// StartDrain marks a broker as drained. The controller then moves its leaderships.
func StartDrain(ctx context.Context, cl *kgo.Client, id int32) error {
	l, err := readLayout(ctx, cl)
	if err != nil {
		return err
	}
	if l.broker(id) == nil {
		return errNotRegistered(id)
	}
	return editNodeList(ctx, cl, drainedConfig, kadm.AppendConfig, id)
}

// EndDrain returns brokers to service. It also cancels a decommission.
func EndDrain(ctx context.Context, cl *kgo.Client, ids ...int32) error {
	for _, list := range []string{drainedConfig, decommissionedConfig} {
		if err := editNodeList(ctx, cl, list, kadm.SubtractConfig, ids...); err != nil {
			return err
		}
	}
	return nil
}

// IsOutOfService reports whether a node is drained or being decommissioned. It fails for a node that
// is neither of these nor a broker.
func IsOutOfService(ctx context.Context, cl *kgo.Client, id int32) (bool, error) {
	_, configs, err := admin.ReadConfigs(ctx, cl, kmsg.ConfigResourceTypeBroker, "")
	if err != nil {
		return false, admin.ToDescribeConfigs.Cannot("read which nodes are drained", err, "")
	}
	for listed := range strings.SplitSeq(configs[drainedConfig]+","+configs[decommissionedConfig], ",") {
		if strings.TrimSpace(listed) == strconv.Itoa(int(id)) {
			return true, nil
		}
	}
	_, err = IsDown(ctx, cl, id)
	return false, err
}

func errNotRegistered(id int32) error {
	return fmt.Errorf("node %d is not registered as a broker; see `ottla cluster describe`", id)
}

// withoutOtherLeader returns the partitions that a broker leads and no other broker could.
func (l *layout) withoutOtherLeader(id int32) (names []string) {
	canLead := func(other int32) bool {
		b := l.broker(other)
		return other != id && b != nil && b.eligible()
	}
	for i := range l.partitions {
		if p := &l.partitions[i]; p.leader == id && !slices.ContainsFunc(p.isr, canLead) {
			names = append(names, p.String())
		}
	}
	return names
}

// editNodeList appends node ids to a cluster-wide list config, or subtracts them.
func editNodeList(ctx context.Context, cl *kgo.Client, list string, op kadm.IncrementalOp, ids ...int32) error {
	return alterClusterConfig(ctx, cl, kadm.AlterConfig{Op: op, Name: list, Value: new(nodeList(ids, ","))})
}

func nodeList(ids []int32, separator string) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = strconv.Itoa(int(id))
	}
	return strings.Join(words, separator)
}

// alterClusterConfig changes a config that all brokers share.
func alterClusterConfig(ctx context.Context, cl *kgo.Client, change kadm.AlterConfig) error {
	resp, err := kadm.NewClient(cl).AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})
	if err == nil {
		err = resp[0].Err
	}
	if err != nil {
		return fmt.Errorf("alter cluster config %s: %w", change.Name, err)
	}
	return nil
}
