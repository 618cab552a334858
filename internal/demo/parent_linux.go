//go:build linux && !portable

package demo

import "syscall"

// endWithParent makes a node end even if the demo is killed.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
