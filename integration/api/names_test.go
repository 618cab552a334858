//go:build api

package api

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The references are generated from the code, and other tests fail while they are stale. Each release has
// passed this test, so the newest one stands for all. A name may go only with an upgrade step in the changelog.
func TestReleasedCommandsFlagsMetricsAndSettingsRemain(t *testing.T) {
	release := releases[len(releases)-1]
	source := checkout(t, release)
	removed := removedNames(t)
	for _, page := range []string{"cli.md", "metrics.md", "configuration.md"} {
		before, after := namesIn(t, source, "docs/reference/"+page), namesIn(t, root, "docs/reference/"+page)
		if len(before) < 100 {
			t.Errorf("found only %d names in %s of %s", len(before), page, release)
		}
		for _, name := range before {
			command, _, _ := strings.Cut(name, " -") // a command's flags go with it
			if !slices.Contains(after, name) && !slices.Contains(removed, name) && !slices.Contains(removed, command) {
				t.Errorf("%s of %s has %q, which is gone without a step in the changelog", page, release, name)
			}
		}
	}
}

var (
	commandHeading = regexp.MustCompile("^#+ `?(ottla[a-z -]*)`?$")
	firstCell      = regexp.MustCompile("^\\| `([^`]+)`")
	flagName       = regexp.MustCompile(`(?:^|, )(--?[a-zA-Z][\w-]*)`)

	// After 1.0, the pages have lists in place of tables. A default or labels may follow an item's name.
	listItem   = regexp.MustCompile("^- `([^`={]+)")
	listedFlag = regexp.MustCompile("[`/](--?[a-zA-Z][\\w-]*)")
)

// namesIn lists the commands of a reference page, each command's flags, and the names that begin its other
// table rows and list items.
func namesIn(t *testing.T, dir, page string) (names []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, page))
	if err != nil {
		t.Fatal(err)
	}
	command := ""
	for line := range strings.SplitSeq(string(text), "\n") {
		if m := commandHeading.FindStringSubmatch(line); m != nil {
			command = m[1]
			names = append(names, command)
		} else if m := listItem.FindStringSubmatch(line); m != nil {
			names = append(names, m[1])
			_, flags, _ := strings.Cut(line, " Flags: ")
			for _, flag := range listedFlag.FindAllStringSubmatch(flags, -1) {
				names = append(names, m[1]+" "+flag[1])
			}
		} else if m := firstCell.FindStringSubmatch(line); m != nil && !strings.HasPrefix(m[1], "-") {
			names = append(names, m[1])
		} else if m != nil {
			for _, flag := range flagName.FindAllStringSubmatch(m[1], -1) {
				names = append(names, command+" "+flag[1])
			}
		}
	}
	return names
}

// removedNames lists the names that begin the rows of the table "Removed" in the changelog's first section.
func removedNames(t *testing.T) (names []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "CHANGELOG.md"))
	if err != nil {
		t.Fatal(err)
	}
	newest := strings.Split(string(text), "\n## ")[1]
	_, table, _ := strings.Cut(newest, "\n### Removed\n")
	table, _, _ = strings.Cut(table, "\n### ")
	for line := range strings.SplitSeq(table, "\n") {
		if m := firstCell.FindStringSubmatch(line); m != nil {
			names = append(names, m[1])
		}
	}
	return names
}
