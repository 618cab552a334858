// Package docs keeps the manual true. Its tests generate the configuration, metrics and API
// references, run the getting-started page, and check the links and the names that pages mention.
//
// A generated section of a page stands between the lines "<!-- NAME: generated -->" and
// "<!-- end -->". `make docs` rewrites all of them.
package docs

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// root is the repository's root, seen from a package directly below integration.
const root = "../.."

var rewrite = flag.Bool("rewrite", false, "rewrite the generated sections of the manual")

// Generated fails the test if a generated section of a page differs from want. With -rewrite it
// updates the page instead. The page's path is relative to the repository's root.
func Generated(t *testing.T, page, section, want string) {
	t.Helper()
	begin, end := "<!-- "+section+": generated -->\n", "<!-- end -->"
	before, rest, hasBegin := strings.Cut(read(t, page), begin)
	got, after, hasEnd := strings.Cut(rest, end)
	switch {
	case !hasBegin || !hasEnd:
		t.Fatalf("%s has no section between %q and %q", page, begin, end)
	case got == want:
	case !*rewrite:
		t.Errorf("%s: the section %q is stale: run `make docs`", page, section)
	default:
		if err := os.WriteFile(filepath.Join(root, page), []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// read returns the text of a file, given its path from the repository's root.
func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
