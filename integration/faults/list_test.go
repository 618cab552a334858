//go:build faults

package faults

import (
	"fmt"
	"strings"
	"testing"
)

// CASE selects by id, ignoring case, so an id must name one case. With -v the test lists them all.
func TestCaseIDs(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range catalogue() {
		id := strings.ToLower(c.id)
		if seen[id] || id == "" || strings.ContainsAny(id, ", ") {
			t.Errorf("the case id %q is used twice or cannot be given in CASE", c.id)
		}
		seen[id] = true
		note := ""
		if c.named {
			note = " (runs only when CASE names it)"
		}
		fmt.Printf("%-17s %s%s\n", c.id, c.name, note)
	}
}
