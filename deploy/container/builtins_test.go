package main

import (
	"errors"
	"testing"

	"mvdan.cc/sh/v3/interp"
)

func TestTrapsAndLimitsInScripts(t *testing.T) {
	const terminate = "; /bin/sh -c 'kill -TERM $PPID'; while :; do :; done"
	for script, want := range map[string]interp.ExitStatus{
		"trap 'exit 7' INT SIGTERM" + terminate: 7,
		"trap : 15" + terminate:                 143,
		"f() { kill $pid; wait $pid; exit 0; }; trap f TERM EXIT; sleep 600 & pid=$!" + terminate: 0,
		"trap 'exit 7' TERM; trap - TERM EXIT":                                                    0,
		"trap : NONSENSE 2>/dev/null":                                                             2,
		`ulimit -Sc 0; [ "$(ulimit -c)" = 0 ]; [ "$(ulimit -n)" -gt 2 ]`:                          0,
		"ulimit -n many 2>/dev/null":                                                              1,
	} {
		var got interp.ExitStatus
		if err := shell([]string{"-ec", script}); err != nil && !errors.As(err, &got) || got != want {
			t.Errorf("%s: got %v, want the status %d", script, err, want)
		}
	}
}
