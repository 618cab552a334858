package docs

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/meta/finding"
)

func TestGeneratedFindingsReference(t *testing.T) {
	var areas []string
	tables := map[string]*table{}
	for _, r := range finding.Rows() {
		if tables[r.Area()] == nil {
			areas, tables[r.Area()] = append(areas, r.Area()), newTable("kind", "severity", "meaning", "advice", "ends when")
		}
		severity := string(r.Severity)
		switch {
		case r.SetUp:
			severity += ", doctor only"
		case r.Passes && r.Severity != finding.Notice:
			severity += ", passes"
		}
		advice := strings.NewReplacer("{node}", "NODE", "{name}", "NAME").Replace(r.Advice)
		tables[r.Area()].row(code(string(r.Kind)), severity, r.Meaning, advice, r.Ends)
	}
	var sections []string
	for _, area := range areas {
		sections = append(sections, fmt.Sprintf("### %s\n\n%s", area, tables[area]))
	}
	Generated(t, "docs/reference/health.md", "findings", strings.Join(sections, "\n"))
}
