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
	open := func(dir string) *Origin { return NewOrigin(dir, filepath.Dir, slog.New(slog.DiscardHandler)) }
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
	if err := NewOrigin(crashed, filepath.Dir, slog.New(slog.DiscardHandler)).Check(); err != nil {
		t.Errorf("after a crash: %v", err)
	}

	var logged strings.Builder
	unwritable := filepath.Join(t.TempDir(), "missing")
	err := NewOrigin(unwritable, filepath.Dir, slog.New(slog.NewTextHandler(&logged, nil))).Check()
	if err != nil || !strings.Contains(logged.String(), "would push records too") {
		t.Errorf("after a failed write: %v, with the log %q", err, &logged)
	}
}
