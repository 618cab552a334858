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

// originName is a file in the first log directory that holds its own time of creation. No tool that copies files can
// keep that time, so in a copy the two differ.
const originName = "push.origin"

// Origin keeps a broker from pushing if it runs on a copy of its files. The copy may be the rehearsal of a restore,
// and would post old records to the real endpoints, with valid signatures. It is safe for concurrent use.
type Origin struct {
	path    string
	created func(path string) string
	logger  *slog.Logger

	mu       sync.Mutex
	original bool
}

// NewOrigin takes a directory of the operating system's, and writes nothing there before the first Check. created
// returns a file's time of creation, or "" if the file system does not tell it.
func NewOrigin(dir string, created func(path string) string, logger *slog.Logger) *Origin {
	return &Origin{path: filepath.Join(dir, originName), created: created, logger: logger}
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
	} else if now := o.created(o.path); now != "" && now != recorded {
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
	return os.WriteFile(o.path, []byte(o.created(o.path)), 0o600)
}
