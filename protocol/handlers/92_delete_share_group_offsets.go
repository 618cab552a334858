package handlers

// DeleteShareGroupOffsets (key 92), version 0: deletes the state that a share group without members has
// for topics (KIP-932). The group then starts at share.auto.offset.reset again.
//
// Needs Delete on the group and Read on each topic.
//
// Differs from Apache Kafka: a deletion that fails halfway is completed in the background.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func deleteShareGroupOffsets(r *request, req *kmsg.DeleteShareGroupOffsetsRequest) kmsg.Response {
	type asked = kmsg.DeleteShareGroupOffsetsRequestTopic
	fail := func(err error) kmsg.Response {
		return &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: r.code(err), ErrorMessage: protocol.ErrorMessage(err)}
	}
	if err := r.admitShareGroup(protocol.OpDelete, req.GroupID); err != nil {
		return fail(err)
	}
	allowed, denied := split(req.Topics, func(t *asked) error { return r.requireTopic(protocol.OpRead, t.Topic) },
		func(t *asked, err error) kmsg.DeleteShareGroupOffsetsResponseTopic {
			return kmsg.DeleteShareGroupOffsetsResponseTopic{
				Topic: t.Topic, ErrorCode: r.code(err), ErrorMessage: protocol.ErrorMessage(err),
			}
		})
	req.Topics = allowed
	return coordinate(r, req, fail, func(resp *kmsg.DeleteShareGroupOffsetsResponse) kmsg.Response {
		if r.call.Reply.SetError(resp.ErrorCode); resp.ErrorCode == 0 {
			resp.Topics = append(denied, resp.Topics...)
		}
		return resp
	})
}
