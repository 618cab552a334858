//go:build franzgo

package franzgo

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// withCorrectedWait returns a go.mod that replaces franz-go by a copy in which one loop of a test differs.
//
// Test848RegexBrokerResolves polls until it has seen two topics, and then demands that they are its own two. It also
// subscribes to __consumer_offsets, so it fails whenever a broker answers with those records first. In the copy it
// polls until it has seen its own topics. Its assertions and its timeout are the same.
func withCorrectedWait(t *testing.T, module string) (modfile string) {
	t.Helper()
	const racy = "len(seen) < len(want)"
	const corrected = "slices.ContainsFunc(want, func(topic string) bool { return !seen[topic] })"
	dir := t.TempDir()
	copied := filepath.Join(dir, "franz-go")
	if err := os.CopyFS(copied, os.DirFS(module)); err != nil {
		t.Fatal(err)
	}
	rewrite := func(from, to string, change func(string) string) {
		text, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(to, []byte(change(string(text))), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	test := filepath.Join(copied, "pkg", "kgo", "consumer_test.go")
	rewrite(test, test, func(text string) string {
		if strings.Count(text, racy) != 1 {
			t.Fatal("franz-go has changed Test848RegexBrokerResolves: check whether it still needs this correction")
		}
		return strings.Replace(text, racy, corrected, 1)
	})
	modfile = filepath.Join(dir, "go.mod")
	rewrite("../../go.mod", modfile, func(text string) string {
		return fmt.Sprintf("%s\nreplace github.com/twmb/franz-go => %q\n", text, copied)
	})
	rewrite("../../go.sum", filepath.Join(dir, "go.sum"), strings.Clone)
	return modfile
}
