package docs

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/meta/finding"
)

func TestGeneratedFindingsReference(t *testing.T) {
	var areas []string
	items := map[string]string{}
	for _, r := range finding.Rows() {
		if items[r.Area()] == "" {
			areas = append(areas, r.Area())
		}
		severity := string(r.Severity)
		switch {
		case r.SetUp:
			severity += ", doctor only"
		case r.Passes && r.Severity != finding.Notice:
			severity += ", passes"
		}
		text := r.Meaning
		if r.Ends != "" {
			text += " Ends when " + r.Ends + "."
		}
		items[r.Area()] += item(string(r.Kind), text, severity)
	}
	var sections []string
	for _, area := range areas {
		sections = append(sections, fmt.Sprintf("### %s\n\n%s", area, items[area]))
	}
	Generated(t, "docs/reference/health.md", "findings", strings.Join(sections, "\n"))
}
