package sasl

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestClaimedGroups(t *testing.T) {
	for _, c := range []struct{ payload, claim, want string }{
		{`{"groups":["b","/a","b","",7]}`, "groups", "a b"},
		{`{"groups":"one"}`, "groups", "one"},
		{`{"realm_access":{"roles":["r"]}}`, "realm_access.roles", "r"},
		{`{"https://acme.org/groups":["g"]}`, "https://acme.org/groups", "g"},
		{`{"groups":["a"]}`, "roles.of", ""},
		{`{"":["a"]}`, "", ""},
		{`{"groups":["a\u0000b"]}`, "groups", "error"},
		{`{"groups":["` + strings.Repeat("x", 50_000) + `"]}`, "groups", "error"},
	} {
		var payload map[string]any
		if err := json.Unmarshal([]byte(c.payload), &payload); err != nil {
			t.Fatal(err)
		}
		groups, err := ClaimedGroups(payload, c.claim)
		got := strings.Join(groups.Names(), " ")
		if err != nil {
			got = "error"
		}
		if got != c.want {
			t.Errorf("%s of %.60s: got %q, want %q", c.claim, c.payload, got, c.want)
		}
	}
}
