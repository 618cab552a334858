package push

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestACopyOfALogDirectoryPushesOnlyOnceItsOperatorAllowsIt(t *testing.T) {
	// The directory's name stands for the time, because it differs whatever the file system and the clock.
	open := func(dir string) *Origin { return NewOrigin(dir, slog.New(slog.DiscardHandler), filepath.Dir) }
	original, restored := t.TempDir(), t.TempDir()
	for range 2 { // the second is a restart
		if err := open(original).Check(); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.CopyFS(restored, os.DirFS(original)); err != nil {
		t.Fatal(err)
	}
	held := open(restored)
	for _, o := range []*Origin{held, held, open(restored)} {
		if err := o.Check(); err == nil || !strings.Contains(err.Error(), "delete the file push.origin") {
			t.Fatalf("the copy: %v", err)
		}
	}
	if err := os.Remove(filepath.Join(restored, originName)); err != nil {
		t.Fatal(err)
	}
	for _, o := range []*Origin{held, open(restored)} {
		if err := o.Check(); err != nil {
			t.Errorf("after the deletion: %v", err)
		}
	}
}

func TestAnOriginalPushesWhenItsOriginWasNotStored(t *testing.T) {
	crashed := t.TempDir()
	if err := os.WriteFile(filepath.Join(crashed, originName), make([]byte, 20), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := NewOrigin(crashed, slog.New(slog.DiscardHandler), filepath.Dir).Check(); err != nil {
		t.Errorf("after a crash: %v", err)
	}

	var logged strings.Builder
	unwritable := filepath.Join(t.TempDir(), "missing")
	err := NewOrigin(unwritable, slog.New(slog.NewTextHandler(&logged, nil)), filepath.Dir).Check()
	if err != nil || !strings.Contains(logged.String(), "would push records too") {
		t.Errorf("after a failed write: %v, with the log %q", err, &logged)
	}
}

func TestASnapshotOnAnotherVolumeDoesNotPush(t *testing.T) {
	for _, c := range []struct {
		then, now string
		held      bool
	}{{"a", "a", false}, {"a", "b", true}, {"a", "", false}, {"", "b", false}} {
		dir := t.TempDir()
		check := func(volume string) error {
			return NewOrigin(dir, slog.New(slog.DiscardHandler), filepath.Dir, func(string) string { return volume }).Check()
		}
		if err := check(c.then); err != nil {
			t.Fatal(err)
		}
		if err := check(c.now); (err != nil) != c.held {
			t.Errorf("from volume %q to %q: %v", c.then, c.now, err)
		}
		if check("c") == nil {
			t.Errorf("after the volumes %q and %q, a third one pushes", c.then, c.now)
		}
	}
}

func TestAnOriginReadsTheDiskOnlyUntilItHasPassed(t *testing.T) {
	reads := 0
	o := NewOrigin(t.TempDir(), slog.New(slog.DiscardHandler), func(string) string { reads++; return "" })
	if err := o.Check(); err != nil {
		t.Fatal(err)
	}
	reads = 0
	if err, misses := o.Check(), o.MissesCopies(); err != nil || !misses || reads > 0 {
		t.Errorf("error %v, misses copies: %t, after %d more reads", err, misses, reads)
	}
}
