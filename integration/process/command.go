package process

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// Result is the outcome of a command.
type Result struct {
	Stdout, Stderr string
	Code           int   // -1 if the command did not start, or was killed
	Err            error // nil if it has succeeded; has the command line and both outputs
}

func (r Result) String() string { return fmt.Sprintf("exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr) }

// Run runs a command to its end.
func Run(cmd *exec.Cmd) Result {
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("%q: %w\n%s%s", cmd.Args, err, &stdout, &stderr)
	}
	return Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: cmd.ProcessState.ExitCode(), Err: err}
}

// CommandEnv returns the environment in which the CLI talks to this cluster.
func (c *Cluster) CommandEnv() []string {
	env := slices.Clone(c.options.Env)
	if env == nil {
		env = []string{"HOME=" + c.home}
	}
	return append(env, "OTTLA_BROKERS="+c.Brokers())
}

// Try runs a command of the CLI that may fail. Any goroutine may call it.
func (c *Cluster) Try(args ...string) Result {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), c.options.CommandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.options.Binary, args...)
	cmd.Env = c.CommandEnv()
	r := Run(cmd)
	c.options.CheckOutput(r.Stdout + r.Stderr)
	return r
}

// Ottla runs a command of the CLI that must succeed, and returns its standard output.
func (c *Cluster) Ottla(args ...string) string {
	c.t.Helper()
	r := c.Try(args...)
	c.must(r.Err)
	return r.Stdout
}

// Decode is Ottla for the command's JSON output.
func (c *Cluster) Decode(into any, args ...string) {
	c.t.Helper()
	out := c.Ottla(append(slices.Clip(args), "--output", "json")...)
	c.must(json.Unmarshal([]byte(out), into))
}

// AwaitHealth waits until the cluster is healthy.
// It waits for half of CommandTimeout, so that the command has time to report what is wrong.
func (c *Cluster) AwaitHealth() {
	c.t.Helper()
	c.Ottla("cluster", "health", "--wait", (c.options.CommandTimeout / 2).String())
}
