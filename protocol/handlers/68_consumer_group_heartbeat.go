package handlers

// ConsumerGroupHeartbeat (key 68), versions 0 and 1: a member of a consumer group joins, stays or
// leaves, reports its partitions and learns its assignment (KIP-848).
//
//	v0  the coordinator generates the member id
//	v1  the client generates it (KIP-1082); subscription by regular expression
//
// Needs Read on the group and Describe on each topic that it names. A regular expression matches only
// topics that the member may describe.
//
// Differs from Apache Kafka: the heartbeat interval is shorter during a rebalance, and a static member
// may repeat its join with the same member id.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func consumerGroupHeartbeat(r *request, req *kmsg.ConsumerGroupHeartbeatRequest) kmsg.Response {
	fail := func(err error) kmsg.Response {
		return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: r.code(err)}
	}
	if !r.mayGroup(protocol.OpRead, req.Group) {
		return fail(kerr.GroupAuthorizationFailed)
	}
	for _, topic := range req.SubscribedTopicNames {
		if !r.mayTopic(protocol.OpDescribe, topic) {
			return fail(kerr.TopicAuthorizationFailed)
		}
	}
	to := &heartbeatSender{r.Groups, r.requesterOf(r.call)}
	return submitTo(r, to, r.groupWriteDeadline(), req, fail,
		func(resp *kmsg.ConsumerGroupHeartbeatResponse) kmsg.Response {
			r.call.Reply.SetError(resp.ErrorCode)
			return resp
		})
}

// heartbeatSender submits a heartbeat with its sender's permissions.
type heartbeatSender struct {
	groups Groups
	requester
}

func (s *heartbeatSender) Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response)) {
	s.groups.ConsumerHeartbeat(c, req.(*kmsg.ConsumerGroupHeartbeatRequest), s.mayDescribe, done)
}

func (q *requester) mayDescribe(topic string) bool {
	return q.permits(protocol.OpDescribe, protocol.Resource{Type: protocol.ResourceTopic, Name: topic})
}
