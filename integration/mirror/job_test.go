//go:build mirror

package mirror

import (
	"bufio"
	"context"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// work is a client application. It prints a line for each step, and ends in good order once stop is closed.
// ctx ends with the test.
type work func(ctx context.Context, stop <-chan struct{}, print func(string)) error

// job is work that runs in the background.
type job struct {
	t              *testing.T
	name           string
	stopping, done chan struct{}
	err            error // valid once done is closed

	mu      sync.Mutex
	printed []string
}

func startJob(t *testing.T, name string, w work) *job {
	j := &job{t: t, name: name}
	j.resume(w)
	return j
}

// resume continues a stopped job with other work.
func (j *job) resume(w work) {
	j.stopping, j.done = make(chan struct{}), make(chan struct{})
	go func() {
		defer close(j.done)
		j.err = w(j.t.Context(), j.stopping, func(line string) {
			j.mu.Lock()
			defer j.mu.Unlock()
			j.printed = append(j.printed, line)
		})
	}()
	j.t.Cleanup(func() { <-j.done })
}

func (j *job) lines() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clip(j.printed)
}

func (j *job) awaitLines(count int) {
	j.t.Helper()
	await(j.t, func() error {
		if isClosed(j.done) {
			j.t.Fatalf("%s has ended: %v", j.name, j.err)
		}
		got := len(j.lines())
		return unless(got >= count, "%s has printed %d lines, want %d", j.name, got, count)
	})
}

// awaitProgress waits for more steps than a producer has in flight.
func (j *job) awaitProgress() {
	j.t.Helper()
	j.awaitLines(len(j.lines()) + 2*maxInFlight)
}

func (j *job) stop() {
	j.t.Helper()
	close(j.stopping)
	select {
	case <-j.done:
		need(j.t, unless(j.err == nil, "%s: %v", j.name, j.err))
	case <-time.After(patience):
		j.t.Fatalf("%s does not stop", j.name)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// pace waits between two steps of work, and reports whether to go on.
func pace(ctx context.Context, stop <-chan struct{}) bool {
	time.Sleep(10 * time.Millisecond)
	return ctx.Err() == nil && !isClosed(stop)
}

// program runs a command that has the test's context. SIGTERM stops it.
func program(cmd *exec.Cmd) work {
	return func(ctx context.Context, stop <-chan struct{}, print func(string)) error {
		var stderr strings.Builder
		cmd.Stderr = &stderr
		stdout, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			return err
		}
		go func() {
			select {
			case <-stop:
				_ = cmd.Process.Signal(syscall.SIGTERM) // Wait tells if it has ended before
			case <-ctx.Done():
			}
		}()
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			print(lines.Text())
		}
		const jvmAfterSIGTERM = 128 + int(syscall.SIGTERM)
		err = cmd.Wait()
		return unless(err == nil || cmd.ProcessState.ExitCode() == jvmAfterSIGTERM, "%v\n%s", err, &stderr)
	}
}
