//go:build mirror

package mirror

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ottla/integration/process"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

const mirrorName = "old"

// cluster is ottla nodes.
type cluster struct {
	endpoint
	*process.Cluster
	dir string // where the commands of the manual run
}

func startCluster(t *testing.T, size int) *cluster {
	t.Helper()
	c := newCluster(t, size)
	c.Form()
	return c
}

func newCluster(t *testing.T, size int) *cluster {
	t.Helper()
	c := &cluster{dir: t.TempDir()}
	c.Cluster = process.NewCluster(t, size, process.Options{
		Patience: patience, Args: process.Set(commonSettings...), CheckOutput: c.checkNoSecret, LogNoise: logNoise,
	})
	c.endpoint = newEndpoint(t, c.Addresses())
	return c
}

// revive restarts the dead nodes, and waits until all replicas are in sync.
func (c *cluster) revive() {
	c.t.Helper()
	for _, n := range c.Nodes {
		if !n.Running() {
			c.Start(n)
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
	r := c.Try(args...)
	return r.Stdout + r.Stderr, r.Err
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
