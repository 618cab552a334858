//go:build !linux || portable

package demo

import "syscall"

// endWithParent has no portable form, so the nodes outlive a demo that gets SIGKILL.
func endWithParent() *syscall.SysProcAttr { return nil }
