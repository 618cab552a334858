//go:build browser

package browser

import (
	"os/exec"
	"syscall"
)

// boundToSuite makes a process end with the suite, also if that panics or times out.
func boundToSuite(cmd *exec.Cmd) *exec.Cmd {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}
