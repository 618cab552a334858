package docs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ottla/integration/process"
)

// binary builds cmd/ottla once for all tests of the package.
var binary = sync.OnceValues(func() (string, error) {
	path, err := filepath.Abs(root + "/bin/docs/ottla")
	if err != nil {
		return "", err
	}
	return path, process.Build(path)
})

func runOttla(t *testing.T, args ...string) string {
	t.Helper()
	path, err := binary()
	must(t, err)
	out, err := exec.Command(path, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("ottla %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// shell runs the manual's commands in an empty directory. It replaces the manual's ports with free
// ones, so that it never talks to a broker that the developer is running.
type shell struct {
	dir   string
	env   []string
	ports *strings.Replacer
}

// wrapper stands for ottla on the PATH. It moves the default addresses of `serve`; a flag of the
// manual comes later on the command line, and so wins.
const wrapper = `#!/bin/sh
if [ "$1" = serve ] && [ "$2" != --config ] && [ "$2" != --throwaway ]; then
  shift; set -- serve --listen 127.0.0.1:9092 --http 127.0.0.1:9080 "$@"
fi
exec "$OTTLA_BINARY" "$@"
`

// takenPorts keeps the shells of parallel tests apart.
var takenPorts sync.Map

// takePorts returns a free port whose successor is free too, because a secured node uses both.
func takePorts(t *testing.T) uint16 {
	for {
		address, err := process.FreeAddress()
		must(t, err)
		port := netip.MustParseAddrPort(address).Port()
		if _, taken := takenPorts.LoadOrStore(port/2, true); taken || port%2 != 0 {
			continue
		}
		if next, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port+1)); err == nil {
			must(t, next.Close())
			return port
		}
	}
}

// newShell also makes the test parallel, because these tests mostly wait.
func newShell(t *testing.T) *shell {
	t.Parallel()
	path, err := binary()
	must(t, err)
	var pairs []string
	for _, manual := range []string{"9092", "9192", "9292", "9080", "9180", "9280"} {
		pairs = append(pairs, ":"+manual, fmt.Sprint(":", takePorts(t)))
	}
	s := &shell{dir: t.TempDir(), ports: strings.NewReplacer(pairs...)}
	bin := t.TempDir()
	must(t, os.WriteFile(filepath.Join(bin, "ottla"), []byte(s.ports.Replace(wrapper)), 0o755))
	s.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "OTTLA_BINARY="+path, "OTTLA_SECRET=",
		"OTTLA_BROKERS="+s.ports.Replace("127.0.0.1:9092"))
	return s
}

// run runs a script, stops the processes that it has left behind, and returns its output. The test
// fails at the first command that fails.
func (s *shell) run(t *testing.T, script string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	must(t, err)
	defer output.Close()
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", s.ports.Replace(script))
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, s.env, output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(t, cmd.Start())
	failed := cmd.Wait()
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		t.Error(err)
	}
	text, err := os.ReadFile(output.Name())
	must(t, err)
	if failed != nil {
		s.logNodes(t)
		t.Fatalf("the script failed: %v\n%s", failed, text)
	}
	return string(text)
}

// logNodes adds the log files that the script has written to the test's output.
func (s *shell) logNodes(t *testing.T) {
	logs, err := filepath.Glob(filepath.Join(s.dir, "*.log"))
	must(t, err)
	for _, name := range logs {
		text, err := os.ReadFile(name)
		must(t, err)
		t.Logf("%s:\n%s", filepath.Base(name), text)
	}
}
