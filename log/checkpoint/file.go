package checkpoint

import (
	"errors"
	"fmt"
	"path"

	"ottla/log/vfs"
)

// ErrMalformed says that a file is there but cannot be what it should be.
var ErrMalformed = errors.New("malformed")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
}

// Sizes beyond which a file is malformed, in bytes.
const (
	maxSmall = 64 << 10  // one fact, or a few properties
	maxTable = 256 << 20 // a line per partition or epoch: about a million partitions with the longest names
)

// temporary is what Kafka appends to a name while it writes: it knows such leftovers as its own.
const temporary = ".tmp"

// read is the whole file, at most limit bytes.
func read(fsys vfs.FS, dir, name string, limit int64) ([]byte, error) {
	data, err := vfs.ReadFile(fsys, path.Join(dir, name), limit)
	if errors.Is(err, vfs.ErrTooLarge) {
		err = fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return data, err
}

// replace makes data the durable content of dir/name.
func replace(fsys vfs.FS, dir, name string, data []byte) error {
	draft := Draft{path.Join(dir, name), data}
	err := draft.Install(fsys)
	if err == nil {
		err = fsys.SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", draft.target, err)
	}
	return nil
}
