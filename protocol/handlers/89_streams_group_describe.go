package handlers

// StreamsGroupDescribe (key 89), versions 0 and 1: topology, members and tasks of streams groups
// (KIP-1071).
//
//	v0  as above
//	v1  the assignor's name, and the topology's description (KIP-1331), which is always NOT_STORED
//
// The sender needs Describe on each group and on all topics of its topology. Groups that it may not
// describe come first. Differs from Apache Kafka: a group that is named twice is described once.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func streamsGroupDescribe(r *request, req *kmsg.StreamsGroupDescribeRequest) kmsg.Response {
	type described = kmsg.StreamsGroupDescribeResponseGroup
	fail := func(group *string, err error) described {
		g := kmsg.NewStreamsGroupDescribeResponseGroup()
		g.Group, g.ErrorCode = *group, r.code(err)
		return g
	}
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	groups := onceEach(req.Groups, func(group *string) string { return *group })
	if err := r.streamsEnabled(); err != nil {
		resp.Groups = failAll(groups, err, fail)
		return resp
	}
	groups, resp.Groups = split(groups, func(group *string) error {
		if !r.mayGroup(protocol.OpDescribe, *group) {
			return kerr.GroupAuthorizationFailed
		}
		return nil
	}, fail)
	if req.Groups = groups; len(groups) == 0 {
		return resp
	}
	return coordinate(r, req, func(err error) kmsg.Response {
		resp.Groups = append(resp.Groups, failAll(groups, err, fail)...)
		return resp
	}, func(decided *kmsg.StreamsGroupDescribeResponse) kmsg.Response {
		for _, g := range decided.Groups {
			r.call.Reply.SetError(g.ErrorCode)
			switch {
			case !r.mayDescribeAll(topicsOfTopology(g.Topology)):
				g = fail(&g.Group, kerr.TopicAuthorizationFailed)
				g.ErrorMessage = new("The described group uses topics that the client is not authorized to describe.")
			case req.IncludeAuthorizedOperations && g.ErrorCode == 0:
				g.AuthorizedOperations = r.operations(protocol.Resource{Type: protocol.ResourceGroup, Name: g.Group})
			}
			resp.Groups = append(resp.Groups, g)
		}
		return resp
	})
}

func topicsOfTopology(t *kmsg.StreamsGroupDescribeResponseGroupTopology) (topics topicSet) {
	if t != nil {
		for _, s := range t.Subtopologies {
			topics.addSubtopology(s.SourceTopics, s.RepartitionSinkTopics, s.RepartitionSourceTopics, s.StateChangelogTopics)
		}
	}
	return topics
}
