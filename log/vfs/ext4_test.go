package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestOnlyANewErrorOfExt4FailsTheJournalCheck(t *testing.T) {
	counter := filepath.Join(t.TempDir(), "errors_count")
	must(t, os.WriteFile(counter, []byte("3\n"), 0o600))
	lock, err := os.Create(counter + ".lock")
	must(t, err)
	j := &osJournal{file: lock, fallocate: allocate}
	j.errors.open(counter)
	defer func() { must(t, j.Close()) }()
	syncfsCalls.Add(1)
	must(t, j.Check())
	must(t, os.WriteFile(counter, []byte("4\n"), 0o600))
	for range 2 {
		if err := j.Check(); !errors.Is(err, syscall.EIO) {
			t.Errorf("after an error: %v", err)
		}
	}
}
