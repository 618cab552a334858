package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/protocol"
)

func TestARefusalNamesTheUserUnlessThatAllowsEverybody(t *testing.T) {
	denied := admin.Cannot("delete topic t", kerr.TopicAuthorizationFailed, "")
	for user, want := range map[string]string{
		"alice": "alice", "CN=a b": "'CN=a b'", "-a": "User:-a", "$(a)\x01": `$'\x24\x28\x61\x29\x01'`,
		"*": "PRINCIPAL", "ANONYMOUS": "PRINCIPAL",
	} {
		r := &request{caller: Caller{Principal: protocol.Principal{Type: "User", Name: user}}}
		if got := r.problemOf(denied).Text; !strings.Contains(got, "ottla acl allow "+want+" delete topic/t") {
			t.Errorf("%q is told: %s", user, got)
		}
	}
}
