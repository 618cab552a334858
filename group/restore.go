package group

// This file gives groups their positions in a topic that comes from the backup. The topic may be in the trash.

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/group/share"
	"ottla/log/batch"
	"ottla/protocol"
)

// ReplayOffsets applies the offsets in a batch of Topic to a store: those that are wanted, or all if wanted is nil.
func ReplayOffsets(s *offsets.Store, h *batch.Header, whole []byte, wanted func(runtime.Record) bool) error {
	if h.Attributes.Control() {
		marker, ok, err := batch.ParseMarker(whole, batch.MaxDecompressed)
		if ok {
			s.ApplyEnd(h.ProducerID, marker.Type == batch.MarkerCommit)
		}
		return err
	}
	return runtime.EachRecord(whole, func(at protocol.Offset, r runtime.Record) (err error) {
		switch isOffset := len(r.Key) >= 2 && r.Key[0] == 0 && r.Key[1] < groupKey; {
		case !isOffset || (wanted != nil && !wanted(r)):
		case h.Attributes.Transactional():
			_, err = s.ApplyPending(at, h.ProducerID, r.Key, r.Value)
		default:
			_, err = s.Apply(at, r.Key, r.Value)
		}
		return err
	})
}

// awaitsPositions reports whether "no offset" would be premature. A consumer would reset its position after it.
func (c *Coordinator) awaitsPositions(g kmsg.OffsetFetchRequestGroup) bool {
	return slices.ContainsFunc(g.Topics, func(t kmsg.OffsetFetchRequestGroupTopic) bool {
		return c.Topics.Restore(t.TopicID).AwaitsPositions
	})
}

// notYet is the answer that a consumer retries for the longest time.
func notYet(g kmsg.OffsetFetchRequestGroup, stable bool) kmsg.OffsetFetchResponseGroup {
	if stable {
		return unstableOffsets(g)
	}
	return kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: kerr.CoordinatorLoadInProgress.Code}
}

// RestoreOffsets gives a group the offsets, by partition, that it lacks in a topic, and has its members rejoin if they
// read that topic. The offsets must fit into one write. It fails with GROUP_ID_NOT_FOUND if the id is that of a
// share group.
func (c *Coordinator) RestoreOffsets(
	ctx context.Context, group string, topic protocol.TopicID, commits map[int32]offsets.Commit,
) error {
	members, err := await(ctx, c, group, func(s *Shard, now time.Time) (none []string, _ []runtime.Record, _ error) {
		name, _, _ := c.Cluster().Locate(topic)
		switch {
		case name == "":
			return none, nil, kerr.UnknownTopicID
		case s.typeOf(group) == s.shares:
			return none, nil, kind.NotOfType(group, "consumer")
		}
		records, growth := s.offsets.Restore(now, group, topic, name, commits)
		var members []string
		if reads, err := s.typeOf(group).Subscriptions(group); err == nil && reads(name) {
			members = s.memberIDs(group)
		}
		return members, records, s.admit(now, group, usage{groupPool: growth}, kerr.InvalidCommitOffsetSize)
	})
	if err != nil {
		return err
	}
	// A member that has missed the deletion has a position that may lie beyond the restored records.
	return c.expel(ctx, group, members, "a topic was restored")
}

func (s *Shard) memberIDs(group string) (members []string) {
	view, _ := s.typeOf(group).View(math.MaxInt64, group)
	for _, m := range view.Members {
		members = append(members, m.ID)
	}
	return members
}

// RestoreShareGroup initializes a share group's state in a topic, for state.Client.Restore. It fails with
// GROUP_ID_NOT_FOUND if the id is that of another type of group.
func (c *Coordinator) RestoreShareGroup(ctx context.Context, group string, topic protocol.TopicID) error {
	return c.operate(ctx, group, func(o *shareOperation) error {
		for {
			var done bool
			err := o.decide(func(gs *share.Groups, now time.Time) (e runtime.Effects, err error) {
				e, done, err = gs.BeginRestore(now, group, topic)
				return e, err
			})
			if err != nil || done {
				return err
			}
			if err := o.sync(); err != nil {
				return err
			}
		}
	})
}
