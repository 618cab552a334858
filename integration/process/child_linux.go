//go:build linux && !portable

package process

import (
	"os/exec"
	"syscall"
)

// EndWithParent makes a process end with the test, also if that panics or times out.
func EndWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
