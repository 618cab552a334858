package checkpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"ottla/log/vfs"
)

// SupersededName is the file in the first log directory of a node whose cluster has been replaced by
// a recovered one. It holds one line: that cluster's id and the address of one of its nodes.
const SupersededName = "superseded"

// Successor is the content of that file.
type Successor struct{ ClusterID, Address string }

// ReadSuperseded returns fs.ErrNotExist if the directory is not marked.
func ReadSuperseded(fsys vfs.FS, dir string) (Successor, error) {
	b, err := read(fsys, dir, SupersededName, maxSmall)
	if err != nil {
		return Successor{}, err
	}
	fields := strings.Fields(string(b))
	if len(fields) != 2 {
		return Successor{}, fmt.Errorf("read %s: %w", path.Join(dir, SupersededName),
			malformed("expected a cluster id and an address"))
	}
	return Successor{fields[0], fields[1]}, nil
}

// WriteSuperseded marks the directory durably.
func WriteSuperseded(fsys vfs.FS, dir string, s Successor) error {
	return replace(fsys, dir, SupersededName, []byte(s.ClusterID+" "+s.Address+"\n"))
}

// RemoveSuperseded removes the mark durably, if there is one.
func RemoveSuperseded(fsys vfs.FS, dir string) error {
	if err := fsys.Remove(path.Join(dir, SupersededName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(dir)
}
