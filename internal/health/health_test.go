package health

import (
	"strings"
	"testing"

	"ottla/internal/meta/finding"
)

// listed returns what an operator reads.
func listed(raised ...finding.Raised) []finding.Finding { return finding.List(raised, "") }

func message(f finding.Raised) string { return listed(f)[0].Message }

func expectText(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q lacks %q", text, part)
		}
	}
}
