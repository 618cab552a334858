package kind

import (
	"time"

	"ottla/protocol"
)

// View is a group as `ottla group explain` shows it. A zero time is unknown: the event was before
// this coordinator loaded the group.
type View struct {
	Group string
	Type  string // as in ListGroups: classic, consumer, streams or share
	State string
	Since time.Time // of the state
	// Epoch is the group epoch, or a classic group's generation.
	Epoch int32
	// AssignmentEpoch is the group epoch for which the target assignment was computed.
	AssignmentEpoch int32
	Assignor        string
	Leader          string // member id; only classic groups have one
	Members         []Member
	Rebalance       Rebalance // the current or last one
	// PendingOffsets has the partitions whose offsets wait for each producer's transaction, sorted. The coordinator
	// fills it in, and the fields below too.
	PendingOffsets map[protocol.ProducerID][]protocol.TopicPartition
	Refusal        Refusal
	Incarnation    string // tells the group from an earlier one with its id
}

// Refusal says when and why the coordinator last refused a request of the group for its size.
type Refusal struct {
	At    time.Time // zero if it has not lately
	Cause string
}

// Member is one member of a View.
type Member struct {
	ID, Instance string // Instance is empty for a dynamic member
	Client       protocol.Client
	Joined       time.Time
	Epoch        int32
	// Awaited means that the rebalance cannot finish until this member acts.
	Awaited bool
	// Partitions are those that the member consumes, including those that it has yet to revoke.
	Partitions []protocol.TopicPartition
	// Revoking names the partitions ("orders-3") or tasks ("0_1") that the member has been told to
	// give up and still holds. It is removed from the group at RevokeDeadline.
	Revoking                      []string
	RevokingSince, RevokeDeadline time.Time
	// Awaiting names the partitions or tasks of its target assignment that it has not been given.
	Awaiting []string
}

// Rebalance says why and when a group rebalanced.
type Rebalance struct {
	Reason       string
	Began, Ended time.Time // Ended is zero while it lasts
	Deadline     time.Time // when the awaited members are removed
}
