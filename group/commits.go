package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/internal/base/tagged"
	"ottla/internal/meta/offsetreset"
	"ottla/protocol"
)

const (
	versionOfTopicIDs   = 10 // of OffsetCommit and OffsetFetch
	versionOfManyGroups = 8  // of OffsetFetch
	versionOfGroupError = 2  // of OffsetFetch: before, a group's error stands with every partition
)

// commit answers an OffsetCommit once it is committed.
func (c *Coordinator) commit(req *kmsg.OffsetCommitRequest, done func(kmsg.Response)) {
	refuse := func(err error) { done(refusedCommit(req, err)) }
	for n := range req.Topics {
		c.identify(&req.Topics[n])
	}
	if err := c.checkCommitSize(req); err != nil {
		refuse(err)
		return
	}
	if tagged.Has(&req.UnknownTags, offsetreset.Tag) {
		c.reset(req, done, refuse)
		return
	}
	c.writeLater(req.Group, func(s *Shard, now time.Time) runtime.Effects {
		sender := kind.Commit{
			Group: req.Group, Member: req.MemberID, Instance: req.InstanceID, Epoch: req.Generation, Version: req.Version,
		}
		if err := s.checkCommit(now, sender, req.Topics); err != nil {
			refuse(err)
			return s.rewindRefused(now, sender, err)
		}
		if err := s.admitCommit(now, req); err != nil {
			refuse(err)
			return runtime.Effects{}
		}
		records, resp := s.offsets.Decide(now, req, s.settings.MaxMetadata)
		return runtime.Effects{Records: records, Committed: func() { done(resp) }, Failed: func(err error) { refuse(appendError(err)) }}
	}, refuse)
}

// refusedCommit says the same of every partition.
func refusedCommit(req *kmsg.OffsetCommitRequest, err error) *kmsg.OffsetCommitResponse {
	resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
	code := protocol.ErrorCode(err)
	for _, topic := range req.Topics {
		t := kmsg.OffsetCommitResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID}
		for _, p := range topic.Partitions {
			t.Partitions = append(t.Partitions, kmsg.OffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// identify gives a topic both name and id, so that its offsets are not taken for those of a later topic of that name.
func (c *Coordinator) identify(t *kmsg.OffsetCommitRequestTopic) {
	if c.fillName(&t.Topic, t.TopicID); t.TopicID == (protocol.TopicID{}) {
		t.TopicID, _ = c.Topics.ID(t.Topic)
	}
}

// fillName finds the name of a topic of which a client gave the id, unless the handler has. It stays empty if there is no such topic.
func (c *Coordinator) fillName(name *string, id protocol.TopicID) {
	if *name == "" && !id.IsZero() {
		*name, _ = c.Topics.Name(id)
	}
}

// fetchQuery is what the groups of one OffsetFetch have in common.
type fetchQuery struct {
	client  protocol.Client
	version int16
	stable  bool
}

// fetch answers an OffsetFetch: groups of several shards are put together.
func (c *Coordinator) fetch(client protocol.Client, req *kmsg.OffsetFetchRequest, done func(kmsg.Response)) {
	q := fetchQuery{client, req.Version, req.RequireStable}
	if req.Version < versionOfManyGroups {
		c.fetchRefreshed(q, oldFetch(req), func(g kmsg.OffsetFetchResponseGroup) { done(oldFetched(req, g)) })
		return
	}
	resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
	resp.Groups = make([]kmsg.OffsetFetchResponseGroup, len(req.Groups))
	whole := async.Gather(len(req.Groups), func() { done(resp) })
	fetch := c.fetchRefreshed
	if len(req.Groups) > 1 && !req.RequireStable { // a tool that watches many groups
		fetch = c.fetchGroup
	}
	for n, g := range req.Groups {
		fetch(q, g, func(g kmsg.OffsetFetchResponseGroup) {
			resp.Groups[n] = g
			whole()
		})
	}
}

// readOffsets answers for one group by the metadata that this broker has.
func (c *Coordinator) readOffsets(
	q fetchQuery, g kmsg.OffsetFetchRequestGroup, done func(kmsg.OffsetFetchResponseGroup),
) {
	byID, stable := q.version >= versionOfTopicIDs, q.stable
	for n := range g.Topics {
		t := &g.Topics[n]
		if byID {
			c.fillName(&t.Topic, t.TopicID)
		} else {
			t.TopicID, _ = c.Topics.ID(t.Topic) // what was committed for a topic that had the name before does not count
		}
	}
	if c.awaitsPositions(g) {
		done(notYet(g, stable))
		return
	}
	c.read(g.Group, func(s *Shard, committed protocol.Offset, now time.Time) {
		if err := s.checkFetch(now, committed, &g); err != nil {
			done(kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: protocol.ErrorCode(err)})
			return
		}
		s.noteFetch(now, committed, q.client, g)
		var resp kmsg.OffsetFetchResponseGroup
		if g.Topics == nil {
			resp = s.offsets.FetchAll(committed, g.Group, c.Topics.ID, byID, stable)
		} else {
			resp = s.offsets.Fetch(committed, g, stable)
		}
		if tagged.Has(&g.UnknownTags, offsetreset.SinceTag) {
			s.offsets.AddSince(resp)
		}
		if added := s.addedAnswers(now, committed, resp); len(added) > 0 {
			c.answerWithStarts(g, stable, resp, added, done)
			return
		}
		done(resp)
	}, func(err error) {
		done(kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: protocol.ErrorCode(err)})
	})
}

// oldFetch is the request for one group, of versions below 8, as one of many.
func oldFetch(req *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	g := kmsg.OffsetFetchRequestGroup{Group: req.Group, MemberEpoch: -1}
	if req.Topics == nil {
		return g
	}
	g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(req.Topics))
	for n, t := range req.Topics {
		g.Topics[n] = kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions}
	}
	return g
}

// oldFetched is the answer for one group in the layout of versions below 8.
func oldFetched(req *kmsg.OffsetFetchRequest, g kmsg.OffsetFetchResponseGroup) *kmsg.OffsetFetchResponse {
	resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
	resp.ErrorCode = g.ErrorCode
	for _, t := range g.Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	if g.ErrorCode == 0 || req.Version >= versionOfGroupError {
		return resp
	}
	empty := ""
	for _, t := range req.Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition{Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: &empty, ErrorCode: g.ErrorCode})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// deleteOffsets answers an OffsetDelete once it is committed.
func (c *Coordinator) deleteOffsets(req *kmsg.OffsetDeleteRequest, done func(kmsg.Response)) {
	refuse := func(err error) {
		resp := req.ResponseKind().(*kmsg.OffsetDeleteResponse)
		resp.ErrorCode = protocol.ErrorCode(err)
		done(resp)
	}
	if req.Group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.write(req.Group, func(s *Shard, _ time.Time) runtime.Effects {
		reads, err := s.typeOf(req.Group).Subscriptions(req.Group)
		if err != nil {
			refuse(err)
			return runtime.Effects{}
		}
		records, resp := s.offsets.Delete(req, reads)
		return runtime.Effects{Records: records, Committed: func() { done(resp) }, Failed: func(err error) { refuse(appendError(err)) }}
	}, refuse)
}
