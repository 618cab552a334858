package docs

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// productFiles lists the Go files that are neither tests nor test suites.
func productFiles(t *testing.T) (found []string) {
	for _, file := range files(t, "*.go") {
		if !strings.HasSuffix(file, "_test.go") && !strings.HasPrefix(file, "integration/") {
			found = append(found, file)
		}
	}
	return found
}

func TestArchitectureListsEveryPackage(t *testing.T) {
	_, packages, _ := strings.Cut(read(t, "docs/architecture.md"), "\n## Packages\n")
	packages, _, _ = strings.Cut(packages, "\n## ")
	for _, file := range productFiles(t) {
		if name := code(path.Dir(file)); !strings.Contains(packages, name) {
			t.Errorf("docs/architecture.md lacks the package %s", name)
			packages += name
		}
	}
}

func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	var source strings.Builder
	for _, file := range productFiles(t) {
		source.WriteString(read(t, file))
	}
	joined := regexp.MustCompile(`" ?\+\s*"`).ReplaceAllString(source.String(), "")
	rows := regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(read(t, "docs/troubleshooting.md"), -1)
	if len(rows) == 0 {
		t.Fatal("docs/troubleshooting.md quotes no message")
	}
	for _, row := range rows {
		if !strings.Contains(joined, row[1]) {
			t.Errorf("docs/troubleshooting.md quotes %q, which is not in the source", row[1])
		}
	}
}
