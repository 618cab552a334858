package handlers

// ShareGroupHeartbeat (key 76), version 1: a member of a share group joins, stays or leaves, and learns
// its assignment (KIP-932).
//
// Needs Read on the group and Describe on each topic that it names. A topic with ottla.retention=until-finished
// needs Read, because its subscribers decide which records it keeps. A client that names its zone cannot
// subscribe to a diskless topic: INVALID_REQUEST.
//
// Differs from Apache Kafka: the response to a group's first join waits for the partitions' state and
// already has the assignment, and the heartbeat interval is shorter while an assignment is pending.

import (
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/config"
)

// maxShareMemberID is the length of a UUID as text, in characters.
const maxShareMemberID = 36

// admitShareGroup checks that share groups are enabled, and that the sender may do op to the group.
func (r *request) admitShareGroup(op protocol.Operation, group string) error {
	switch {
	case r.Controller.Image().Feature(protocol.ShareFeature) < protocol.ShareGroupsLevel:
		return protocol.Errorf(kerr.UnsupportedVersion, "Share groups need level 1 of %s. After an upgrade, "+
			"run `ottla cluster finalize`.", protocol.ShareFeature)
	case !r.mayGroup(op, group):
		return kerr.GroupAuthorizationFailed
	}
	return nil
}

func (r *request) maySubscribeShareGroup(topics []string) bool {
	img := r.Controller.Image()
	return r.mayDescribeAll(topicSet{names: topics}) && !slices.ContainsFunc(topics, func(topic string) bool {
		return config.UntilFinished(img.Config(config.Topic, topic)) && !r.mayTopic(protocol.OpRead, topic)
	})
}

func shareGroupHeartbeat(r *request, req *kmsg.ShareGroupHeartbeatRequest) kmsg.Response {
	fail := func(err error) kmsg.Response {
		resp := &kmsg.ShareGroupHeartbeatResponse{ErrorCode: r.code(err)}
		if resp.ErrorCode == kerr.UnsupportedVersion.Code {
			resp.ErrorMessage = protocol.ErrorMessage(err)
		}
		return resp
	}
	if err := r.admitShareGroup(protocol.OpRead, req.GroupID); err != nil {
		return fail(err)
	}
	if req.MemberID == "" || utf8.RuneCountInString(req.MemberID) > maxShareMemberID {
		return fail(kerr.InvalidRequest)
	}
	if !r.maySubscribeShareGroup(req.SubscribedTopicNames) {
		return fail(kerr.TopicAuthorizationFailed)
	}
	img := r.Controller.Image()
	for _, name := range req.SubscribedTopicNames {
		if err := r.checkShareZone(img, img.Topic(name)); err != nil && req.MemberEpoch >= 0 { // it may still leave
			return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: r.code(err), ErrorMessage: protocol.ErrorMessage(err)}
		}
	}
	return coordinate(r, req, fail, func(resp *kmsg.ShareGroupHeartbeatResponse) kmsg.Response {
		r.call.Reply.SetError(resp.ErrorCode)
		return resp
	})
}
