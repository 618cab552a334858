package groupadmin

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/mirror/api"
	"ottla/protocol/handlers"
)

// GroupReport summarizes a consumer group. Its JSON form is the output of `ottla group explain`.
type GroupReport struct {
	Group   string `json:"group"`
	State   string `json:"state"`
	Members int    `json:"members"`
	// Lag is in records, summed over the partitions whose lag is known.
	Lag int64 `json:"lag"`
	// LagSeconds is the largest lag in time of any partition; nil if none is known.
	LagSeconds *float64 `json:"lag_seconds"`
	// FurthestBehind is the partition with the largest lag in records; nil if none lags.
	FurthestBehind *PartitionLag `json:"furthest_behind"`
	// UnknownPartitions counts the partitions whose leader reported no offsets.
	UnknownPartitions int `json:"unknown_partitions,omitempty"`
	// Coordinator has the details that only an ottla coordinator reports; nil without them.
	Coordinator *handlers.GroupExplanation `json:"coordinator"`
	// Mirrored has the group's topics that a mirror copies. Lag leaves out what has not been copied.
	Mirrored []api.MirroredTopic `json:"mirrored_topics,omitempty"`
	// Blocking has the open transactions that hold up consumers with isolation.level=read_committed.
	Blocking []BlockingTxn `json:"blocking_transactions,omitempty"`
	// OffsetTxns has the open transactions that hold pending offsets of the group.
	OffsetTxns []OffsetTxn `json:"offset_transactions,omitempty"`
	// Stuck is the result of FindStuck.
	Stuck []StuckPartition `json:"stuck_partitions,omitempty"`

	share       bool
	uncommitted int64 // the part of Lag that is in partitions without a committed offset
}

// BlockingTxn is the oldest open transaction of a partition.
type BlockingTxn struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// ID is empty if no coordinator knows the producer, or the caller may not describe its id.
	ID          string `json:"id,omitempty"`
	Producer    int64  `json:"producer"`
	FirstOffset int64  `json:"first_offset"`
	HeldBack    int64  `json:"held_back"` // records of any producer, from FirstOffset on
	// Began and Deadline are nil unless the coordinator reports the transaction as open.
	Began    *time.Time `json:"began,omitempty"`
	Deadline *time.Time `json:"deadline,omitempty"`
}

// OffsetTxn is an open transaction with offsets of a group. ID, Began and Deadline are as in BlockingTxn.
type OffsetTxn struct {
	handlers.PendingOffsets
	ID       string     `json:"id,omitempty"`
	Began    *time.Time `json:"began,omitempty"`
	Deadline *time.Time `json:"deadline,omitempty"`
}

// UncommittedNote explains why Lag is more than the coordinator measures, or returns "" if it is not.
func (r *GroupReport) UncommittedNote() string {
	if r.uncommitted == 0 {
		return ""
	}
	return fmt.Sprintf("The lag of %d includes %d in partitions without a committed offset. "+
		"Charts and metrics leave those partitions out, and count %d.", r.Lag, r.uncommitted, r.Lag-r.uncommitted)
}

// StateMeaning explains the group's state, or returns "" for an unknown one.
func (r *GroupReport) StateMeaning() string {
	if r.share && r.State == "Empty" {
		return "No share consumer is running. SQS workers and push do not count as members."
	}
	return groupStates[r.State]
}

var groupStates = map[string]string{
	"Empty":               "No consumer is running.",
	"PreparingRebalance":  "The coordinator is waiting for the members to join.",
	"CompletingRebalance": "The group leader is assigning the partitions.",
	"Assigning":           "The coordinator computes the next assignment at the next heartbeat.",
	"Reconciling":         "The members are handing over partitions.",
	"NotReady":            "The topics of its topology are missing or do not fit.",
	"Stable":              "Every member has its assignment.",
}

// PartitionLag is a group's lag on one partition, in records.
type PartitionLag struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Lag       int64  `json:"lag"`
}

// NewGroupReport summarizes what any Kafka broker reports about a group. It leaves Coordinator nil.
func NewGroupReport(l *kadm.DescribedGroupLag, unread UnreadTimes, now time.Time) *GroupReport {
	r := &GroupReport{Group: l.Group, State: l.State, Members: len(l.Members), share: l.ProtocolType == "share"}
	for _, p := range l.Lag.Sorted() {
		if p.Lag < 0 {
			r.UnknownPartitions++
			continue
		}
		r.Lag += p.Lag
		if p.Commit.At < 0 {
			r.uncommitted += p.Lag
		}
		if s := unread.LagSeconds(&p, now); s != nil && (r.LagSeconds == nil || *s > *r.LagSeconds) {
			r.LagSeconds = s
		}
		if p.Lag > 0 && (r.FurthestBehind == nil || p.Lag > r.FurthestBehind.Lag) {
			r.FurthestBehind = &PartitionLag{p.Topic, p.Partition, p.Lag}
		}
	}
	return r
}

const explainTimeout = 3 * time.Second // for one request to the coordinator

// ExplainGroup asks the group's coordinator, over the Kafka protocol, for the details of its members
// and its last rebalance. It fails if the broker is Apache Kafka or an ottla without that extension.
func ExplainGroup(ctx context.Context, cl *kgo.Client, coordinator int32,
	group string) (*handlers.GroupExplanation, error) {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{group}
	handlers.AskExplanation(req)
	// The client's own routing of DescribeGroups would drop the tagged field.
	resp, err := req.RequestWith(ctx, cl.Broker(int(coordinator)))
	var e *handlers.GroupExplanation
	if err == nil {
		e, err = handlers.ReadExplanation(resp)
	}
	// A group of another type has an explanation too, although DescribeGroups does not find it.
	if err == nil && e == nil && len(resp.Groups) == 1 {
		err = kerr.ErrorForCode(resp.Groups[0].ErrorCode)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("broker %d: %w", coordinator, err)
	case e == nil:
		return nil, fmt.Errorf("broker %d does not report them over the Kafka protocol", coordinator)
	}
	return e, nil
}

// Incarnation returns handlers.GroupExplanation.Incarnation.
func Incarnation(ctx context.Context, cl *kgo.Client, group string) (string, error) {
	at := kadm.NewClient(cl).FindGroupCoordinators(ctx, group)[group]
	if at.Err != nil {
		return "", admin.ToDescribe.Group(group).Cannot("describe group", at.Err, "")
	}
	e, err := ExplainGroup(ctx, cl, at.NodeID, group)
	if err != nil {
		return "", admin.ToDescribe.Group(group).Cannot("describe group", err, "")
	}
	return e.Incarnation, nil
}
