package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/groupadmin"
)

func TestExec(t *testing.T) {
	b := startBroker(t)
	// work returns the sorted words that the commands have printed.
	work := func(flags, command string) (string, error) {
		file := filepath.Join(t.TempDir(), "out")
		args := strings.Fields("consume jobs --share -b " + b.address + " " + flags)
		_, failed := run(t.Context(), nil, append(args, "--exec", "exec >>'"+file+"'; "+command)...)
		out, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err, failed)
		}
		return strings.Join(slices.Sorted(strings.FieldsSeq(string(out))), " "), failed
	}
	b.says(t, "", "queue create jobs --partitions 2")
	b.says(t, "a\nb\nc\nd\n", "produce jobs --key k")
	for flags, want := range map[string]string{
		"--exec cat":                         "needs --share",
		"--share --concurrency 2":            "needs --exec",
		"--share --exec cat --concurrency 0": "use 1 to 100",
		"--share --exec cat --ack reject":    "cannot be used with --exec",
		"--share --exec=":                    "it is empty",
		"--share --exec (":                   "cannot start",
		"--share --exec no-such-program":     "not found",
		"--share --exec ./main.go":           "permission denied",
	} {
		b.refuses(t, "consume jobs "+flags, want)
	}
	const show = `echo "$(cat)$OTTLA_RECORD_DELIVERY_COUNT"`
	for _, step := range []struct {
		flags, command, want string
		fails                bool
	}{
		{"", show + "; exit 127", "a1", true},
		{"--count 1", show + "; exit 1", "a2", false},
		{"--count 2 --concurrency 3", show, "a3 b1", false},
		{"--exit-at-end", show, "c1 d1", false},
	} {
		if got, err := work(step.flags, step.command); got != step.want || (err != nil) != step.fails {
			t.Fatalf("%+v: got %q, %v", step, got, err)
		}
	}
	if left := b.queue(t, "jobs").Total(); left.Ready+left.InFlight+left.DeadLettered != 0 {
		t.Errorf("left in the queue: %+v", left)
	}
}

func TestAnyRecordFitsTheEnvironment(t *testing.T) {
	got := recordVariables(&groupadmin.Job{Record: &kgo.Record{Key: []byte("a\x00"), Headers: []kgo.RecordHeader{
		{Key: "reply-to", Value: []byte("first")}, {Key: "Reply=to", Value: []byte("$last")}, {Key: "null"},
		{Key: "large", Value: []byte(strings.Repeat("x", maxRecordVariables))},
	}}})
	if want := []string{"OTTLA_RECORD_HEADER_REPLY_TO=$last", "OTTLA_RECORD_OMITTED=2"}; !slices.Equal(got[5:], want) {
		t.Errorf("got %q, want it to end with %q", got, want)
	}
}

func TestACommandReadsItsValueWithoutTheWorker(t *testing.T) {
	job, dir := &groupadmin.Job{Record: &kgo.Record{Value: make([]byte, 300_000)}}, t.TempDir()
	for temporary, kind := range map[string]string{dir: "-f", filepath.Join(dir, "missing"): "-p"} {
		t.Setenv("TMPDIR", temporary)
		if err := runShellCommand(t.Context(), "test "+kind+" /dev/stdin && test $(wc -c) = 300000", job); err != nil {
			t.Errorf("with TMPDIR=%s: %v", temporary, err)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
