package handlers

// CreateACLs (key 30), versions 1 to 3 as DescribeACLs: adds ACLs (KIP-140). The controller validates
// each one and adds the valid ones atomically. They are in force on this node when it answers.
//
// Differs from Apache Kafka: an ACL with the code ANY, MATCH or an unknown one is INVALID_REQUEST,
// where Kafka fails the whole request with UNKNOWN_SERVER_ERROR or closes the connection.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func createACLs(r *request, req *kmsg.CreateACLsRequest) kmsg.Response {
	fail := func(err error) kmsg.Response {
		resp := kmsg.NewPtrCreateACLsResponse()
		for range req.Creations {
			resp.Results = append(resp.Results,
				kmsg.CreateACLsResponseResult{ErrorCode: r.code(err), ErrorMessage: protocol.ErrorMessage(err)})
		}
		return resp
	}
	if err := r.checkACLAccess(protocol.OpAlter, "No Authorizer is configured."); err != nil {
		return fail(err)
	}
	return submit(r, int32(defaultTimeout.Milliseconds()), req, func(resp *kmsg.CreateACLsResponse, err error) kmsg.Response {
		if err != nil {
			return fail(err)
		}
		for i := range resp.Results {
			r.call.Reply.SetError(resp.Results[i].ErrorCode)
		}
		return resp
	})
}
