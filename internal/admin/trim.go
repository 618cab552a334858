package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// PartitionTrim is the deletion of a partition's oldest records: Start <= NewStart <= End.
type PartitionTrim struct {
	Partition            int32
	Start, NewStart, End int64
}

// Deleted counts offsets, which include transaction markers and compacted records.
func (p PartitionTrim) Deleted() int64 { return p.NewStart - p.Start }

// Kept counts the offsets that remain.
func (p PartitionTrim) Kept() int64 { return p.End - p.NewStart }

// PlanTrim returns what deleting the records before a position would do to the given partitions, or
// to all if none is given. It changes nothing.
func PlanTrim(ctx context.Context, cl *kgo.Client, topic string, partitions []int32,
	before Position) ([]PartitionTrim, error) {
	adm := kadm.NewClient(cl)
	starts, err := Position{Text: "start"}.Resolve(ctx, adm, topic, partitions)
	if err != nil {
		return nil, err
	}
	if err := checkTrimmable(ctx, cl, topic); err != nil {
		return nil, err
	}
	partitions = slices.Sorted(maps.Keys(starts))
	kept, err := before.Resolve(ctx, adm, topic, partitions)
	if err != nil {
		return nil, err
	}
	var plan []PartitionTrim
	for _, p := range partitions {
		// A time after the last record resolves to the end in a second request. Records that have
		// arrived since the first may be newer than that time.
		newStart := min(kept[p].Next, starts[p].End)
		plan = append(plan, PartitionTrim{p, starts[p].Next, newStart, kept[p].End})
	}
	return plan, nil
}

// checkTrimmable keeps a plan from promising what the brokers would refuse.
func checkTrimmable(ctx context.Context, cl *kgo.Client, topic string) error {
	if protocol.IsInternal(topic) {
		return fmt.Errorf("cannot delete records of topic %s: it is internal", topic)
	}
	_, configs, err := readConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, topic)
	switch policy := configs["cleanup.policy"]; {
	case errors.Is(err, kerr.TopicAuthorizationFailed): // deleting does not need DescribeConfigs
	case err != nil:
		return Cannot("read the configs of topic "+topic, err, "")
	case policy != "" && !strings.Contains(policy, "delete"):
		return fmt.Errorf("cannot delete records of topic %s: its cleanup.policy is %s, and must include delete",
			topic, policy)
	}
	return nil
}

// Trim moves the start of each partition to NewStart. It returns the partitions that have succeeded,
// also with an error.
func Trim(ctx context.Context, cl *kgo.Client, topic string, plan []PartitionTrim) (done []PartitionTrim, _ error) {
	var offsets kadm.Offsets
	for _, p := range plan {
		offsets.Add(kadm.Offset{Topic: topic, Partition: p.Partition, At: p.NewStart})
	}
	results, requestErr := kadm.NewClient(cl).DeleteRecords(ctx, offsets)
	var failure error
	for _, p := range plan {
		result, answered := results.Lookup(topic, p.Partition)
		if !answered {
			result.Err = cmp.Or(requestErr, errors.New("the leader's response leaves the partition out"))
		}
		if result.Err == nil {
			done = append(done, p)
		} else if failure == nil {
			failure = Cannot("delete records of partition "+partitionName(topic, p.Partition), result.Err, "")
		}
	}
	if failure != nil && len(done) > 0 {
		failure = fmt.Errorf("%w; records were deleted in %d of %d partitions", failure, len(done), len(plan))
	}
	return done, failure
}
