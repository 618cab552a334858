//go:build faults

package faults

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
)

// ownNetwork is set in the environment of a suite that has a network namespace of its own.
const ownNetwork = "FAULTS_OWN_NETWORK"

// TestMain runs the suite again in a network namespace of its own, where that is allowed. Bridges, hosts and cuts are made in there, and gone with its last process: however the suite ends, the
// machine's network is as it was.
func TestMain(m *testing.M) {
	if spec := os.Getenv(consumerVariable); spec != "" {
		runShareConsumer(spec)
	}
	if os.Getenv(ownNetwork) == "" {
		if code, ran := runApart(); ran {
			os.Exit(code)
		}
	} else if _, err := shell("ip", "link", "set", "lo", "up"); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	code := m.Run()
	repeatViolations()
	os.Exit(code)
}

// runApart gives the exit code of the suite in a namespace of its own; false if there can be none.
func runApart() (code int, ran bool) {
	if root() != "" || tool("ip")() != "" {
		return 0, false
	}
	if _, err := build(""); err != nil { // modules may have to be fetched, and there is no way out from in there
		fmt.Println(err)
		return 1, true
	}
	runtime.LockOSThread() // the suite is killed with the thread that has started it
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.Env = os.Stdin, os.Stdout, os.Stderr, append(os.Environ(), ownNetwork+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		fmt.Println("no network namespace:", err)
		return 0, false
	}
	var exit *exec.ExitError
	if err := cmd.Wait(); errors.As(err, &exit) {
		return max(1, exit.ExitCode()), true
	} else if err != nil {
		fmt.Println(err)
		return 1, true
	}
	return 0, true
}
