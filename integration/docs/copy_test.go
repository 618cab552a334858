package docs

import "testing"

func TestCopyingRecords(t *testing.T) {
	runSections(t, newShell(t), gettingStarted+" docs/use/copy.md", "Start a node", "Copying records",
		"Edit records on the way")
}
