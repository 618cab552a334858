package handlers

// ConsumerGroupDescribe (key 69), versions 0 and 1: epochs, members and assignments of consumer groups
// (KIP-848). A group of another type is GROUP_ID_NOT_FOUND.
//
//	v0  as above
//	v1  whether a member uses the classic protocol (KIP-1099)
//
// Needs Describe on each group, else its error is GROUP_AUTHORIZATION_FAILED; those groups come first.
// A group that is assigned a topic that the caller may not describe is TOPIC_AUTHORIZATION_FAILED.
//
// Differs from Apache Kafka: a group that is named twice is answered once.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func consumerGroupDescribe(r *request, req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	fail := func(group *string, err error) kmsg.ConsumerGroupDescribeResponseGroup {
		g := kmsg.NewConsumerGroupDescribeResponseGroup()
		g.Group, g.ErrorCode = *group, r.code(err)
		return g
	}
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	var rest []string
	rest, resp.Groups = split(onceEach(req.Groups, func(group *string) string { return *group }), func(group *string) error {
		if !r.mayGroup(protocol.OpDescribe, *group) {
			return kerr.GroupAuthorizationFailed
		}
		return nil
	}, fail)
	if req.Groups = rest; len(rest) == 0 {
		return resp
	}
	return coordinate(r, req,
		func(err error) kmsg.Response {
			resp.Groups = append(resp.Groups, failAll(rest, err, fail)...)
			return resp
		},
		func(described *kmsg.ConsumerGroupDescribeResponse) kmsg.Response {
			for _, g := range described.Groups {
				r.call.Reply.SetError(g.ErrorCode)
				if !r.mayDescribeAssigned(g.Members) {
					g = fail(&g.Group, kerr.TopicAuthorizationFailed)
					g.ErrorMessage = new("The group has described topic(s) that the client is not authorized to describe.")
				}
				if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
					g.AuthorizedOperations = r.operations(protocol.Resource{Type: protocol.ResourceGroup, Name: g.Group})
				}
				resp.Groups = append(resp.Groups, g)
			}
			return resp
		})
}

func (r *request) mayDescribeAssigned(members []kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
	checked := map[string]bool{}
	for _, m := range members {
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			if !checked[t.Topic] && !r.mayTopic(protocol.OpDescribe, t.Topic) {
				return false
			}
			checked[t.Topic] = true
		}
	}
	return true
}
