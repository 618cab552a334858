package main

import (
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ottla/internal/admin/clusteradmin"
)

// The disk, the memory and the limits of the machine that runs these tests may deserve any diagnosis.

func doctorJSON(t *testing.T, args ...string) (map[string]clusteradmin.Status, error) {
	t.Helper()
	out, err := run(t.Context(), nil, append([]string{"doctor", "-o", "json"}, args...)...)
	var all []clusteradmin.Diagnosis
	if jsonErr := json.Unmarshal([]byte(out), &all); jsonErr != nil {
		t.Fatalf("%v, %v in %s", err, jsonErr, out)
	}
	statuses, problems := map[string]clusteradmin.Status{}, false
	for _, d := range all {
		statuses[d.Check], problems = d.Status, problems || d.Status == clusteradmin.StatusProblem
	}
	if problems != (err != nil) {
		t.Errorf("the error is %v for %s", err, out)
	}
	return statuses, err
}

func TestDoctorChecksAHostWithoutANodeAndLeavesNothingBehind(t *testing.T) {
	t.Setenv("OTTLA_BROKERS", "")
	parent := t.TempDir()
	got, _ := doctorJSON(t, "--data", filepath.Join(parent, "new", "data"))
	if len(got) != 3 || got["descriptors"] == "" || got["disk"] == "" || got["fsync"] == "" {
		t.Errorf("%v", got)
	}
	if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	file := filepath.Join(parent, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := doctorJSON(t, "--data", file); got["disk"] != clusteradmin.StatusProblem || err == nil {
		t.Errorf("for a file: %v, %v", got, err)
	}
}

func TestDoctorChecksARunningNode(t *testing.T) {
	b := startBroker(t)
	got, _ := doctorJSON(t, "-b", b.address)
	for check, want := range map[string]clusteradmin.Status{
		"health": clusteradmin.StatusOK, "address": clusteradmin.StatusOK, "clock": clusteradmin.StatusOK,
		"replication": clusteradmin.StatusNotice,
	} {
		if got[check] != want {
			t.Errorf("%s is %q, want %q", check, got[check], want)
		}
	}
	version, _ := buildVersion()
	if out, _ := run(t.Context(), nil, "doctor", "-b", b.address); !strings.Contains(out, version+" on node 1") {
		t.Errorf("the version is missing in\n%s", out)
	}
}

func TestDoctorChecksTheHostIfNoNodeRunsAtTheDefaultAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for _, named := range []bool{false, true} {
		f := doctorFlags{to: connection{brokers: []string{l.Addr().String()}, chosen: func() bool { return named }}}
		f.to.opts = slices.Grow(f.to.opts, 1) // not nil: there are no login flags to read
		all, err := f.diagnose(t.Context(), io.Discard)
		if named != (err != nil) || named == (len(all) == 3) {
			t.Errorf("with named brokers %t: %v, %v", named, all, err)
		}
	}
}

func TestDoctorPrintsOneLineForACheckThatAllNodesPass(t *testing.T) {
	var out strings.Builder
	printDiagnoses(&out, []clusteradmin.Diagnosis{
		{Check: "disk", Status: clusteradmin.StatusOK, Node: 1, Message: "roomy"},
		{Check: "disk", Status: clusteradmin.StatusWarning, Node: 2, Message: "tight", Advice: "Grow it"},
		{Check: "fsync", Status: clusteradmin.StatusOK, Node: 1}, {Check: "fsync", Status: clusteradmin.StatusOK, Node: 2},
	})
	const want = "ok disk roomy warning disk tight Grow it ok fsync passed on 2 nodes"
	if got := strings.Join(strings.Fields(out.String()), " "); got != want {
		t.Errorf("got %q", got)
	}
}
