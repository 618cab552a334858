//go:build linux && !portable

package batch

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// What is large is inflated by threads that the kernel prefers all others to; the rest, and the process itself, stay as they are.
func TestLargeBatchesGiveWay(t *testing.T) {
	defer func(p chan func()) { patient = p }(patient)
	if err := GiveWay(); err != nil {
		t.Fatal(err)
	}
	defer close(patient)
	defer room.narrow()
	mine := priority(t, 0)
	slowly(turns, func() {
		if got := priority(t, 0); got != niceness {
			t.Errorf("the priority is %d", got)
		}
	})
	if got := priority(t, 0); got != mine {
		t.Errorf("the caller's priority has become %d", got)
	}
	if got := priority(t, os.Getpid()); got == niceness {
		t.Errorf("the process's priority is %d", got)
	}
}

// priority is the niceness of a thread; 0 is this one.
func priority(t *testing.T, thread int) int {
	t.Helper()
	raw, err := unix.Getpriority(unix.PRIO_PROCESS, thread)
	if err != nil {
		t.Fatal(err)
	}
	return 20 - raw // the system call's answer is never negative
}
