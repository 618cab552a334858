package push

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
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

	mu         sync.Mutex
	original   bool
	lacksTrait bool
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
	recorded := make([]string, len(o.traits))
	copy(recorded, strings.Split(strings.Trim(string(content), "\x00"), "\n"))
	if o.differsFrom(recorded) {
		return fmt.Errorf("the broker's files are a copy, from a backup or another disk, so it could push records "+
			"again: unless this is a rehearsal, delete the file %s in its first log directory", originName)
	}
	if err := o.complete(recorded); err != nil { // a full disk must not stop push, which lets finished records go
		o.logger.Warn("a copy of this broker's files would push records too", "err", err)
	}
	o.original = true
	o.lacksTrait = slices.ContainsFunc(o.traits, func(trait Trait) bool { return trait(filepath.Dir(o.path)) == "" })
	return nil
}

// MissesCopies reports whether Check has passed although the system withholds a trait, so that some copies would pass
// too. It does no I/O, because the node's report must arrive while a disk hangs.
func (o *Origin) MissesCopies() bool {
	if o == nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lacksTrait
}

// complete records the traits that the file lacks. The content only grows, so it is written in place.
func (o *Origin) complete(recorded []string) error {
	if !slices.Contains(recorded, "") {
		return nil
	}
	file, err := os.OpenFile(o.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	for i, trait := range o.traits {
		recorded[i] = cmp.Or(recorded[i], trait(o.path))
	}
	_, err = file.WriteString(strings.Join(recorded, "\n"))
	return errors.Join(err, file.Close())
}

// differsFrom compares the traits that were known then, and are known now.
func (o *Origin) differsFrom(recorded []string) bool {
	for i, trait := range o.traits {
		if now := trait(o.path); now != "" && recorded[i] != "" && now != recorded[i] {
			return true
		}
	}
	return false
}
