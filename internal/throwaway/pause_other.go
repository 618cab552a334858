//go:build !linux

package throwaway

import "syscall"

// resumedWhenOrphaned lets a paused node notice that its parent was killed: POSIX sends SIGCONT to a stopped process
// whose group becomes an orphan.
func resumedWhenOrphaned() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// awaitStopped does nothing, because macOS suspends all threads before kill(2) returns.
func awaitStopped(int) error { return nil }
