//go:build clients

package docs

import (
	"os"
	"path/filepath"
	"testing"
)

func TestClientExampleREST(t *testing.T) {
	s := newShell(t)
	// curl shows its progress unless its output is a terminal.
	must(t, os.WriteFile(filepath.Join(s.dir, ".curlrc"), []byte("silent\nshow-error\n"), 0o600))
	s.env = append(s.env, "CURL_HOME="+s.dir)
	runSections(t, s, gettingStarted+" docs/use/rest.md", "Start a node", "Produce and consume over HTTP")
}
