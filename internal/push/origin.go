package push

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// originName is a file in the first log directory that holds its own traits, one on each line.
const originName = "push.origin"

// Trait returns something about a file that a copy cannot keep, such as its time of creation or the id of its volume.
// It returns "" if the system does not tell.
type Trait func(path string) string

// Origin keeps a broker from pushing if it runs on a copy of its files. The copy may be the rehearsal of a restore,
// and would post old records to the real endpoints, with valid signatures. It is safe for concurrent use.
type Origin struct {
	path   string
	traits []Trait
	logger *slog.Logger

	mu       sync.Mutex
	original bool
}

// NewOrigin takes a directory of the operating system's, and writes nothing there before the first Check.
func NewOrigin(dir string, logger *slog.Logger, traits ...Trait) *Origin {
	return &Origin{path: filepath.Join(dir, originName), traits: traits, logger: logger}
}

// Check returns why the broker must not push, or nil. A nil Origin refuses nothing.
func (o *Origin) Check() error {
	if o == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.original {
		return nil
	}
	content, err := os.ReadFile(o.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the broker cannot tell whether its log directory is a copy: %w", err)
	}
	// The file is not synced, so a crash can leave it empty or full of zeros.
	if recorded := strings.Trim(string(content), "\x00"); recorded == "" {
		if err := o.record(); err != nil { // a full disk must not stop push, which lets finished records go
			o.logger.Warn("a copy of this broker's files would push records too", "err", err)
		}
	} else if o.differsFrom(strings.Split(recorded, "\n")) {
		return fmt.Errorf("the broker's files are a copy, from a backup or another disk, so it could push records "+
			"again: unless this is a rehearsal, delete the file %s in its first log directory", originName)
	}
	o.original = true
	return nil
}

func (o *Origin) record() error {
	if err := os.WriteFile(o.path, nil, 0o600); err != nil {
		return err
	}
	var lines []string
	for _, trait := range o.traits {
		lines = append(lines, trait(o.path))
	}
	return os.WriteFile(o.path, []byte(strings.Join(lines, "\n")), 0o600)
}

// differsFrom compares the traits that were known then, and are known now.
func (o *Origin) differsFrom(recorded []string) bool {
	for i := range min(len(recorded), len(o.traits)) {
		if now := o.traits[i](o.path); now != "" && recorded[i] != "" && now != recorded[i] {
			return true
		}
	}
	return false
}
