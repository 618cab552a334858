package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// OS is the file system of the machine. Its zero value is ready for use.
//
// A caller closes a File only when no other goroutine is inside one of its methods: descriptors are handed to the kernel as numbers, and the kernel gives a
// closed number to the next file.
type OS struct{}

var _ FS = OS{}

const (
	fileMode = 0o600 // a data folder holds what clients wrote, and the secret of the cluster
	dirMode  = 0o755
	// maxVec is the kernel's limit of buffers per pwritev (IOV_MAX).
	maxVec = 1024
)

func (OS) Create(name string) (File, error) {
	return openOS(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}

func (OS) Open(name string) (File, error) { return openOS(name, os.O_RDWR) }

func (OS) OpenReadOnly(name string) (File, error) { return openOS(name, os.O_RDONLY) }

func openOS(name string, flag int) (File, error) {
	f, err := openFile(name, flag)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// openFile avoids os.OpenFile, which spends several system calls on offering each file to the poller.
func openFile(name string, flag int) (*osFile, error) {
	var fd int
	err := retry(func() (err error) {
		fd, err = unix.Open(name, flag|unix.O_CLOEXEC, fileMode)
		return err
	})
	if err != nil {
		return nil, pathError("open", name, err)
	}
	return &osFile{File: os.NewFile(uintptr(fd), name), fd: fd}, nil
}

func (OS) Remove(name string) error    { return os.Remove(name) }
func (OS) RemoveAll(name string) error { return os.RemoveAll(name) }

// Rename gives the errors of rename(2) as a *fs.PathError, like every other method here, and not as a *os.LinkError.
func (OS) Rename(oldName, newName string) error {
	if err := os.Rename(oldName, newName); err != nil {
		var link *os.LinkError
		if errors.As(err, &link) {
			err = link.Err
		}
		return &fs.PathError{Op: "rename", Path: oldName, Err: err}
	}
	return nil
}

func (OS) MkdirAll(dir string) error {
	if os.Mkdir(dir, dirMode) == nil { // the usual case needs no stat
		return nil
	}
	return os.MkdirAll(dir, dirMode)
}

func (OS) ReadDir(dir string) ([]fs.DirEntry, error) { return os.ReadDir(dir) }
func (OS) Stat(name string) (fs.FileInfo, error)     { return os.Stat(name) }

func (OS) SyncDir(dir string) error {
	d, err := openFile(dir, os.O_RDONLY)
	if err != nil {
		return err
	}
	return errors.Join(dirSyncError(d.Sync()), d.Close())
}

// dirSyncError drops the error of a file system that has no fsync for directories (SMB, vboxsf,
// some FUSE drivers). There a name is as durable as it can get when the call that made it returns.
func dirSyncError(err error) error {
	if notImplemented(err) {
		return nil
	}
	return err
}

// notImplemented tells whether a system call with valid arguments failed because the kernel or the
// file system lacks it.
func notImplemented(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EINVAL)
}

// Lock takes a lock that a JVM's FileLock conflicts with, so that ottla and Apache Kafka keep each
// other out of a directory. It belongs to the open file: a second holder in this process is refused.
func (OS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, fileMode)
	if err != nil {
		return nil, err
	}
	if err := lockDescriptor(int(f.Fd())); err != nil {
		_ = f.Close() // nothing was written
		return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	return f, nil
}

func flock(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) }

// takeLocks takes every kind of lock that the file system has. One kind is enough.
func takeLocks(kinds ...func() error) error {
	var unsupported error
	held := false
	for _, lock := range kinds {
		switch err := retry(lock); {
		case err == nil:
			held = true
		case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EACCES):
			return ErrLocked
		case notImplemented(err), errors.Is(err, unix.ENOLCK):
			unsupported = err
		default:
			return err
		}
	}
	if !held {
		return fmt.Errorf("%w: the file system has no file locks, so two nodes could write to the directory "+
			"at once; enable locking on the mount or use another file system", unsupported)
	}
	return nil
}

func (OS) Space(dir string) (Space, error) {
	var s unix.Statfs_t
	if err := retry(func() error { return unix.Statfs(dir, &s) }); err != nil {
		return Space{}, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return spaceOf(&s), nil
}

// spaceOf converts block counts to bytes.
func spaceOf(s *unix.Statfs_t) Space {
	unit := uint64(max(1, blockSize(s)))
	most := math.MaxInt64 / unit // some network file systems report "unlimited" as the largest count
	return Space{Total: int64(min(s.Blocks, most) * unit), Free: int64(min(s.Bavail, most) * unit)}
}

// retry repeats a system call that a signal interrupted.
func retry(call func() error) error {
	for {
		if err := call(); err != unix.EINTR {
			return err
		}
	}
}

type osFile struct {
	*os.File
	fd          int
	noFallocate atomic.Bool // the file system has refused it, so appends need not ask again
}

func (f *osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// WriteVecAt is one pwritev in the usual case. What a short write leaves over is written buffer by buffer: only that path is slow.
func (f *osFile) WriteVecAt(bufs [][]byte, off int64) (int, error) {
	total := 0
	for len(bufs) > 0 {
		vec := bufs[:min(len(bufs), maxVec)]
		n, err := unix.Pwritev(f.fd, vec, off)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return total, &fs.PathError{Op: "pwritev", Path: f.Name(), Err: err}
		}
		rest, err := f.writeRest(vec, n, off)
		total += n + rest
		off += int64(n + rest)
		if err != nil {
			return total, err
		}
		bufs = bufs[len(vec):]
	}
	return total, nil
}

// writeRest writes what lies beyond the first done bytes of bufs, which stand at off.
func (f *osFile) writeRest(bufs [][]byte, done int, off int64) (int, error) {
	written, start := 0, 0
	for _, b := range bufs {
		end := start + len(b)
		if end > done {
			from := max(start, done)
			n, err := f.WriteAt(b[from-start:], off+int64(from))
			written += n
			if err != nil {
				return written, err
			}
		}
		start = end
	}
	return written, nil
}

func (f *osFile) Sync() error { return syncFile(f.File) }

func (f *osFile) Allocate(off, n int64) error {
	valid := off >= 0 && n > 0
	if valid && f.noFallocate.Load() {
		return errors.ErrUnsupported
	}
	err := retry(func() error { return allocate(f.fd, off, n) })
	if err == nil {
		return nil
	}
	if valid && notImplemented(err) {
		f.noFallocate.Store(true)
		err = unix.EOPNOTSUPP
	}
	return &fs.PathError{Op: "fallocate", Path: f.Name(), Err: err}
}

func (f *osFile) FD() (uintptr, bool) { return uintptr(f.fd), true }
