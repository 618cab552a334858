package docs

import (
	"strings"
	"testing"
)

const (
	tieredPage       = "docs/use/tiered-storage.md"
	storeRestorePage = "docs/operate/recovery.md"
)

func TestTieredStorageFromTheShell(t *testing.T) {
	runSections(t, newShell(t), gettingStarted+" "+tieredPage+" docs/operate/recovery.md", "Start a node",
		"Start on one node", "Switching on and off", "1. Find what is missing")
}

// TestTieredStorageRestores follows the steps that the page gives in prose too.
func TestTieredStorageRestores(t *testing.T) {
	commands := func(page, heading string) (script string) {
		_, blocks := parse(read(t, page))
		for _, b := range blocks {
			if b.heading == heading && b.language == "sh" {
				script += b.text
			}
		}
		return script
	}
	out := newShell(t).run(t, commands(gettingStarted, "Start a node")+commands(tieredPage, "Start on one node")+
		commands(gettingStarted, "Stop the node")+"{\n"+commands(storeRestorePage, "2. Read what would be lost")+
		commands(storeRestorePage, "3. Restore one node")+`} > report
		eval "$(grep '^  ottla serve' report)" > restored.log 2>&1 &
		ottla cluster health --wait 60s
		echo "read $(ottla consume orders --exit-at-end | grep -c .) records"`)
	if !strings.Contains(out, "read 1000 records") {
		t.Errorf("the restored node lacks records:\n%s", out)
	}
}

func TestDisklessTopicsFromTheShell(t *testing.T) {
	runSections(t, newShell(t), gettingStarted+" docs/use/diskless.md", "Start a node", "Try it", "Switching on and off")
}
