package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"sync"

	"ottla/internal/storage/journal"
	"ottla/log/vfs"
)

// progressName is a file in the first log directory. It holds a journal.Progress and its CRC-32, and is
// durable before the uploads that it counts. So the store is ahead of it only if the directory is a copy
// that was taken while the broker ran. A torn file counts as none.
const progressName = "ottla.progress"

type progressFile struct {
	fs  vfs.FS
	dir string

	mu      sync.Mutex
	written journal.Progress
}

func (f *progressFile) read() (p journal.Progress, found bool) {
	file, err := f.fs.OpenReadOnly(path.Join(f.dir, progressName))
	if err != nil {
		return p, false
	}
	defer file.Close()
	size := binary.Size(p)
	b := make([]byte, size+crc32.Size)
	if n, _ := file.ReadAt(b, 0); n < len(b) || crc32.ChecksumIEEE(b[:size]) != binary.BigEndian.Uint32(b[size:]) {
		return p, false
	}
	_, err = binary.Decode(b, binary.BigEndian, &p)
	return p, err == nil
}

// raise implements journal.Options.BeforeUpload.
func (f *progressFile) raise(p journal.Progress) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.written.Generation == p.Generation {
		p.Sequence, p.Heartbeats = max(p.Sequence, f.written.Sequence), max(p.Heartbeats, f.written.Heartbeats)
	}
	if err := f.write(p); err != nil {
		return fmt.Errorf("record the journal's progress: %w", err)
	}
	f.written = p
	return nil
}

func (f *progressFile) write(p journal.Progress) error {
	b, err := binary.Append(nil, binary.BigEndian, p)
	if err != nil {
		return err
	}
	name := path.Join(f.dir, progressName)
	file, err := f.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) { // a name that is lost in a crash counts as none too
		file, err = f.fs.Create(name)
	}
	if err != nil {
		return err
	}
	_, err = file.WriteAt(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)), 0)
	return errors.Join(err, file.SyncData(), file.Close())
}
