package group

// This file lets a repartition read the groups' positions in a topic, and give them others in its copy.

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/protocol"
)

// Reader is a group that consumes a topic, or has a position in it.
type Reader struct {
	Group   []byte // JSON would alter a string that is not UTF-8
	Members int
	// Offsets has the committed offsets by partition. Those of a share group are with the share coordinator.
	Offsets map[int32]protocol.Offset
	Share   bool
}

// Readers returns the readers of a topic that has the name or has had it, and the shards that it has covered.
func (c *Coordinator) Readers(
	ctx context.Context, name string, id protocol.TopicID,
) ([]Reader, []int32, error) {
	var readers []Reader
	var shards []int32
	err := async.AwaitError(ctx, func(done func(error)) {
		c.shards.ReadAll(func(shard int32, s *Shard, _ protocol.Offset, _ time.Time) {
			shards, readers = append(shards, shard), append(readers, s.readersOf(name, id)...)
		}, done)
	})
	if err != nil {
		return nil, nil, err
	}
	return readers, shards, nil
}

func (s *Shard) readersOf(name string, id protocol.TopicID) (readers []Reader) {
	for group := range s.groupIDs {
		committed, t := s.offsets.In(group, name, id), s.typeOf(group)
		if t != s.shares && (len(committed) > 0 || slices.Contains(t.SubscribedTopics(group), name)) {
			readers = append(readers, Reader{
				Group: []byte(group), Members: len(s.memberIDs(group)), Offsets: committed,
			})
		}
	}
	for _, group := range s.shares.ConsumersOf([]protocol.TopicID{id}) {
		readers = append(readers, Reader{Group: []byte(group), Members: len(s.memberIDs(group)), Share: true})
	}
	return readers
}

// Place sets a group's offset in each partition of a topic that has taken a name, and serves no client yet.
// With atStart the offsets are like those of added partitions, which a group that never commits loses again.
func (c *Coordinator) Place(
	ctx context.Context, group, name string, id protocol.TopicID, at []protocol.Offset, atStart bool,
) error {
	const offsetsPerWrite = 20 // they fit into one write even with the longest group id
	errs := make([]error, (len(at)+offsetsPerWrite-1)/offsetsPerWrite)
	async.Times(len(errs), func(n int) {
		first := n * offsetsPerWrite
		part := at[first:min(first+offsetsPerWrite, len(at))]
		_, errs[n] = await(ctx, c, group, func(s *Shard, now time.Time) (none struct{}, _ []runtime.Record, _ error) {
			if !s.topics.Restore(id).Swapping { // a late call must not undo a commit
				return none, nil, kerr.UnknownTopicID
			}
			return none, s.offsets.Place(now, group, id, name, int32(first), part, atStart), nil
		})
	})
	return cmp.Or(errs...)
}
