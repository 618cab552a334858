package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin/groupadmin"
)

func TestProgressStaysOffATerminalThatShowsRecords(t *testing.T) {
	opened := func(f *os.File, err error) *os.File {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	terminal := opened(os.Open("/dev/zero")) // a character device, as a terminal is
	null := opened(os.Open(os.DevNull))
	file := opened(os.Create(filepath.Join(t.TempDir(), "records")))
	r, w, err := os.Pipe()
	pipe := opened(r, err)
	defer w.Close()
	for _, c := range []struct {
		stderr, records  *os.File
		produce, consume bool
	}{
		{terminal, terminal, false, false},
		{terminal, pipe, true, false},
		{terminal, file, true, true},
		{terminal, null, true, true},
		{file, file, false, false},
	} {
		produce, consume := progressFitsInput(c.stderr, c.records), progressFitsOutput(c.stderr, c.records)
		if produce != c.produce || consume != c.consume {
			t.Errorf("standard error %s, records %s: produce shows progress: %t, consume: %t",
				c.stderr.Name(), c.records.Name(), produce, consume)
		}
	}
}

func TestLagSecondsHaveAtMostThreeDecimals(t *testing.T) {
	for age := time.Duration(0); age < 5*time.Second; age += time.Millisecond {
		unread := groupadmin.UnreadTimes{{Topic: "t"}: noon.Add(-age)}
		shown := cell(*unread.LagSeconds(&kadm.GroupMemberLag{Topic: "t", Lag: 1}, noon))
		if _, decimals, _ := strings.Cut(shown, "."); len(decimals) > 3 {
			t.Fatalf("a lag of %s is shown as %s", age, shown)
		}
	}
}

func TestFailedTopicCreationPrintsNoEmptyTable(t *testing.T) {
	b := startBroker(t)
	out, err := run(t.Context(), nil, "topic", "create", "t", "-r", "3", "-b", b.address)
	if err == nil || strings.Contains(out, "PARTITIONS") {
		t.Errorf("printed %q, with the error %v", out, err)
	}
}
