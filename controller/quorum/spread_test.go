package quorum

import (
	"strings"
	"testing"

	"ottla/controller/image"
	"ottla/protocol"
)

// parseRoster reads members as TestPlan does, each followed by a colon and its rack. After the rack,
// - means drained, x decommissioned, and . stopping.
func parseRoster(t *testing.T, members string) *roster {
	t.Helper()
	g := &roster{Status: Status{RaftID: 101, Leads: true, LastIndex: 1000}, sites: map[uint64]site{}, quiet: true}
	for word := range strings.FieldsSeq(members) {
		member, rack, _ := strings.Cut(word, ":")
		m := parseMember(t, member)
		g.Members = append(g.Members, m)
		g.controllers = append(g.controllers, &image.Controller{ID: protocol.BrokerID(m.RaftID % 100), RaftID: m.RaftID})
		g.sites[m.RaftID] = site{rack: strings.TrimRight(rack, "-x."), drained: strings.Contains(rack, "-"),
			decommissioned: strings.Contains(rack, "x"), stopping: strings.Contains(rack, ".")}
	}
	return g
}

func TestVotersAreChosenByRackAndNotAmongDecommissionedNodes(t *testing.T) {
	for name, c := range map[string]struct{ members, plan string }{
		"grow":                     {"101v:a 102l:a 103l:b 104l:b 105l:c", "103: voter, 105: voter"},
		"replace":                  {"101v:a 102v:b 103v!:c 104l:a 105l:c", "105: voter, 103: learner"},
		"shrink":                   {"101v:a 102v:a 103v:b 104v:b 105v:c", "104: learner, 102: learner"},
		"swap":                     {"101v:a 102v:a 103v:b 104l:b 105l:c", "105: voter, 102: learner"},
		"no gain":                  {"101v:a 102v:a 103v:b 104l:b", ""},
		"a voter is silent":        {"101v:a 102v:a 103v?:b 104l:c", ""},
		"a voter stops":            {"101v:a 102v:a 103v:b. 104l:c", ""},
		"a voter has no rack":      {"101v 102v 103v:b 104l:c", ""},
		"unfit learners":           {"101v:a 102v:a 103v:b 104l 105l~:c 106l:c- 107l:cx 108l:c.", ""},
		"no growth onto a leaver":  {"101v 102l 103l:x", ""},
		"leavers go first":         {"101v 102v:x 103v:x 104v 105v", "103: learner, 102: learner"},
		"a slow learner is better": {"101v 102v 103v! 104l:x 105l~", ""},
		"a leaver as last resort":  {"101v 102v 103v! 104l:x 105l!", "104: voter, 103: learner"},
	} {
		g := parseRoster(t, c.members)
		changes := g.plan(3)
		if got := tell(changes); got != c.plan {
			t.Errorf("%s: %q, want %q", name, got, c.plan)
		}
		if again := g.after(changes...).plan(3); again != nil {
			t.Errorf("%s: a second change follows: %v", name, again)
		}
	}
}

func TestNoVoteMovesSoonAfterARegistration(t *testing.T) {
	g := parseRoster(t, "101v:a 102v:a 103v:b 104l:c")
	g.quiet = false
	if changes := g.plan(3); changes != nil {
		t.Error(changes)
	}
}

func TestARemovalIsRefusedOrLasts(t *testing.T) {
	for members, want := range map[string]string{
		"101v:a 102v:b 103v:c 104l:a":        "",
		"101v:a 102v:b 103v:c- 104l:a":       "104: voter, 103: learner",
		"101v:a 102v:b 103v:c 104l:a 105l:c": "105: voter, 103: learner",
		"101v 102v 103v 104l:x":              "",
		"101v 102v 103v 104l:x 105l":         "105: voter, 103: learner",
	} {
		g := parseRoster(t, members)
		changes, err := g.removing(103, "3")
		if tell(changes) != want || (err != nil) != (want == "") || g.after(changes...).plan(3) != nil {
			t.Errorf("%s: %q, %v, want %q", members, tell(changes), err, want)
		}
	}
}
