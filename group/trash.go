package group

// This file keeps a broker whose metadata lags behind a restore from saying that a group has no position in the topic.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// restoreRisk says how a restore that this broker has missed could change an answer. The zero value is no risk.
type restoreRisk struct {
	unknownTopic   bool // the request names a topic that this broker does not know
	trashHasTopics bool
}

func (c *Coordinator) restoreRisk(unknownTopic bool) restoreRisk {
	possible, hasTopics := c.Topics.UsesTrash()
	return restoreRisk{unknownTopic: possible && unknownTopic, trashHasTopics: hasTopics}
}

// afterRestores brings the metadata up to date if the risk applies to a shard. Then it calls answer. stale says that
// this has failed although hasTrashed has found positions in the trash.
func (c *Coordinator) afterRestores(
	shard int32, risk restoreRisk, hasTrashed func(*Shard) bool, answer func(stale bool), failed func(error),
) {
	c.shards.Read(shard, func(s *Shard, _ protocol.Offset, _ time.Time) {
		trashed := risk.trashHasTopics && hasTrashed(s)
		switch {
		case !trashed && !risk.unknownTopic:
			answer(false)
		case c.OutOfContact != nil && c.OutOfContact() > 0:
			answer(trashed)
		default:
			c.Topics.CatchUp(func(err error) { answer(trashed && err != nil) })
		}
	}, failed)
}

// fetchGroup answers an OffsetFetch for one group.
func (c *Coordinator) fetchGroup(
	q fetchQuery, g kmsg.OffsetFetchRequestGroup, done func(kmsg.OffsetFetchResponseGroup),
) {
	isUnknown := func(t kmsg.OffsetFetchRequestGroupTopic) bool { return c.isUnknown(t.Topic) }
	risk := c.restoreRisk(slices.ContainsFunc(g.Topics, isUnknown))
	if risk == (restoreRisk{}) { // spares the usual request the closures below
		c.readOffsets(q, g, done)
		return
	}
	refuse := func(err error) {
		done(kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: protocol.ErrorCode(err)})
	}
	answer := func(stale bool) {
		c.readOffsets(q, g, func(resp kmsg.OffsetFetchResponseGroup) {
			if stale && lacksOffset(resp) {
				refuse(kerr.CoordinatorLoadInProgress)
				return
			}
			done(resp)
		})
	}
	hasTrashed := func(s *Shard) bool { return s.offsets.HasTrashed(g.Group) }
	c.on(g.Group, refuse, func(shard int32) { c.afterRestores(shard, risk, hasTrashed, answer, refuse) })
}

func (c *Coordinator) isUnknown(topic string) bool {
	_, exists := c.Topics.ID(topic)
	return !exists
}

func lacksOffset(resp kmsg.OffsetFetchResponseGroup) bool {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.Offset == int64(protocol.NoOffset) {
				return true
			}
		}
	}
	return false
}

// TheseTopicsRenamed says that topics have moved into or out of the trash. No answer depends on this call.
func (c *Coordinator) TheseTopicsRenamed(ids []protocol.TopicID) {
	c.tellShards(func(s *Shard, now time.Time) {
		if slices.ContainsFunc(ids, s.offsets.MayHaveTopic) { // Rekey visits every offset
			s.rekeyDue = true
		}
		s.scheduleShareUpkeep(now)
	})
}
