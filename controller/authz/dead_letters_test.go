package authz

import (
	"strings"
	"testing"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
	"ottla/protocol/acl"
)

func TestDeadLettersGiveNobodyMoreThanTheACLs(t *testing.T) {
	rule := func(on protocol.ResourceType, name string, op protocol.Operation) acl.ACL {
		return acl.ACL{
			Pattern: acl.Pattern{Resource: on, Type: acl.Prefixed, Name: name},
			Entry:   acl.Entry{Principal: "User:alice", Host: "*", Operation: op, Permission: acl.Allow},
		}
	}
	var (
		alter        = rule(protocol.ResourceGroup, "g", protocol.OpAlterConfigs)
		readSource   = rule(protocol.ResourceTopic, "source", protocol.OpRead)
		readLetters  = rule(protocol.ResourceTopic, "dlq.", protocol.OpRead)
		write        = rule(protocol.ResourceTopic, "dlq.", protocol.OpWrite)
		allOfLetters = rule(protocol.ResourceTopic, "dlq.", protocol.OpAll)
		nobody       protocol.Principal
	)
	denyWrite, readFromOneHost, everyoneReadsLetters := write, readSource, readLetters
	denyWrite.Permission, readFromOneHost.Host, everyoneReadsLetters.Principal = acl.Deny, "10.0.0.0/8", acl.Everyone
	mirror, everyoneWrites := protocol.Principal{Type: state.PrincipalType, Name: "old"}, write
	everyoneWrites.Principal = acl.Everyone
	for name, c := range map[string]struct {
		owner     protocol.Principal
		acls      []acl.ACL
		positions bool
		want      string
	}{
		"an owner with both rights":      {owner: alice, acls: []acl.ACL{readSource, write}},
		"rights from one host":           {owner: alice, acls: []acl.ACL{readFromOneHost, write}},
		"an owner without Read":          {owner: alice, acls: []acl.ACL{write}, want: `lacks Read on topic "source"`},
		"positions need no Read":         {owner: alice, acls: []acl.ACL{alter, allOfLetters}, positions: true},
		"an owner without Write":         {owner: alice, acls: []acl.ACL{readSource}, want: `lacks Write on topic "dlq.g"`},
		"Write is denied":                {owner: alice, acls: []acl.ACL{readSource, allOfLetters, denyWrite}, want: "Write"},
		"no owner":                       {owner: nobody, acls: []acl.ACL{alter, readSource, readLetters}},
		"no owner, and Read was revoked": {owner: nobody, acls: []acl.ACL{alter, readLetters}, want: "User:alice may alter"},
		"another user may alter":         {owner: admin, acls: []acl.ACL{alter, everyoneReadsLetters}, want: "User:alice may"},
		"a reader of the letters alone":  {owner: admin, acls: []acl.ACL{readLetters}},
		"copied from a user with a deny": {
			owner: mirror, acls: []acl.ACL{everyoneWrites, denyWrite}, positions: true, want: "lacks Write",
		},
	} {
		img := apply(image.Empty(), false, c.acls...)
		if c.owner != nobody {
			img, _ = img.Apply(img.Offset()+1, 1, img.DeadLetterOwnerRecords("g", "dlq.g", c.owner))
		}
		a := New(Settings{SuperUsers: []protocol.Principal{admin}}, func() *image.Image { return img })
		err := a.CheckDeadLetters("g", "source", "dlq.g", !c.positions)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
