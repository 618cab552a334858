//go:build clients

package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"ottla/integration/lake"
)

func TestClientExampleDemoQuery(t *testing.T) {
	python, err := lake.Python(t.Context())
	must(t, err)
	s := newShell(t)
	s.env = append(s.env, "AWS_EC2_METADATA_DISABLED=true")
	must(t, os.WriteFile(filepath.Join(s.dir, "cli.py"), []byte(duckDB), 0o644))
	out := s.run(t, fmt.Sprintf("duckdb() { %q cli.py \"$@\"; }\n", python)+startDemo+
		"eval \"$(grep -A 1 'duckdb -c' demo.log)\"\n"+stopDemo)
	if !regexp.MustCompile(`product,sold\n([a-z ]+,\d+\n){5}`).MatchString(out) {
		t.Errorf("the query gives:\n%s", out)
	}
}
