//go:build browser && !linux

package browser

import "os/exec"

// boundToSuite does nothing: only Linux can end a process with its parent.
func boundToSuite(cmd *exec.Cmd) *exec.Cmd { return cmd }
