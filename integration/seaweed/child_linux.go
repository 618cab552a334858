//go:build linux && !portable

package seaweed

import (
	"os/exec"
	"syscall"
)

// endWithParent makes a process end with the test, also if that panics or times out.
func endWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
