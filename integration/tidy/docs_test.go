package tidy

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ottla/integration/docs"
)

// graph draws, as Mermaid text, who imports whom: a node a package, an arrow an import, without what an arrow through another package says already.
func graph(all []source) string {
	edges := map[string]map[string]bool{}
	for _, s := range all {
		if s.test || strings.HasPrefix(s.folder, "integration") || strings.HasSuffix(s.folder, "schemagen") {
			continue
		}
		if edges[s.folder] == nil {
			edges[s.folder] = map[string]bool{}
		}
		for _, i := range s.imports {
			if p, ok := ours(i); ok && p != s.folder {
				edges[s.folder][p] = true
			}
		}
	}
	var reaches func(from, to string, direct bool) bool
	reaches = func(from, to string, direct bool) bool {
		for next := range edges[from] {
			if next == to && !direct || next != to && reaches(next, to, false) {
				return true
			}
		}
		return false
	}
	name := func(p string) string {
		if p == "" {
			return module
		}
		return p
	}
	var lines []string
	for from, tos := range edges {
		for to := range tos {
			if !reaches(from, to, true) {
				lines = append(lines, fmt.Sprintf("  %s --> %s", name(from), name(to)))
			}
		}
	}
	slices.Sort(lines)
	return "```mermaid\ngraph TD\n" + strings.Join(lines, "\n") + "\n```\n"
}

func TestGeneratedImportGraph(t *testing.T) {
	docs.Generated(t, "integration/tidy/IMPORTS.md", "graph", graph(sources(t)))
}

// A table row of a DESIGN.md that starts with `name` names a file that exists, unless it is about a variable (`NAME=`).
func TestDesignFilesNameWhatExists(t *testing.T) {
	row := regexp.MustCompile("(?m)^\\| `([^`=]+)`")
	for _, dir := range []string{
		"protocol", "log", "controller", "controller/membership", "replica", "group", "internal/node", "integration", "cmd",
	} {
		raw, err := os.ReadFile(filepath.Join(root, dir, "DESIGN.md"))
		if err != nil {
			t.Errorf("%s needs a DESIGN.md: %v", dir, err)
			continue
		}
		for _, m := range row.FindAllStringSubmatch(string(raw), -1) {
			if _, err := os.Stat(filepath.Join(root, dir, m[1])); err != nil {
				t.Errorf("%s/DESIGN.md names %s, which does not exist", dir, m[1])
			}
		}
	}
}
