//go:build gates

package gates

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"ottla/integration/process"
)

// TestSystemCalls measures nodes that are processes of their own.
func TestSystemCalls(t *testing.T) {
	if why := cannotTrace(t); why != "" {
		t.Skip(why)
	}
	binary := filepath.Join(t.TempDir(), "ottla")
	if err := process.Build(binary, process.PinDisk); err != nil {
		t.Fatal(err)
	}
	gate(t, []kind{ioCalls, syncCalls, waitCalls}, func(t *testing.T, q *request) (*scene, meter) {
		dir := t.TempDir()
		c := process.NewCluster(t, 1, process.Options{
			Patience: patience, Binary: binary, Args: process.Set("group.initial.rebalance.delay.ms=0"), StopAtEnd: true,
		})
		node := c.Nodes[0]
		c.Start(node)
		s := set(t, node.Address)
		return s, func(bursts [][]byte) map[kind]float64 {
			calls := trace(t, node.ID(), filepath.Join(dir, "strace"), func() error { return q.send(s, bursts) })
			return calls.perRequest(len(bursts) * q.size())
		}
	})
}

// cannotTrace tells why strace cannot attach to a process here; empty if it can.
func cannotTrace(t *testing.T) string {
	t.Helper()
	sleeper := exec.CommandContext(t.Context(), "sleep", "60")
	if err := sleeper.Start(); err != nil {
		return fmt.Sprintf("no process to trace: %v", err)
	}
	defer func() {
		_ = sleeper.Process.Kill() // it may have ended with the test
		_ = sleeper.Wait()
	}()
	stop, err := attach(t.Context(), sleeper.Process.Pid, filepath.Join(t.TempDir(), "strace"))
	if err != nil {
		return fmt.Sprintf("strace cannot attach: %v", err)
	}
	if err := stop(); err != nil {
		return fmt.Sprintf("strace cannot detach: %v", err)
	}
	return ""
}

// attach writes the system calls of a process to a file, until stop.
func attach(ctx context.Context, pid int, file string) (stop func() error, err error) {
	cmd := exec.CommandContext(ctx, "strace", "-f", "-e", "raw=all", "-e", "signal=none", "-o", file,
		"-p", strconv.Itoa(pid))
	said, err := cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	var words strings.Builder
	lines := bufio.NewScanner(said)
	for lines.Scan() {
		if !strings.Contains(lines.Text(), " attached") {
			fmt.Fprintln(&words, lines.Text())
			continue
		}
		drained := make(chan struct{})
		go func() {
			defer close(drained)
			_, _ = io.Copy(io.Discard, said) // which threads came and went
		}()
		return func() error {
			if err := cmd.Process.Signal(os.Interrupt); err != nil {
				return err
			}
			<-drained
			return ended(cmd)
		}, nil
	}
	return nil, errors.Join(cmd.Wait(), errors.New(strings.TrimSpace(words.String())))
}

// ended waits for a strace that was interrupted: it flushes its file and dies of the same signal.
func ended(cmd *exec.Cmd) error {
	err := cmd.Wait()
	var exit *exec.ExitError
	if errors.As(err, &exit) && (exit.ExitCode() == -1 || exit.ExitCode() == 130) {
		return nil
	}
	return err
}

// trace counts the system calls that a process makes while f runs.
func trace(t *testing.T, pid int, file string, f func() error) calls {
	t.Helper()
	wakeUps, err := eventDescriptors(pid)
	if err != nil {
		t.Fatal(err)
	}
	stop, err := attach(t.Context(), pid, file)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f(), stop()); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c := parseCalls(string(text), wakeUps)
	if c[ioCalls] == 0 {
		t.Fatalf("strace has recorded no I/O:\n%s", text)
	}
	return c
}

// eventDescriptors returns the eventfd descriptors of a process. The Go scheduler wakes its poller through one.
func eventDescriptors(pid int) ([]int64, error) {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var found []int64
	for _, entry := range entries {
		target, err := os.Readlink(filepath.Join(dir, entry.Name()))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // it may have been closed since the listing
			return nil, err
		}
		if target == "anon_inode:[eventfd]" {
			fd, err := strconv.ParseInt(entry.Name(), 10, 64)
			if err != nil {
				return nil, err
			}
			found = append(found, fd)
		}
	}
	return found, nil
}
