// Package process runs servers for tests.
// A Process is one run of any server, a Node is ottla through its restarts, and a Cluster is the nodes of a test.
package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Process is a broker that runs.
type Process struct {
	cmd    *exec.Cmd
	said   said
	exited chan struct{}
	err    error // of the end; valid once exited is closed

	// Whether Stop or Kill was called while the process ran.
	stopped, killed atomic.Bool
}

// said is what a process has written so far. It may be read while the process runs.
type said struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (s *said) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.buf.Write(b)
}

func (s *said) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.buf.String()
}

// Launch runs cmd, and returns at once. If cmd has a Stderr, only the standard output is kept.
func Launch(cmd *exec.Cmd) (*Process, error) {
	p := &Process{cmd: cmd, exited: make(chan struct{})}
	HideSecrets(cmd)
	cmd.Stdout = &p.said
	if cmd.Stderr == nil {
		cmd.Stderr = &p.said
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		p.err = cmd.Wait()
		close(p.exited)
	}()
	return p, nil
}

// Start runs cmd and waits until address accepts a connection. On an error nothing runs any more.
func Start(ctx context.Context, cmd *exec.Cmd, address string) (*Process, error) {
	p, err := Launch(cmd)
	if err != nil {
		return nil, err
	}
	if err := p.awaitListener(ctx, address); err != nil {
		p.Kill()
		return nil, fmt.Errorf("%w\n%s", err, p.Said())
	}
	return p, nil
}

func (p *Process) awaitListener(ctx context.Context, address string) error {
	for {
		c, err := net.DialTimeout("tcp", address, time.Second)
		if err == nil {
			return c.Close()
		}
		select {
		case <-p.exited:
			return fmt.Errorf("%s: %w", p.cmd.Path, errors.Join(errors.New("exited before it accepted a connection"), p.err))
		case <-ctx.Done():
			return fmt.Errorf("%s accepts no connection on %s: %w", p.cmd.Path, address, ctx.Err())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// AwaitLine waits until the process has printed a line that begins with prefix, and returns the rest of that line.
func (p *Process) AwaitLine(ctx context.Context, prefix string) (string, error) {
	for {
		running := p.Running() // before the output is read, which is complete once the process has ended
		_, after, _ := strings.Cut("\n"+p.Said(), "\n"+prefix)
		if rest, _, whole := strings.Cut(after, "\n"); whole {
			return rest, nil
		}
		if !running {
			return "", errors.Join(fmt.Errorf("%s exited before it printed %q", p.cmd.Path, prefix), p.err)
		}
		select {
		case <-ctx.Done():
			return "", fmt.Errorf("%s has not printed %q: %w", p.cmd.Path, prefix, ctx.Err())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Tail returns the end of the output. Unless noise is empty, it leaves out the lines that contain it.
func (p *Process) Tail(noise string) string {
	const most = 150
	lines := slices.DeleteFunc(strings.Split(p.Said(), "\n"), func(line string) bool {
		return noise != "" && strings.Contains(line, noise)
	})
	return strings.Join(lines[max(0, len(lines)-most):], "\n")
}

// Said is what it has written to both outputs so far.
func (p *Process) Said() string { return p.said.String() }

// ID is the operating system's.
func (p *Process) ID() int { return p.cmd.Process.Pid }

// Exited is closed when it has ended; then Err tells how.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Err is how it ended.
func (p *Process) Err() error { return p.err }

// Running reports whether the process has not ended yet.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// endedByItself reports whether neither Stop nor Kill was the cause of the process's end.
func (p *Process) endedByItself() bool {
	diedOfKill := p.killed.Load() && !p.cmd.ProcessState.Exited()
	return !diedOfKill && !p.stopped.Load()
}

// Signal sends a signal, and does not wait for its effect.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Stop asks it to end, as an operator does, and waits. A process that does not end until ctx does is killed, which is an error.
func (p *Process) Stop(ctx context.Context) error {
	if p.Running() {
		p.stopped.Store(true)
	}
	if err := p.Signal(os.Interrupt); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.exited:
		return nil
	case <-ctx.Done():
		p.Kill()
		return fmt.Errorf("%s did not stop after SIGINT and was killed: %w", p.cmd.Path, ctx.Err())
	}
}

// Kill ends it as a crash does.
func (p *Process) Kill() {
	p.SendKill()
	<-p.exited
}

// SendKill is Kill without the wait. Unlike SIGSTOP, it keeps every thread from running on at once.
func (p *Process) SendKill() {
	if p.Running() {
		p.killed.Store(true)
		_ = p.cmd.Process.Kill() // it may have ended since
	}
}

// FreeAddress is an address on loopback that nobody listened on a moment ago. Its port is none that the kernel gives out: else whoever connects or listens somewhere in between might
// get it, and be taken for the process that it was meant for.
func FreeAddress() (string, error) {
	const first, count, tries = 12_000, 20_000, 100
	var err error
	for range tries {
		var l net.Listener
		if l, err = net.Listen("tcp", fmt.Sprint("127.0.0.1:", first+rand.IntN(count))); err == nil {
			defer l.Close()
			return l.Addr().String(), nil
		}
	}
	return "", err
}

// FreePair is FreeAddress for an address whose next port is free too, as a secured node needs.
func FreePair() (string, error) {
	for {
		address, err := FreeAddress()
		if err != nil {
			return "", err
		}
		next := fmt.Sprint("127.0.0.1:", netip.MustParseAddrPort(address).Port()+1)
		if l, err := net.Listen("tcp", next); err == nil {
			return address, l.Close()
		}
	}
}
