package cluster

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	launch "ottla/integration/process"
)

// binary builds cmd/ottla once for all tests of the package.
var binary = sync.OnceValues(func() (string, error) {
	path, err := filepath.Abs(launch.Binary)
	if err != nil {
		return "", err
	}
	return path, launch.Build(path)
})

// process is `ottla serve` as its own process.
type process struct {
	*launch.Process
	kafka  string // where clients connect, as printed
	http   string
	stderr *strings.Builder
}

// command is the built binary with arguments.
func command(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	path, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	return exec.Command(path, args...)
}

// serve starts a node over data and waits until it has printed its addresses. It is killed when the test ends.
func serve(t testing.TB, data string, args ...string) *process {
	t.Helper()
	args = append([]string{"serve", "--data", data, "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0"}, args...)
	p := launchProcess(t, command(t, args...))
	p.kafka = p.printed(t.Context(), t, launch.ReadyPrefix)
	p.http = p.printed(t.Context(), t, "http on ")
	return p
}

// launchProcess returns at once. The process is killed when the test ends.
func launchProcess(t testing.TB, cmd *exec.Cmd) *process {
	t.Helper()
	stderr := &strings.Builder{}
	cmd.Stderr = stderr
	p, err := launch.Launch(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return &process{Process: p, stderr: stderr}
}

// printed waits for a line of the standard output, and returns what follows its prefix.
func (p *process) printed(ctx context.Context, t testing.TB, prefix string) string {
	t.Helper()
	rest, err := p.AwaitLine(ctx, prefix)
	if err != nil {
		p.Kill()
		t.Fatalf("ottla serve: %v\n%s", err, p.stderr)
	}
	return rest
}

func (p *process) signal(t testing.TB, s syscall.Signal) {
	t.Helper()
	if err := p.Signal(s); err != nil {
		p.Kill()
		t.Fatalf("cannot send the signal %q: %v\n%s", s, err, p.stderr)
	}
}

func (p *process) node() *node { return &node{opts: []kgo.Opt{kgo.SeedBrokers(p.kafka)}} }
