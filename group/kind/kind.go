// Package kind is the contract between a shard of the group coordinator and its group types:
// classic, consumer (KIP-848), streams (KIP-1071) and share (KIP-932).
//
// A type keeps members and assignments. The shard keeps what all types share: committed offsets,
// listing, deletion, expiry, lag and explanations. A group id belongs to one type at a time.
//
// Every method runs on the shard's turn, so an implementation has no lock, clock or goroutine.
package kind

import (
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/protocol"
)

// Groups is all groups of one type in one shard.
type Groups interface {
	Machine
	Directory
	Offsets
	// Expel removes members of an existing group as if their sessions had expired, so that they fetch their offsets
	// again. It ignores unknown ones.
	Expel(now time.Time, group string, members []string, reason string) runtime.Effects
}

// Machine is a type's part of the shard's runtime.Machine.
type Machine interface {
	// Replays reports whether records with this type, the first int16 of the key, are the type's.
	Replays(recordType int16) bool
	// Apply replays a record and returns its group id, which may alias the key. The bytes are lent.
	// An error must leave the state unchanged. The log may be compacted, so a record can come
	// before the one that creates its group, and a tombstone can refer to nothing.
	Apply(r runtime.Record) (group string, err error)
	// Loaded starts the members' sessions after the log was replayed.
	Loaded(now time.Time) runtime.Effects
	// Deadline is when Expire is due, or zero for never. It must be cheap.
	Deadline() time.Time
	// Expire handles timeouts. It returns at most about MaxExpireBytes of records, and leaves its
	// deadline in the past if more are due.
	Expire(now time.Time) runtime.Effects
}

// MaxExpireBytes is the size of records at which Machine.Expire stops.
const MaxExpireBytes = 256 << 10

// Directory finds, shows and deletes groups. Methods with a committed parameter read the state as
// of that offset. The others read the latest state, which includes uncommitted records.
type Directory interface {
	// Has reports whether the group exists.
	Has(group string) bool
	// IDs yields all groups, in no order.
	IDs() iter.Seq[string]
	// List returns the ListGroups entry of every group, in no order.
	List(committed protocol.Offset) []kmsg.ListGroupsResponseGroup
	// View describes a group for operators.
	View(committed protocol.Offset, group string) (View, bool)
	// Delete returns the tombstones of all records of an existing group, including any members'.
	Delete(group string) []runtime.Record
}

// Offsets tells the shard what may be done with a group's committed offsets.
type Offsets interface {
	// CheckCommit fences a commit to an existing group. If it returns a PartitionCheck, every
	// partition must pass it too. In a transaction the shard turns STALE_MEMBER_EPOCH into the
	// error that the request's version knows.
	CheckCommit(now time.Time, c Commit) (PartitionCheck, error)
	// CheckFetch fences an OffsetFetch. It returns nil if the group did not exist at committed.
	CheckFetch(committed protocol.Offset, group string, member *string, epoch int32) error
	// Subscriptions returns a test for the topics whose offsets OffsetDelete must leave alone.
	Subscriptions(group string) (subscribed func(topic string) bool, err error)
	// SubscribedTopics returns the topics that the members are known to subscribe to, in no order, and possibly
	// repeated. There are none if the type has no committed offsets.
	SubscribedTopics(group string) []string
	// EmptySince reports whether an existing group has no members, and from when the retention of
	// its offsets counts. A zero time means from each commit.
	EmptySince(group string) (since time.Time, empty bool)
}

// Commit identifies the sender of an OffsetCommit or TxnOffsetCommit.
type Commit struct {
	Group, Member string
	Instance      *string
	Epoch         int32 // member epoch or generation; negative if the sender is not a member
	Version       int16 // of the request
	Transactional bool
}

// PartitionCheck fences the commit of one partition (KIP-1251). Its error fails the whole request.
// id is zero if the topic does not exist.
type PartitionCheck func(topic string, id protocol.TopicID, partition int32) error
