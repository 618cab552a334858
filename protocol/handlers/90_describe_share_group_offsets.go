package handlers

// DescribeShareGroupOffsets (key 90), versions 0 and 1: the start offsets of share groups (KIP-932).
//
//	v0  as above
//	v1  the lag (KIP-1226)
//
// Needs Describe on each group and topic. If a request names no topics, those that the sender may not
// describe are left out.
//
// Differs from Apache Kafka: a partition whose share coordinator does not answer has an error instead of
// the offset -1, a group that is named twice is answered once, and only the group's coordinator answers.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func describeShareGroupOffsets(r *request, req *kmsg.DescribeShareGroupOffsetsRequest) kmsg.Response {
	type (
		askedGroup = kmsg.DescribeShareGroupOffsetsRequestGroup
		askedTopic = kmsg.DescribeShareGroupOffsetsRequestGroupTopic
		group      = kmsg.DescribeShareGroupOffsetsResponseGroup
		topic      = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	)
	fail := func(g *askedGroup, err error) group { return group{GroupID: g.GroupID, ErrorCode: r.code(err)} }
	failTopic := func(t *askedTopic, err error) topic {
		out := topic{Topic: t.Topic}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{
				Partition: p, StartOffset: -1, Lag: -1, ErrorCode: r.code(err), ErrorMessage: protocol.ErrorMessage(err),
			})
		}
		return out
	}
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	groups := onceEach(req.Groups, func(g *askedGroup) string { return g.GroupID })
	groups, resp.Groups = split(groups,
		func(g *askedGroup) error { return r.admitShareGroup(protocol.OpDescribe, g.GroupID) }, fail)
	if req.Groups = groups; len(groups) == 0 {
		return resp
	}
	denied, all := make([][]topic, len(groups)), make([]bool, len(groups))
	for n := range groups {
		if all[n] = groups[n].Topics == nil; !all[n] {
			var allowed []askedTopic
			allowed, denied[n] = split(groups[n].Topics,
				func(t *askedTopic) error { return r.requireTopic(protocol.OpDescribe, t.Topic) }, failTopic)
			groups[n].Topics = append([]askedTopic{}, allowed...) // nil would ask for all
		}
	}
	return coordinate(r, req, func(err error) kmsg.Response {
		resp.Groups = append(resp.Groups, failAll(groups, err, fail)...)
		return resp
	}, func(described *kmsg.DescribeShareGroupOffsetsResponse) kmsg.Response {
		for n, g := range described.Groups {
			r.call.Reply.SetError(g.ErrorCode)
			if all[n] {
				g.Topics = slices.DeleteFunc(g.Topics,
					func(t topic) bool { return !r.mayTopic(protocol.OpDescribe, t.Topic) })
			} else if g.ErrorCode == 0 {
				g.Topics = append(g.Topics, denied[n]...)
			}
			resp.Groups = append(resp.Groups, g)
		}
		return resp
	})
}

// requireTopic returns TOPIC_AUTHORIZATION_FAILED unless the sender may do op to the topic.
func (r *request) requireTopic(op protocol.Operation, topic string) error {
	if !r.mayTopic(op, topic) {
		return kerr.TopicAuthorizationFailed
	}
	return nil
}
