package handlers

// AlterShareGroupOffsets (key 91), version 0: sets the start offsets of a share group without members,
// and forgets what was delivered or acknowledged beyond them (KIP-932). It creates a missing group.
//
// Needs Read on the group and on each topic.
//
// Differs from Apache Kafka: the group epoch rises, and an offset below -1 is INVALID_REQUEST. See also
// protocol.KeepShareOffsetsTag.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func alterShareGroupOffsets(r *request, req *kmsg.AlterShareGroupOffsetsRequest) kmsg.Response {
	type asked = kmsg.AlterShareGroupOffsetsRequestTopic
	fail := func(err error) kmsg.Response {
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: r.code(err), ErrorMessage: protocol.ErrorMessage(err)}
	}
	if err := r.admitShareGroup(protocol.OpRead, req.GroupID); err != nil {
		return fail(err)
	}
	allowed, denied := split(req.Topics, func(t *asked) error { return r.requireTopic(protocol.OpRead, t.Topic) },
		func(t *asked, err error) kmsg.AlterShareGroupOffsetsResponseTopic {
			out := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				out.Partitions = append(out.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{
					Partition: p.Partition, ErrorCode: r.code(err), ErrorMessage: protocol.ErrorMessage(err),
				})
			}
			return out
		})
	req.Topics = allowed
	type response = kmsg.AlterShareGroupOffsetsResponse
	code := func(resp *response) int16 { return resp.ErrorCode }
	return coordinatePatiently(r, req.GroupID, req, code, fail, func(resp *response) kmsg.Response {
		if r.call.Reply.SetError(resp.ErrorCode); resp.ErrorCode == 0 {
			resp.Topics = append(denied, resp.Topics...)
		}
		return resp
	})
}
