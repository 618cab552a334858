package docs

import "testing"

func TestCopyingRecords(t *testing.T) {
	runSections(t, newShell(t), gettingStarted+" docs/use/copy.md", "Start a node", "Copying records",
		"Edit records on the way")
}

func TestRepartition(t *testing.T) {
	runSections(t, newShell(t), gettingStarted+" docs/use/incidents.md", "Start a node", "Change the number of partitions")
}
