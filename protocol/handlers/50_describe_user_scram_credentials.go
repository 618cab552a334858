package handlers

// DescribeUserSCRAMCredentials (key 50), version 0: the mechanisms and iteration counts of SCRAM
// users (KIP-554). It never returns a salt or a key. It needs Describe on the cluster. For the owner
// of a team, only the team's users exist.
//
// Without names it describes every user. A named user without a credential gets RESOURCE_NOT_FOUND,
// and one that is named twice DUPLICATE_RESOURCE.
//
// With ottla's tagged field it lists access keys instead, without their secrets (internal/meta/accesskey).

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/accesskey"
	"ottla/protocol"
	"ottla/protocol/sasl"
)

func describeUserSCRAMCredentials(r *request, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	type in = kmsg.DescribeUserSCRAMCredentialsRequestUser
	type info = kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	s, err := r.reachOf(protocol.OpDescribe)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
		for range req.Users { // without names, as in Kafka
			resp.Results = append(resp.Results, kmsg.DescribeUserSCRAMCredentialsResponseResult{
				ErrorCode: resp.ErrorCode, ErrorMessage: resp.ErrorMessage,
			})
		}
		return resp
	}
	switch filter, found, err := accesskey.Read[accesskey.Filter](&req.UnknownTags); {
	case err != nil:
		resp.ErrorCode, resp.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
		return resp
	case found:
		accesskey.Write(&resp.UnknownTags, describeAccessKeys(s, filter))
		return resp
	}
	resp.ErrorMessage = new("") // Kafka sends an empty message, not null
	img, users := r.Controller.Image(), req.Users
	twice := repeated(users, func(u *in) string { return u.Name })
	if len(users) == 0 {
		for _, c := range img.ScramCredentials() {
			if s.hasName(c.User) {
				users = append(users, in{Name: c.User})
			}
		}
	}
	for _, user := range onceEach(users, func(u *in) string { return u.Name }) {
		result := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
		result.User, result.ErrorMessage = user.Name, new("")
		isShown := s.hasName(user.Name) && !twice[user.Name]
		for _, mechanism := range []sasl.ScramMechanism{sasl.SHA256, sasl.SHA512} {
			if c := img.ScramCredential(user.Name, int8(mechanism)); c != nil && isShown {
				result.CredentialInfos = append(result.CredentialInfos,
					info{Mechanism: c.Mechanism, Iterations: c.Iterations})
			}
		}
		if len(result.CredentialInfos) == 0 {
			err := protocol.Errorf(kerr.ResourceNotFound,
				"Attempt to describe a user credential that does not exist: %s", user.Name)
			switch {
			case !s.hasName(user.Name):
				err = protocol.Errorf(kerr.ClusterAuthorizationFailed,
					protocol.BeyondTeam+"user %s is outside your teams.", user.Name)
			case twice[user.Name]:
				err = protocol.Errorf(kerr.DuplicateResource,
					"Cannot describe SCRAM credentials for the same user twice in a single request: %s", user.Name)
			}
			result.ErrorCode, result.ErrorMessage = r.code(err), protocol.ErrorMessage(err)
		}
		resp.Results = append(resp.Results, result)
	}
	return resp
}

func describeAccessKeys(s reach, filter accesskey.Filter) (keys []accesskey.Description) {
	isShown := func(user, id string) bool { return filter.Matches(user, id) && s.hasName(user) }
	for _, k := range s.r.Controller.Image().AccessKeys(isShown) {
		keys = append(keys, accesskey.Description{User: k.User, ID: k.ID, CreatedMs: k.CreatedMs})
	}
	return keys
}
