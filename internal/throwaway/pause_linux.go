package throwaway

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// resumedWhenOrphaned lets a paused node notice that its parent was killed.
func resumedWhenOrphaned() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGCONT}
}

// awaitStopped returns when all threads of a child have obeyed SIGSTOP. It leaves an exit for exec.Cmd to collect.
func awaitStopped(pid int) error {
	return unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil)
}
