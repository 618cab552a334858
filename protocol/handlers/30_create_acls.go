package handlers

// CreateACLs (key 30), versions 0 to 3 as DescribeACLs: adds ACLs (KIP-140). The controller validates
// each one and adds the valid ones atomically. They are in force on this node when it answers.
// The owner of a team may add ACLs inside its prefix. One beyond it fails the whole request.
//
// Differs from Apache Kafka: an ACL with the code ANY, MATCH or an unknown one is INVALID_REQUEST,
// where Kafka fails the whole request with UNKNOWN_SERVER_ERROR or closes the connection. A denial for a
// super user succeeds with a message that it has no effect, which Kafka's clients ignore.

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/acl"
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
	s, err := r.checkACLAccess(protocol.OpAlter, "No Authorizer is configured.")
	for i := 0; i < len(req.Creations) && err == nil; i++ {
		err = s.checkACLChange(acl.FromCreation(&req.Creations[i]))
	}
	if err != nil {
		return fail(err)
	}
	return submit(r, int32(defaultTimeout.Milliseconds()), req, func(resp *kmsg.CreateACLsResponse, err error) kmsg.Response {
		if err != nil {
			return fail(err)
		}
		for i := range resp.Results {
			r.call.Reply.SetError(resp.Results[i].ErrorCode)
		}
		if s.wholeCluster {
			r.warnOfSuperUsers(req, resp)
		}
		return resp
	})
}

// warnOfSuperUsers marks the added denials whose principal is in this node's super.users, and logs the
// first. This reveals nothing to the caller, who may alter the cluster and so may do everything.
func (r *request) warnOfSuperUsers(req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	if len(resp.Results) != len(req.Creations) {
		return
	}
	logged := false
	for i, a := range req.Creations {
		kind, name, _ := strings.Cut(a.Principal, ":")
		if a.PermissionType != kmsg.ACLPermissionTypeDeny || resp.Results[i].ErrorCode != 0 ||
			!r.Authorizer.IsSuperUser(protocol.Principal{Type: kind, Name: name}) {
			continue
		}
		resp.Results[i].ErrorMessage = new("the denial has no effect while " + a.Principal + " is in super.users")
		if !logged {
			logged = true
			r.Logger.Warn("a new ACL denies nothing while its principal is in super.users", "principal", a.Principal)
		}
	}
}
