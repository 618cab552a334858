package handlers

// ShareGroupDescribe (key 77), version 1: epochs, members and assignments of share groups (KIP-932). A
// group of another type is GROUP_ID_NOT_FOUND.
//
// Needs Describe on each group; those that the sender may not describe come first. A group that is
// assigned a topic that the sender may not describe is TOPIC_AUTHORIZATION_FAILED.
//
// Differs from Apache Kafka: a group that is named twice is described once.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func shareGroupDescribe(r *request, req *kmsg.ShareGroupDescribeRequest) kmsg.Response {
	fail := func(group *string, err error) kmsg.ShareGroupDescribeResponseGroup {
		g := kmsg.NewShareGroupDescribeResponseGroup()
		g.GroupID, g.ErrorCode = *group, r.code(err)
		return g
	}
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	groups := onceEach(req.GroupIDs, func(group *string) string { return *group })
	groups, resp.Groups = split(groups,
		func(group *string) error { return r.admitShareGroup(protocol.OpDescribe, *group) }, fail)
	if req.GroupIDs = groups; len(groups) == 0 {
		return resp
	}
	return coordinate(r, req, func(err error) kmsg.Response {
		resp.Groups = append(resp.Groups, failAll(groups, err, fail)...)
		return resp
	}, func(described *kmsg.ShareGroupDescribeResponse) kmsg.Response {
		for _, g := range described.Groups {
			r.call.Reply.SetError(g.ErrorCode)
			switch {
			case !r.mayDescribeAll(assignedShareTopics(g.Members)):
				g = fail(&g.GroupID, kerr.TopicAuthorizationFailed)
				g.ErrorMessage = new("The group has described topic(s) that the client is not authorized to describe.")
			case req.IncludeAuthorizedOperations && g.ErrorCode == 0:
				g.AuthorizedOperations = r.operations(protocol.Resource{Type: protocol.ResourceGroup, Name: g.GroupID})
			}
			resp.Groups = append(resp.Groups, g)
		}
		return resp
	})
}

func assignedShareTopics(members []kmsg.ShareGroupDescribeResponseGroupMember) (topics topicSet) {
	for _, m := range members {
		for _, t := range m.Assignment.TopicPartitions {
			topics.add(t.Topic)
		}
	}
	return topics
}
