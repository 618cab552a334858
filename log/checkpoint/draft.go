package checkpoint

import (
	"cmp"
	"errors"
	"io/fs"
	"path"

	"ottla/log/vfs"
	"ottla/protocol"
)

// Draft replaces a file in steps, so that many files can share their syncs. The caller makes the
// contents durable before Rename, and the directory after it. A draft may be abandoned at any step.
type Draft struct {
	target string
	data   []byte
}

// DraftPartition is WritePartition in steps.
func DraftPartition(dir string, id protocol.TopicID) Draft {
	return Draft{path.Join(dir, PartitionName), []byte(partitionHead + id.String())}
}

// DraftEpochs is WriteEpochs in steps.
func DraftEpochs(dir string, epochs []Epoch) Draft {
	return Draft{path.Join(dir, EpochsName), appendEpochs(nil, epochs)}
}

// Write writes a temporary file, and does not sync it.
func (d Draft) Write(fsys vfs.FS) error { return d.write(fsys, false) }

// Rename gives the temporary file its final name.
func (d Draft) Rename(fsys vfs.FS) error { return fsys.Rename(d.target+temporary, d.target) }

// Install writes, syncs and renames the file. Only the sync of the directory is left to the caller.
func (d Draft) Install(fsys vfs.FS) error {
	if err := d.write(fsys, true); err != nil {
		return err
	}
	return d.Rename(fsys)
}

func (d Draft) write(fsys vfs.FS, sync bool) error {
	name := d.target + temporary
	f, err := fsys.Create(name)
	if errors.Is(err, fs.ErrExist) { // of an abandoned draft
		if err := fsys.RemoveAll(name); err != nil {
			return err
		}
		f, err = fsys.Create(name)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteAt(d.data, 0)
	if err == nil && sync {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}
