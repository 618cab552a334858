package node

import (
	"os"
	"strings"
	"testing"
)

func TestNodeDoesNotTakeOtherControllersForItself(t *testing.T) {
	hostname, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	label, _, _ := strings.Cut(hostname, ".")
	const (
		wildcard = "listeners=PLAINTEXT://:9092,CONTROLLER://:9093 | "
		local    = "listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093 | "
		servers  = votersKey + "= | " + bootstrapKey + "="
	)
	for lines, founders := range map[string]int{
		local + votersKey + "=1@localhost:9093,2@127.0.0.2:9093,3@127.0.0.3:9093": 3,
		local + servers + "localhost:9093,127.0.0.2:9093,127.0.0.3:9093":          3,
		wildcard + votersKey + "=1@HOST.east:9093,2@HOST.west:9093":               2,
		wildcard + servers + "HOST.east:9093,HOST.west:9093":                      2,
		wildcard + servers + "HOST:9093,HOST.east:9093,HOST.east.example:9093":    0,
		wildcard + servers + "localhost:9093,127.0.0.1:9093,HOST:9093":            0,
	} {
		lines = strings.ReplaceAll(lines, "HOST", label)
		s, _, err := resolveLogged(Config{Properties: withLines(t, baseProperties, lines)})
		if err != nil {
			t.Errorf("%s: %v", lines, err)
		} else if len(s.Join) != founders || s.BootstrapExpect != founders {
			t.Errorf("%s: the node joins %q and bootstraps with %d nodes", lines, s.Join, s.BootstrapExpect)
		}
	}
}
