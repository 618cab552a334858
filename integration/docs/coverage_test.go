package docs

import (
	"go/parser"
	"go/token"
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

func TestEveryPackageHasADocComment(t *testing.T) {
	documented := map[string]bool{}
	for _, file := range productFiles(t) {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, read(t, file), parser.PackageClauseOnly|parser.ParseComments)
		must(t, err)
		dir := path.Dir(file)
		documented[dir] = documented[dir] || parsed.Doc.Text() != ""
	}
	for dir, hasComment := range documented {
		if !hasComment {
			t.Errorf("the package %s has no doc comment", dir)
		}
	}
}

func TestArchitectureListsPackagesThatExist(t *testing.T) {
	exists := map[string]bool{}
	for _, file := range files(t, "*.go") {
		exists[path.Dir(file)] = true
	}
	rows := regexp.MustCompile("(?m)^\\| \\[?`([^`]+)`").FindAllStringSubmatch(read(t, "ARCHITECTURE.md"), -1)
	if len(rows) == 0 {
		t.Fatal("ARCHITECTURE.md lists no package")
	}
	for _, row := range rows {
		if !exists[row[1]] {
			t.Errorf("ARCHITECTURE.md lists the package %s, which does not exist", row[1])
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
