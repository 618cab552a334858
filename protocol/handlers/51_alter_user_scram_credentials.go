package handlers

// AlterUserSCRAMCredentials (key 51), version 0: sets and deletes SCRAM credentials (KIP-554).
// It needs Alter on the cluster, or the users' team, and the active controller decides. The response has
// no error of its own, so an error about the whole request is repeated for each user.
//
// With ottla's tagged field it creates or deletes access keys instead (internal/meta/accesskey).
// Deleting a user's last SCRAM credential deletes its access keys too.

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/accesskey"
	"ottla/protocol"
)

func alterUserSCRAMCredentials(r *request, req *kmsg.AlterUserSCRAMCredentialsRequest) kmsg.Response {
	users := changedUsers(req)
	fail := func(err error) kmsg.Response {
		resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
		for _, user := range users {
			resp.Results = append(resp.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{
				User: user, ErrorCode: r.code(err), ErrorMessage: protocol.ErrorMessage(err),
			})
		}
		return resp
	}
	s, err := r.reachOf(protocol.OpAlter)
	for i := 0; i < len(users) && err == nil; i++ {
		err = s.checkPrincipalChange("User", users[i])
	}
	if err != nil {
		return fail(err)
	}
	for i := range req.Upsertions { // these point into the frame, which is reused
		u := &req.Upsertions[i]
		u.Salt, u.SaltedPassword = bytes.Clone(u.Salt), bytes.Clone(u.SaltedPassword)
	}
	return submit(r, int32(defaultTimeout.Milliseconds()), req,
		func(resp *kmsg.AlterUserSCRAMCredentialsResponse, err error) kmsg.Response {
			if err != nil {
				return fail(err)
			}
			for _, result := range resp.Results {
				r.call.Reply.SetError(result.ErrorCode)
			}
			return resp
		})
}

// changedUsers returns each user that a request names, sorted.
func changedUsers(req *kmsg.AlterUserSCRAMCredentialsRequest) (users []string) {
	for _, d := range req.Deletions {
		users = append(users, d.Name)
	}
	for _, u := range req.Upsertions {
		users = append(users, u.Name)
	}
	if change, found, _ := accesskey.Read[accesskey.Change](&req.UnknownTags); found { // even a malformed one
		users = append(users, change.User)
	}
	slices.Sort(users)
	return slices.Compact(users)
}
