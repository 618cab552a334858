package group

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/group/share"
	"ottla/group/share/state"
	"ottla/internal/base/async"
	"ottla/internal/base/tagged"
	"ottla/protocol"
)

type (
	shareOffsetsGroup     = kmsg.DescribeShareGroupOffsetsResponseGroup
	shareOffsetsTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	shareOffsetsPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

// shareSummaryTimeout bounds the wait for the share coordinator when offsets are described.
const shareSummaryTimeout = 10 * time.Second

// withoutQuorumTimeout bounds each step of describing offsets while no dead leader can be replaced.
const withoutQuorumTimeout = 200 * time.Millisecond

// describeShareOffsets answers a DescribeShareGroupOffsets. As in Kafka, a group that does not exist or
// has another type has no offsets.
func (c *Coordinator) describeShareOffsets(req *kmsg.DescribeShareGroupOffsetsRequest, done func(kmsg.Response)) {
	resp := req.ResponseKind().(*kmsg.DescribeShareGroupOffsetsResponse)
	resp.Groups = make([]shareOffsetsGroup, len(req.Groups))
	initialized := make([][]share.Topic, len(req.Groups))
	refuse := func(n int, err error) {
		resp.Groups[n] = shareOffsetsGroup{
			GroupID: req.Groups[n].GroupID, ErrorCode: protocol.ErrorCode(err), ErrorMessage: protocol.ErrorMessage(err),
		}
	}
	whole := async.Gather(len(req.Groups), func() {
		c.shareTasks.start(shareSummaryTimeout+lagStepTimeout, func(ctx context.Context) {
			var stored []storedOffset
			for n, asked := range req.Groups {
				if resp.Groups[n].ErrorCode == 0 {
					stored = append(stored, c.listShareOffsets(&resp.Groups[n], asked, initialized[n])...)
				}
			}
			c.fillShareOffsets(ctx, stored)
			done(resp)
		}, func(err error) {
			for n := range req.Groups {
				refuse(n, err)
			}
			done(resp)
		})
	})
	for n, g := range req.Groups {
		c.read(g.GroupID, func(s *Shard, committed protocol.Offset, _ time.Time) {
			initialized[n] = s.shares.Initialized(committed, g.GroupID)
			whole()
		}, func(err error) {
			refuse(n, err)
			whole()
		})
	}
}

// storedOffset is an entry of a response for which the share coordinator has state.
type storedOffset struct {
	key   state.Key
	topic string
	out   *shareOffsetsPartition
}

// listShareOffsets fills out with the partitions that were asked for, all without an offset.
func (c *Coordinator) listShareOffsets(
	out *shareOffsetsGroup, asked kmsg.DescribeShareGroupOffsetsRequestGroup, initialized []share.Topic,
) (stored []storedOffset) {
	out.GroupID = asked.GroupID
	if asked.Topics == nil {
		for _, t := range initialized {
			asked.Topics = append(asked.Topics,
				kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: t.Name, Partitions: t.Partitions})
		}
	}
	for _, t := range asked.Topics {
		topic := shareOffsetsTopic{Topic: t.Topic, Partitions: make([]shareOffsetsPartition, len(t.Partitions))}
		topic.TopicID, _ = c.Topics.ID(t.Topic) // zero for an unknown topic
		var has []int32
		at, ok := slices.BinarySearchFunc(initialized, t.Topic,
			func(t share.Topic, name string) int { return strings.Compare(t.Name, name) })
		if ok && initialized[at].ID == topic.TopicID {
			has = initialized[at].Partitions
		}
		for n, p := range t.Partitions {
			topic.Partitions[n] = shareOffsetsPartition{Partition: p, StartOffset: -1, Lag: Unknown}
			if _, ok := slices.BinarySearch(has, p); ok {
				key := state.Key{Group: asked.GroupID, TopicID: topic.TopicID, Partition: p}
				stored = append(stored, storedOffset{key, t.Topic, &topic.Partitions[n]})
			}
		}
		out.Topics = append(out.Topics, topic)
	}
	return stored
}

// fillShareOffsets asks the share coordinator for start offsets, and the partitions' leaders for the
// end offsets that the lag needs (KIP-1226).
func (c *Coordinator) fillShareOffsets(ctx context.Context, stored []storedOffset) {
	if len(stored) == 0 || c.ShareState == nil {
		return
	}
	keys, ends, partitions := make([]state.Key, len(stored)), make([]*lagPartition, len(stored)), lagPartitions{}
	for n, s := range stored {
		keys[n] = s.key
		ends[n] = c.lagPartition(partitions, protocol.TopicPartition{Topic: s.topic, Partition: s.key.Partition})
	}
	summaryTimeout, boundsTimeout := shareSummaryTimeout, lagStepTimeout
	if c.OutOfContact != nil && c.OutOfContact() > 0 {
		summaryTimeout, boundsTimeout = withoutQuorumTimeout, withoutQuorumTimeout
	}
	limited, cancel := context.WithTimeout(ctx, summaryTimeout)
	defer cancel()
	summaries := c.ShareState.Summarize(limited, keys)
	limited, cancel = context.WithTimeout(ctx, boundsTimeout)
	defer cancel()
	c.findBounds(limited, partitions)
	for n, s := range summaries {
		out := stored[n].out
		if err := shareStateError(s.Err); err != nil {
			out.ErrorCode, out.ErrorMessage = protocol.ErrorCode(err), protocol.ErrorMessage(err)
			continue
		}
		out.StartOffset, out.LeaderEpoch = int64(s.StartOffset), max(int32(s.LeaderEpoch), 0)
		if end := ends[n].end; end >= 0 && s.StartOffset >= 0 && s.Finished >= 0 {
			out.Lag = max(int64(end-s.StartOffset)-s.Finished, 0)
		}
	}
}

