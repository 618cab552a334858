//go:build mirror

package mirror

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ottla/integration/process"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

const (
	binary     = "../../bin/ottla" // from `make build`
	mirrorName = "old"
)

// cluster is ottla nodes.
type cluster struct {
	endpoint
	dir   string
	nodes []*process.Process // by node id, from 1
}

func startCluster(t *testing.T, size int) *cluster {
	t.Helper()
	c := newCluster(t, size)
	c.startAll()
	return c
}

func newCluster(t *testing.T, size int) *cluster {
	t.Helper()
	var addresses []string
	for range size {
		address, err := process.FreeAddress()
		need(t, err)
		addresses = append(addresses, address)
	}
	return &cluster{endpoint: newEndpoint(t, addresses), dir: t.TempDir(), nodes: make([]*process.Process, size)}
}

func (c *cluster) startAll() {
	c.t.Helper()
	var join []string
	for i := range c.nodes {
		c.start(i, join...)
		await(c.t, func() error {
			return unless(strings.Contains(c.nodes[i].Said(), "listening on"), "node %d is not ready", i+1)
		})
		join = []string{"--join", c.addresses[0], "--secret-file", filepath.Join(c.data(0), "cluster.secret")}
	}
	_, err := c.run("cluster", "health", "--wait", patience.String())
	need(c.t, err)
}

func (c *cluster) data(i int) string { return filepath.Join(c.dir, fmt.Sprint("node-", i+1)) }

func (c *cluster) start(i int, args ...string) {
	c.t.Helper()
	args = append([]string{"serve", "--data", c.data(i), "--listen", c.addresses[i], "--http", ""}, args...)
	for _, setting := range commonSettings {
		args = append(args, "--set", setting)
	}
	p, err := process.Start(patient(c.t), exec.Command(binary, args...), c.addresses[i])
	need(c.t, err)
	c.nodes[i] = p
	c.t.Cleanup(func() {
		p.Kill()
		if exit, ok := errors.AsType[*exec.ExitError](p.Err()); !ok || exit.Exited() {
			c.t.Errorf("node %d has ended by itself: %v", i+1, p.Err())
		}
		c.checkNoSecret(p.Said())
		if c.t.Failed() {
			c.t.Logf("the log of node %d on %s ends:\n%s", i+1, c.addresses[i], lastLines(p.Said()))
		}
	})
}

func (c *cluster) killAll() {
	for _, n := range c.nodes {
		n.Kill()
	}
}

// revive restarts the dead nodes, and waits until all replicas are in sync.
func (c *cluster) revive() {
	c.t.Helper()
	for i, n := range c.nodes {
		if isClosed(n.Exited()) {
			c.start(i)
		}
	}
	c.awaitInSync()
}

func (c *cluster) checkNoSecret(text string) {
	c.t.Helper()
	if strings.Contains(text, password) {
		c.t.Errorf("the password is in:\n%s", text)
	}
}

// run runs an ottla command, and returns all that it has printed.
func (c *cluster) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = []string{"HOME=" + c.dir, "OTTLA_BROKERS=" + c.brokers()}
	out, err := cmd.CombinedOutput()
	c.checkNoSecret(string(out))
	if err != nil {
		err = fmt.Errorf("ottla %v: %w\n%s", args, err, out)
	}
	return string(out), err
}

// tryMirror runs a subcommand of `ottla mirror`.
func (c *cluster) tryMirror(command string, args ...string) (string, error) {
	return c.run(append([]string{"mirror", command, mirrorName}, args...)...)
}

// mirror is tryMirror for a command that must succeed.
func (c *cluster) mirror(command string, args ...string) string {
	c.t.Helper()
	out, err := c.tryMirror(command, args...)
	need(c.t, err)
	return out
}

// refused is tryMirror for a command that must fail with an error that matches pattern.
func (c *cluster) refused(pattern, command string, args ...string) {
	c.t.Helper()
	out, err := c.tryMirror(command, args...)
	_, reason, _ := strings.Cut(out, "ottla: ") // which follows the warnings
	if err == nil || !regexp.MustCompile(pattern).MatchString(reason) {
		c.t.Fatalf("ottla mirror %s: want a failure with %q, got %v:\n%s", command, pattern, errors.Unwrap(err), out)
	}
}

func (c *cluster) awaitCaughtUp() {
	c.t.Helper()
	c.mirror("status", "--wait", patience.String())
}

// awaitTopic waits for a topic's status. It comes from the brokers' memory, so asking prompts no copying.
func (c *cluster) awaitTopic(topic string, done func(api.Topic) bool) (status api.Topic) {
	c.t.Helper()
	req := api.Request{Op: api.Describe, Mirror: mirrorName, Topics: []string{topic}}
	await(c.t, func() error {
		resp, err := mirroradmin.AskMirror(patient(c.t), c.client, req)
		if err != nil {
			return err
		}
		status = resp.Mirrors[0].Topics[0]
		return unless(done(status), "the status is %+v", status)
	})
	return status
}

func (c *cluster) awaitState(topic string, phases ...state.Phase) api.Topic {
	c.t.Helper()
	return c.awaitTopic(topic, func(status api.Topic) bool { return slices.Contains(phases, status.State) })
}
