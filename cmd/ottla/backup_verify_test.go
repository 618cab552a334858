package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestAVerifiedMomentIsRestoredByItsPrintedTime(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, data := t.TempDir(), filepath.Join(dir, "new")
	old, stop := startStoppable(t, filepath.Join(dir, "old"), "file://"+store)
	old.says(t, "", "storage check")
	old.refuses(t, "backup verify", "no complete backup")
	old.says(t, "", "config set cluster ottla.backup.enable=true")
	old.says(t, "", "topic create t -p 1")
	old.says(t, "good\n", "produce t")
	old.says(t, "", "storage flush")
	at := strings.TrimSuffix(strings.Fields(old.says(t, "", "backup verify", "1 topic, 1 partition"))[3], ":")
	old.says(t, "rubbish\n", "produce t")
	old.refuses(t, "backup verify --at 2d", "the backup reaches from")
	old.refuses(t, "backup verify --secret-file x", "need --from")
	old.says(t, "", "storage flush")
	stop()

	restore := "cluster restore --from " + store + " --data " + data
	for _, step := range [][2]string{
		{"backup verify --from " + store + " --at " + at, "verified the moment " + at},
		{restore + " --at=", "invalid --at"},
		{restore + " --source disk", "use backup or journal"},
		{restore + " --source journal --at 1h", "--at needs the backup"},
		{restore + " --dry-run", "t-0 false 0 2 any from 2"},
		{restore + " --dry-run --at " + at, "--at " + at + " selects this moment again"},
		{restore + " --at " + at, "t-0 false 0 1 1-1 and any later"},
	} {
		out, err := run(t.Context(), nil, strings.Fields(step[0])...)
		if err != nil {
			out = err.Error()
		}
		t.Log(out)
		if !strings.Contains(strings.Join(strings.Fields(out), " "), step[1]) {
			t.Fatalf("the output of %s lacks %q", step[0], step[1])
		}
	}
	restored, _ := startStoppable(t, data, "file://"+store)
	if out := restored.ottla(t, "", "consume", "t", "--exit-at-end"); out != "good\n" {
		t.Errorf("the topic has %q", out)
	}
}
