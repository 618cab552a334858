package push

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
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

	mu       sync.Mutex
	original bool
}

// NewOrigin takes a directory of the operating system's, and writes nothing there before the first Check. created
// returns a file's time of creation, or "" if the file system does not tell it.
func NewOrigin(dir string, created func(path string) string) *Origin {
	return &Origin{path: filepath.Join(dir, originName), created: created}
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
	recorded, err := os.ReadFile(o.path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(recorded) == 0 {
		err = o.record()
	} else if now := o.created(o.path); err == nil && now != "" && now != string(recorded) {
		return fmt.Errorf("the broker's log directory is a copy, as from a backup, so it could push records again: "+
			"unless this is a rehearsal, delete the file %s in it", originName)
	}
	if err != nil {
		return fmt.Errorf("the broker cannot tell whether its log directory is a copy: %w", err)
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
