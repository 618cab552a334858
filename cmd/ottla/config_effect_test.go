package main

import (
	"bytes"
	"strings"
	"testing"
)

func TestSettingsWithoutEffectAreReportedOnStderr(t *testing.T) {
	b := startBroker(t)
	for _, c := range []struct{ command, warned string }{
		{"topic create t -c preallocate=true -c retention.ms=1000", "preallocate"},
		{"topic alter t --set preallocate=false", "preallocate"},
		{"config set topic/t preallocate=false segment.ms=1000", "preallocate"},
		{"config set cluster num.io.threads=4", "num.io.threads"},
		{"config set broker/1 max.conections=4", "max.conections"},
		{"config set cluster max.connections=1000 log.retention.ms=86400000", ""},
	} {
		var stdout, stderr bytes.Buffer
		root := newRoot()
		root.SetArgs(append(strings.Fields(c.command), "-b", b.address))
		root.SetOut(&stdout)
		root.SetErr(&stderr)
		if err := root.ExecuteContext(t.Context()); err != nil {
			t.Fatalf("%s: %v", c.command, err)
		}
		warning, rest, _ := strings.Cut(stderr.String(), "\n")
		warned, _, _ := strings.Cut(strings.TrimPrefix(warning, "warning: "), " has no effect")
		if warned != c.warned || rest != "" || strings.Contains(stdout.String(), "no effect") {
			t.Errorf("%s: stdout %q, stderr %q", c.command, &stdout, &stderr)
		}
	}
}
