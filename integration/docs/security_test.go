package docs

import (
	"strings"
	"testing"
)

func TestSecurityFromNothingToThreeNodes(t *testing.T) {
	s := newShell(t)
	runSections(t, s, "docs/security.md", "Create the cluster", "Add a user", "Keep it running")
	runSections(t, s, "docs/authorization.md", "Managing ACLs")
	for _, node := range []string{"1", "2", "3"} {
		if log := s.run(t, "cat node-"+node+".log"); strings.Contains(log, "level=ERROR") {
			t.Errorf("node %s logged an error:\n%s", node, log)
		}
	}
}
