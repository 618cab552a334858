//go:build clients

package docs

import (
	"regexp"
	"testing"
)

func TestClientExampleDemoQuery(t *testing.T) {
	s, _, defineDuckDB := newLakeShell(t)
	out := s.run(t, defineDuckDB+startDemo+
		"eval \"$(grep -A 1 'duckdb -c' demo.log)\"\n"+stopDemo)
	if !regexp.MustCompile(`product,sold\n([a-z ]+,\d+\n){5}`).MatchString(out) {
		t.Errorf("the query gives:\n%s", out)
	}
}