// alterShareOffsets answers an AlterShareGroupOffsets.
func (c *Coordinator) alterShareOffsets(req *kmsg.AlterShareGroupOffsetsRequest, done func(kmsg.Response)) {
	type result = kmsg.AlterShareGroupOffsetsResponseTopicPartition
	fail := func(r *result, err error) {
		r.ErrorCode, r.ErrorMessage = protocol.ErrorCode(err), protocol.ErrorMessage(err)
	}
	resp, cluster := req.ResponseKind().(*kmsg.AlterShareGroupOffsetsResponse), c.Cluster()
	var starts []state.Initial
	results := map[state.Key]*result{} // of starts
	for _, asked := range req.Topics {
		t, _ := cluster.Topic(asked.Topic)
		out := make([]result, len(asked.Partitions))
		for n, p := range asked.Partitions {
			out[n].Partition = p.Partition
			switch key := (state.Key{Group: req.GroupID, TopicID: t.ID, Partition: p.Partition}); {
			case p.Partition < 0 || p.Partition >= t.Partitions:
				fail(&out[n], kerr.UnknownTopicOrPartition)
			case p.StartOffset < int64(protocol.NoOffset):
				fail(&out[n], kind.InvalidRequest("The start offset %d is negative.", p.StartOffset))
			case results[key] != nil:
				fail(&out[n], kind.InvalidRequest("The request names this partition more than once."))
			default:
				starts = append(starts, state.Initial{Key: key, StartOffset: protocol.Offset(p.StartOffset)})
				results[key] = &out[n]
			}
		}
		resp.Topics = append(resp.Topics,
			kmsg.AlterShareGroupOffsetsResponseTopic{Topic: asked.Topic, TopicID: t.ID, Partitions: out})
	}
	keep := tagged.Has(&req.UnknownTags, protocol.KeepShareOffsetsTag)
	c.administer(req.GroupID, func(o *shareOperation) error {
		err := o.decide(func(gs *share.Groups, now time.Time) (runtime.Effects, error) {
			if keep {
				starts = slices.DeleteFunc(starts, func(s state.Initial) bool { return gs.IsInitialized(s.Key) })
			}
			return gs.BeginReset(now, req.GroupID, starts)
		})
		if err != nil {
			return err
		}
		var d share.Done
		for n, err := range o.initialize(starts, &d) {
			fail(results[starts[n].Key], shareStateError(err))
		}
		return o.finish(d, nil)
	}, func(err error) {
		if err != nil {
			resp.ErrorCode, resp.ErrorMessage, resp.Topics = protocol.ErrorCode(err), protocol.ErrorMessage(err), nil
		}
		done(resp)
	})
}

// deleteShareOffsets answers a DeleteShareGroupOffsets. If the share coordinator fails, the response
// says so, and the deletion is completed in the background.
func (c *Coordinator) deleteShareOffsets(req *kmsg.DeleteShareGroupOffsetsRequest, done func(kmsg.Response)) {
	var existing, marked []kind.Topic
	cluster := c.Cluster()
	for _, asked := range req.Topics {
		if t, ok := cluster.Topic(asked.Topic); ok {
			existing = append(existing, t)
		}
	}
	c.administer(req.GroupID, func(o *shareOperation) error {
		err := o.decide(func(gs *share.Groups, _ time.Time) (e runtime.Effects, err error) {
			e, marked, err = gs.BeginOffsetDeletion(req.GroupID, existing)
			return e, err
		})
		if err != nil || len(marked) == 0 {
			return err
		}
		return o.sync()
	}, func(err error) {
		resp := req.ResponseKind().(*kmsg.DeleteShareGroupOffsetsResponse)
		if resp.ErrorCode, resp.ErrorMessage = protocol.ErrorCode(err), protocol.ErrorMessage(err); err != nil {
			done(resp)
			return
		}
		deleted := map[string]protocol.TopicID{}
		for _, t := range marked {
			deleted[t.Name] = t.ID
		}
		for _, asked := range req.Topics {
			var err error
			id, ok := deleted[asked.Topic]
			if _, exists := cluster.Topic(asked.Topic); !exists {
				err = kerr.UnknownTopicOrPartition
			} else if !ok {
				err = protocol.Errorf(kerr.UnknownTopicOrPartition, "There is no offset information to delete.")
			}
			resp.Topics = append(resp.Topics, kmsg.DeleteShareGroupOffsetsResponseTopic{
				Topic: asked.Topic, TopicID: id,
				ErrorCode: protocol.ErrorCode(err), ErrorMessage: protocol.ErrorMessage(err),
			})
		}
		done(resp)
	})
}
