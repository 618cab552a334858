//go:build linux && !portable

package main

import (
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Threads that are started later have the slack as well.
func TestRelaxTimers(t *testing.T) {
	slack := func() time.Duration {
		ns, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		if err != nil {
			t.Error(err)
		}
		return time.Duration(ns)
	}
	want := slack()
	if _, _, cgo := syscall.AllThreadsSyscall(unix.SYS_GETPID, 0, 0, 0); cgo == 0 && want == kernelSlack && runtime.GOMAXPROCS(0) > 1 {
		want = timerSlack
	}
	if err := relaxTimers(); err != nil {
		t.Fatal(err)
	}
	there, err := threadIDs()
	if err != nil {
		t.Fatal(err)
	}
	seen := make(chan time.Duration)
	for range len(there) + 2 {
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			seen <- slack()
			<-t.Context().Done()
		}()
		if got := <-seen; got != want {
			t.Errorf("a thread has a slack of %v, want %v", got, want)
		}
	}
}

// A priority that somebody has chosen stays.
func TestShortenSlices(t *testing.T) {
	runtime.LockOSThread() // for good: the thread ends with the test
	if err := unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), 19); err != nil {
		t.Fatal(err)
	}
	want, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		t.Fatal(err)
	}
	if want.Runtime != 0 && want.Policy == unix.SCHED_NORMAL { // the kernel knows of slices
		want.Runtime = uint64(timeSlice)
	}
	if err := shortenSlices(); err != nil {
		t.Fatal(err)
	}
	if got, err := unix.SchedGetAttr(0, 0); err != nil || *got != *want {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
}
