package rest

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/meta/report"
	"ottla/protocol"
)

func TestTheNoticeNamesTheLatestGroupsThatTheCallerMayDescribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var groups groupsAtRisk
		for _, step := range []struct {
			wait      time.Duration
			add, want string
		}{
			{0, "", ""},
			{0, "b a\x1b b", `"a\x1b", "b"`},
			{40 * time.Minute, "secret1 b secret2", `"a\x1b", "b", (hidden)`},
			{40 * time.Minute, "", `"b", (hidden)`},
			{0, "9 8 7 6 5 4 3 2 1 0", `"0", "1", "2", "3", "4", "5", "6", "7", "8", "9", and more`},
			{40 * time.Minute, "", `"0", "1", "2", "3", "4", "5", "6", "7", "8", "9"`},
			{40 * time.Minute, "", ""},
		} {
			time.Sleep(step.wait)
			for name := range strings.FieldsSeq(step.add) {
				groups.add(name)
			}
			var node report.Node
			groups.report(&node, nil, func(r protocol.Resource) bool { return !strings.HasPrefix(r.Name, "secret") })
			named := len(node.Risks) == 1 && strings.Contains(node.Risks[0].Message, "hour: "+step.want+". ")
			if !named && (step.want != "" || len(node.Risks) > 0) {
				t.Errorf("%+v: got %v", step, node.Risks)
			}
		}
	})
}
