package console

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/protocol"
)

func TestARefusalNamesTheUserUnlessThatAllowsEverybody(t *testing.T) {
	denied := admin.ToDelete.Topic("t").Cannot("delete topic", kerr.TopicAuthorizationFailed, "")
	for user, want := range map[string]string{
		"alice": "alice", "CN=a b": "'CN=a b'", "-a": "User:-a", "$(a)\x01": `$'\x24\x28\x61\x29\x01'`,
		"*": "PRINCIPAL", "ANONYMOUS": "PRINCIPAL",
	} {
		r := &request{caller: Caller{Principal: protocol.Principal{Type: "User", Name: user}}}
		p := r.problemOf(denied)
		if !strings.Contains(p.Text, "ottla acl allow "+want+" delete topic/t") {
			t.Errorf("%q is told: %s", user, p.Text)
		}
		shown := markdown(actionLinks.advise(p.Text, p.Remedies))
		if !strings.Contains(shown, "[add an ACL]") || strings.Contains(shown, "?principal=") == (want == "PRINCIPAL") {
			t.Errorf("%q is shown: %s", user, shown)
		}
	}
}
