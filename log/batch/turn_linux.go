//go:build linux && !portable

package batch

import (
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// niceness gives a thread a tenth of the time of another one that wants the same processor, and that one gets it at once.
const niceness = 10

func startPatientThreads() error {
	work, begun := make(chan func()), make(chan error)
	var refused error
	for range patientThreads() {
		go giveWay(work, begun)
		refused = errors.Join(refused, <-begun)
	}
	patient = work
	return refused
}

// giveWay is one of the threads. It is never the process's first thread, whose priority tools show
// as that of the process: a goroutine that gets that one holds it until another has started.
func giveWay(work chan func(), begun chan<- error) {
	runtime.LockOSThread()
	if unix.Gettid() == os.Getpid() {
		defer runtime.UnlockOSThread()
		instead := make(chan error)
		go giveWay(work, instead)
		begun <- <-instead
		return
	}
	begun <- os.NewSyscallError("setpriority", unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), niceness))
	for do := range work {
		do()
	}
}
