// Package state stores the progress of share groups in the topic __share_group_state (KIP-932). It
// has the share coordinator, the Client through which partition leaders and the group coordinator
// reach it, and the value types that they exchange. DESIGN.md describes the records.
package state

import (
	"strconv"

	"ottla/protocol"
)

// Topic is the internal topic that holds the state of all share partitions.
const Topic = "__share_group_state"

// Key names a share partition: one group's view of one topic partition.
type Key struct {
	Group     string
	TopicID   protocol.TopicID
	Partition int32
}

// String returns "group:topicId:partition". It is the key of FindCoordinator, and its hash selects
// the partition of Topic.
func (k Key) String() string {
	return k.Group + ":" + k.TopicID.String() + ":" + strconv.Itoa(int(k.Partition))
}

// DeliveryState is the state of a record in a share partition. The numbers are Kafka's.
type DeliveryState int8

// The delivery states. Acquired is never stored.
const (
	Available    DeliveryState = 0
	Acquired     DeliveryState = 1
	Acknowledged DeliveryState = 2
	Archiving    DeliveryState = 3 // waits for its dead letter to be written
	Archived     DeliveryState = 4
)

// Finished reports whether a record in this state needs no more work.
func (s DeliveryState) Finished() bool { return s == Acknowledged || s == Archived }

// Cause says why a record becomes a dead letter. The numbers are stored.
type Cause int8

// The causes. An Archiving range that Kafka wrote has NoCause.
const (
	NoCause       Cause = 0
	Rejected      Cause = 1 // a consumer rejected the record
	DeliveryLimit Cause = 2 // the record reached share.delivery.count.limit
	Expired       Cause = 3 // the record's TTL ran out
)

// Range gives consecutive offsets one state.
type Range struct {
	First, Last protocol.Offset // inclusive
	// RetryAtMs is the time, in epoch milliseconds, before which an Available record must not be
	// delivered again. 0 means at once.
	RetryAtMs     int64
	DeliveryCount int16
	State         DeliveryState
	Cause         Cause // set only with Archiving

	// The rest is set only for an Available record that has been leased at some time.
	Lease LeaseState
	// Revision orders the states of such a record, whose retry time and delivery count can also fall.
	Revision      int64
	FirstLeasedMs int64
}

// LeaseState says whether the RetryAtMs of a Range is the end of a lease. The numbers are stored.
type LeaseState int8

// The lease states.
const (
	NotLeased LeaseState = 0
	Leased    LeaseState = 1
	// LeasedAccepted is a record that an earlier holder has accepted. It blocks its key until the lease
	// ends, and is finished then.
	LeasedAccepted LeaseState = 2
	// Forgotten is only in updates, from level 8 of ottla.metadata. It removes the Available states with a lower
	// revision, so that the record counts as never delivered. A late update can bring such a state back.
	Forgotten LeaseState = 3
)

// Update is one change to a share partition's stored state.
//
// Stored state only moves forward, so an update that is repeated or arrives late does no harm. The
// start offset never falls, and a finished offset stays finished. Otherwise Archiving wins over
// Available, then the higher revision wins, then the higher delivery count, then the later retry time.
type Update struct {
	// StartOffset says that every offset below it is finished. NoOffset leaves it unchanged.
	StartOffset protocol.Offset
	// Ranges may be in any order. Those below the start offset are ignored.
	Ranges []Range
}

// Epochs fence a write; see Stored.Epochs. The coordinator rejects the write if it has seen a later
// leader, or if the state is no longer the one that the writer read.
type Epochs struct {
	Leader      protocol.LeaderEpoch // of the topic partition
	State       int32                // Stored.StateEpoch
	Incarnation int64                // Stored.Incarnation
}

// Stored is the whole state of a share partition, as a new leader reads it. An offset at or above
// StartOffset that is in neither Finished nor Pending is available and has never been delivered.
type Stored struct {
	StateEpoch int32 // rises when the group's offsets are reset
	// Incarnation is a random number that each initialization chooses. State epochs repeat when a
	// group is deleted and created again; incarnations do not. It is 0 in state that Kafka wrote.
	Incarnation int64
	// StartOffset is NoOffset until a leader has written one; share.auto.offset.reset then applies.
	// The offset itself may be finished.
	StartOffset protocol.Offset
	// Finished holds the acknowledged and archived offsets at or above StartOffset. It is never nil,
	// and belongs to the caller.
	Finished *OffsetSet
	// Pending holds the Available and Archiving ranges. They ascend, and overlap neither each other
	// nor Finished.
	Pending []Range
	// WrittenIn is the leader epoch of the latest write or reset, so the state refers to no record of a
	// later epoch. It is NoLeaderEpoch without a start offset, in Kafka's state, and after a reset by a
	// coordinator that did not store it.
	WrittenIn protocol.LeaderEpoch
}

// Epochs returns the fence for the writes of the leader that read s.
func (s Stored) Epochs(leader protocol.LeaderEpoch) Epochs {
	return Epochs{Leader: leader, State: s.StateEpoch, Incarnation: s.Incarnation}
}

// Initial is the state with which a share partition starts, or starts again after an offset reset.
type Initial struct {
	Key
	StateEpoch  int32           // must not be lower than the stored one; Kafka uses the group epoch
	StartOffset protocol.Offset // NoOffset leaves the choice to share.auto.offset.reset
}

// Summary is what DescribeShareGroupOffsets needs to know about a share partition. For a partition
// without state, StateEpoch is 0 and the other numbers are -1.
type Summary struct {
	StateEpoch  int32
	LeaderEpoch protocol.LeaderEpoch
	StartOffset protocol.Offset
	// Finished counts the finished offsets at or above StartOffset (KIP-1226), so that
	// lag = end offset - StartOffset - Finished. It is -1 while StartOffset is NoOffset.
	Finished int64
	Err      error
}
