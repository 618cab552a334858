package handlers

// CreateDelegationToken (key 38), versions 0 to 3: issues a token that logs in as its owner (KIP-48).
//
//	v2  flexible
//	v3  another user as the owner (KIP-373), which needs CreateTokens on that user
//
// Differs from Apache Kafka: the owner must be of type User, like the renewers.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/sasl"
)

func createDelegationToken(r *request, req *kmsg.CreateDelegationTokenRequest) kmsg.Response {
	requester := r.principal()
	owner := sasl.TokenOwner(req, requester)
	fail := func(err error) kmsg.Response {
		resp := kmsg.NewPtrCreateDelegationTokenResponse()
		resp.ErrorCode, resp.PrincipalType, resp.PrincipalName = r.code(err), owner.Type, owner.Name
		resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = requester.Type, requester.Name
		resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = noTimestamp, noTimestamp, noTimestamp
		return resp
	}
	switch {
	case !r.mayUseTokens():
		return fail(kerr.DelegationTokenRequestNotAllowed)
	case requester.Groups != "" && r.Owners != nil && r.Owners.DeniesGroupOfToken(requester):
		return fail(kerr.DelegationTokenRequestNotAllowed) // a login with the new token would be in none of the groups
	case owner.WithoutGroups() != requester.WithoutGroups() &&
		!r.may(protocol.OpCreateTokens, protocol.ResourceUser, owner.String()):
		return fail(kerr.DelegationTokenAuthorizationFailed)
	}
	return submit(r, int32(defaultTimeout.Milliseconds()), req,
		func(resp *kmsg.CreateDelegationTokenResponse, err error) kmsg.Response {
			if err != nil {
				return fail(err)
			}
			r.call.Reply.SetError(resp.ErrorCode)
			return resp
		})
}
