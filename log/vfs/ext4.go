package vfs

import (
	"fmt"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// ext4Errors watches the error counter of an ext4 without a journal. There, a failed write of an inode is
// reported to only one syncfs, of any program, and a later sync of the file may succeed.
type ext4Errors struct {
	counter *os.File // nil if there is nothing to watch
	atOpen  [16]byte
	err     error // of open

	seenCalls atomic.Uint64             // of syncfsCalls
	seenAt    atomic.Pointer[time.Time] // set before seenCalls
}

// syncfsCalls counts the calls of syncfs that have returned in this process.
var syncfsCalls atomic.Uint64

// watchTime is how long the checks read the counter, from the first check after a syncfs on.
const watchTime = time.Minute

// followsSyncfs tells whether a sync may depend on the counter. Other flushes do not pay for reading it.
func (e *ext4Errors) followsSyncfs() bool {
	if calls := syncfsCalls.Load(); calls != e.seenCalls.Load() {
		e.seenAt.Store(new(time.Now()))
		e.seenCalls.Store(calls)
		return true
	}
	at := e.seenAt.Load()
	return at != nil && time.Since(*at) < watchTime
}

// ext4ErrorCounter returns the counter's name in sysfs for a file on ext4, or "" if there is a journal.
func ext4ErrorCounter(name string) (string, error) {
	var stat unix.Stat_t
	if err := unix.Stat(name, &stat); err != nil {
		return "", err
	}
	number := uint64(stat.Dev)
	device, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(number), unix.Minor(number)))
	if err != nil {
		return "", err
	}
	dir := path.Join("/sys/fs/ext4", path.Base(device))
	task, err := os.ReadFile(path.Join(dir, "journal_task"))
	if err != nil || !strings.HasPrefix(string(task), "<none>") {
		return "", err
	}
	counter := path.Join(dir, "errors_count")
	_, err = os.ReadFile(counter) // a security policy may deny it
	return counter, err
}

func (e *ext4Errors) open(counter string) {
	e.counter, e.err = os.Open(counter)
	if e.err == nil {
		e.atOpen, e.err = e.read()
	}
}

func (e *ext4Errors) read() ([16]byte, error) {
	var text [16]byte
	_, err := unix.Pread(int(e.counter.Fd()), text[:], 0)
	return text, os.NewSyscallError("read ext4's error counter", err)
}

// check fails if the counter has changed since it was opened. It looks only for watchTime after a syncfs.
func (e *ext4Errors) check() error {
	if e.counter == nil || e.err != nil {
		return e.err
	}
	if !e.followsSyncfs() {
		return nil
	}
	now, err := e.read()
	if err == nil && now != e.atOpen {
		return fmt.Errorf("ext4 without a journal has recorded an error (see the kernel log): %w", unix.EIO)
	}
	return err
}
