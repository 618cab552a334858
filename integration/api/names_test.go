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
// passed this test, so the newest one stands for all.
func TestReleasedCommandsFlagsMetricsAndSettingsRemain(t *testing.T) {
	release := releases[len(releases)-1]
	source := checkout(t, release)
	for _, page := range []string{"cli.md", "metrics.md", "configuration.md"} {
		before, after := namesIn(t, source, "docs/reference/"+page), namesIn(t, root, "docs/reference/"+page)
		if len(before) < 100 {
			t.Errorf("found only %d names in %s of %s", len(before), page, release)
		}
		for _, name := range before {
			if !slices.Contains(after, name) {
				t.Errorf("%s of %s has %q, which is gone", page, release, name)
			}
		}
	}
}

var (
	commandHeading = regexp.MustCompile("^#+ `?(ottla[a-z -]*)`?$")
	firstCell      = regexp.MustCompile("^\\| `([^`]+)`")
	flagName       = regexp.MustCompile(`(?:^|, )(--?[a-zA-Z][\w-]*)`)
)

// namesIn lists the commands of a reference page, each command's flags, and the names that begin its other table rows.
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
