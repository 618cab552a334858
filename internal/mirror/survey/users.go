package survey

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/accesskey"
	"ottla/protocol/acl"
	"ottla/protocol/sasl"
)

// allUsers has an empty list. A null list means the same, but Kafka does not answer it if the permission is missing.
func allUsers() *kmsg.DescribeUserSCRAMCredentialsRequest {
	return &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{}}
}

// readSCRAMUsers returns nothing if the source does not tell, as before Kafka 2.7 or without Describe on the cluster.
func readSCRAMUsers(ctx context.Context, from kmsg.Requestor) (users []string) {
	resp, err := allUsers().RequestWith(ctx, from)
	if err != nil {
		return nil
	}
	for _, r := range resp.Results {
		if r.ErrorCode == 0 {
			users = append(users, r.User)
		}
	}
	return users
}

// countAccessKeys returns 0 unless the source is an ottla that tells them.
func countAccessKeys(ctx context.Context, from kmsg.Requestor) int {
	req := allUsers()
	accesskey.Write(&req.UnknownTags, accesskey.Filter{})
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return 0
	}
	keys, _, err := accesskey.Read[[]accesskey.Description](&resp.UnknownTags)
	if err != nil {
		return 0
	}
	return len(keys)
}

// usersToCreate returns the source's SCRAM users and the users that ACLs allow something, unless they have a
// password here. The subject of a certificate needs none.
func (v *view) usersToCreate(scramUsers []string, chosen []acl.ACL) []string {
	users := slices.Clone(scramUsers)
	for _, a := range only(acl.Allow, chosen) {
		if name, ok := strings.CutPrefix(a.Principal, "User:"); ok && !strings.Contains(name, "CN=") {
			users = append(users, name)
		}
	}
	known := v.knownUsers()
	users = slices.DeleteFunc(users, func(name string) bool { return known[name] })
	slices.Sort(users)
	return slices.Compact(users)
}

func (v *view) knownUsers() map[string]bool {
	known := map[string]bool{acl.Wildcard: true, "ANONYMOUS": true}
	for _, c := range v.img.ScramCredentials() {
		known[c.User] = true
	}
	for name, text := range v.here.Static {
		if !strings.HasSuffix(name, "sasl.jaas.config") {
			continue
		}
		modules, err := sasl.ParseJAAS(text)
		if err != nil { // no listener uses it, or the node would not have started
			continue
		}
		for option := range modules[0].Options {
			if user, ok := strings.CutPrefix(option, "user_"); ok {
				known[user] = true
			}
		}
	}
	return known
}
