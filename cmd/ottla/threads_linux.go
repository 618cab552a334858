//go:build linux && !portable

package main

import (
	"errors"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// timerSlack is how much later than asked the kernel may end a thread's sleep. Go's timers count in milliseconds anyway.
	timerSlack = time.Millisecond
	// kernelSlack is what a process has that nobody has given another.
	kernelSlack = 50 * time.Microsecond
	// timeSlice is how long a thread may keep its processor from one that has just woken up. Most requests take less.
	timeSlice = 150 * time.Microsecond
)

// tuneThreads tells the kernel how to treat the threads of a process that serves; those that they start inherit it. It needs no privilege, and the node works without it.
func tuneThreads() error { return errors.Join(relaxTimers(), shortenSlices()) }

// relaxTimers is for the monitor of Go's runtime, which else looks every 70 µs whether a thread is still in its sync, and has another one woken to take its place: a tenth to a fifth of a
// busy node's CPU. All threads get timerSlack, as only root may give it to a single other one.
//
// Nothing changes where Go runs one thread at a time, as everybody waits for the monitor there during each sync; where the process was given a slack (systemd's TimerSlackNSec); and in builds
// with cgo, whose threads Go does not know.
func relaxTimers() error {
	given, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(given) != kernelSlack || runtime.GOMAXPROCS(0) == 1 {
		return os.NewSyscallError("prctl", err)
	}
	if _, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0); errno != 0 && errno != syscall.ENOTSUP {
		return os.NewSyscallError("prctl", errno)
	}
	return nil
}

// shortenSlices has a thread that is woken for a request wait for timeSlice behind one that is busy, and not until the kernel's next tick. The share of the processors stays what it is.
// Linux before 6.12 takes no notice.
func shortenSlices() error {
	threads, err := threadIDs()
	if err != nil {
		return err
	}
	for _, id := range threads {
		attr, err := unix.SchedGetAttr(id, 0)
		if err == nil && attr.Policy == unix.SCHED_NORMAL {
			attr.Runtime = uint64(timeSlice)
			err = unix.SchedSetAttr(id, attr, 0)
		}
		if err != nil && !errors.Is(err, unix.ESRCH) { // a thread may have ended
			return os.NewSyscallError("sched_setattr", err)
		}
	}
	return nil
}

// threadIDs lists the threads of this process.
func threadIDs() ([]int, error) {
	entries, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return nil, err
	}
	ids := make([]int, len(entries))
	for i, e := range entries {
		if ids[i], err = strconv.Atoi(e.Name()); err != nil {
			return nil, err
		}
	}
	return ids, nil
}
