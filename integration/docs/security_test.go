package docs

import (
	"strings"
	"testing"
)

func TestSecurityFromNothingToThreeNodes(t *testing.T) {
	s := newShell(t)
	runSections(t, s, "docs/operate/security.md docs/operate/authorization.md",
		"Create the cluster", "Add a user", "Keep it running", "Managing ACLs")
	for _, node := range []string{"1", "2", "3"} {
		if log := s.run(t, "cat node-"+node+".log"); strings.Contains(log, "level=ERROR") {
			t.Errorf("node %s logged an error:\n%s", node, log)
		}
	}
}

func TestATeamWorksAlone(t *testing.T) {
	runSections(t, newShell(t), "docs/operate/teams.md",
		"Create a team", "Work as an owner", "Answer an auditor", "Stop the node")
}
