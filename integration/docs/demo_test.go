package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	startDemo = `mkdir 'tmp dir'
TMPDIR="$PWD/tmp dir" ottla demo --free-ports > demo.log 2>&1 & demo=$!
until grep -qs Ctrl-C demo.log; do kill -0 $demo; sleep 0.1; done
`
	stopDemo = "kill -INT $demo; wait $demo\n"
)

func TestTheDemosCommandsWorkAndItLeavesNothingBehind(t *testing.T) {
	s := newShell(t)
	s.env = append(s.env, "KAFKA_LOG_RETENTION_HOURS=not for the demo")
	out := s.run(t, startDemo+`grep ' -b ' demo.log > commands; bash -e commands
`+stopDemo+`if bash -e commands; then exit 1; fi`)
	for _, want := range []string{`"product":`, "billing", "dlq.emails", "no broker answers"} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
	if left, err := os.ReadDir(filepath.Join(s.dir, "tmp dir")); err != nil || len(left) > 0 {
		t.Errorf("the demo has left %v: %v", left, err)
	}
}

func TestHelpBeginsWithServeAndDemoAndNamesTheConsole(t *testing.T) {
	help := squeeze(runOttla(t, "--help"))
	if !outputPattern("... web console ... Run: serve Run a node demo ... Work with records: ...").MatchString(help) {
		t.Errorf("the help is:\n%s", help)
	}
}
