//go:build storage

package storage

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ottla/integration/process"
	"ottla/integration/seaweed"
	"ottla/internal/storage/bucket"
)

const binary = "../../bin/ottla" // from `make build`

// cluster is the nodes of one case and their store.
type cluster struct {
	t        *testing.T
	server   *seaweed.Server
	proxy    *seaweed.Proxy // between the nodes and the server
	bucket   bucket.Bucket  // the test's own access, which bypasses the proxy
	settings map[string]string
	env      []string
	secret   string // a copy of the cluster's secret, which outlives the disks
	racks    bool   // each node has a rack of its own
	nodes    []*node
}

type node struct {
	id            int32
	data          string
	address, sasl string
	running       *process.Process
}

func newCluster(t *testing.T, server *seaweed.Server, prefix string) *cluster {
	b, err := bucket.Open(server.Config(prefix))
	need(t, err)
	c := &cluster{
		t: t, server: server, proxy: seaweed.NewProxy(t, server.Address), bucket: b, settings: server.Settings(prefix),
		env: seaweed.LoopbackOnly(t), secret: filepath.Join(t.TempDir(), "cluster.secret"),
	}
	maps.Copy(c.settings, map[string]string{
		"ottla.storage.endpoint": c.proxy.Endpoint, "ottla.storage.journal.interval.ms": "500",
		"ottla.storage.delete.delay.ms": "1000", "log.retention.check.interval.ms": "500",
		"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "3",
		"transaction.state.log.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3",
		"group.share.min.heartbeat.interval.ms": "500", "group.share.heartbeat.interval.ms": "500",
	})
	return c
}

// another returns a cluster without nodes that has the same store, settings and secret.
func (c *cluster) another(t *testing.T) *cluster {
	other := *c
	other.t, other.nodes, other.settings = t, nil, maps.Clone(c.settings)
	return &other
}

func (c *cluster) freeAddress() string {
	address, err := process.FreeAddress()
	need(c.t, err)
	return address
}

// add returns a new node, which does not run yet.
func (c *cluster) add() *node {
	n := &node{
		id: int32(len(c.nodes) + 1), data: filepath.Join(c.t.TempDir(), "data"),
		address: c.freeAddress(), sasl: c.freeAddress(),
	}
	c.nodes = append(c.nodes, n)
	return n
}

// form starts a new cluster.
func (c *cluster) form(size int) {
	c.t.Helper()
	c.start(c.add())
	c.awaitHealth()
	secret, err := os.ReadFile(filepath.Join(c.nodes[0].data, "cluster.secret"))
	need(c.t, err)
	need(c.t, os.WriteFile(c.secret, secret, 0o600))
	for range size - 1 {
		c.join(c.add())
	}
	c.awaitHealth()
}

// join starts a node whose directory is empty.
func (c *cluster) join(n *node, args ...string) {
	c.t.Helper()
	c.start(n, append(args, "--join", c.nodes[0].address, "--secret-file", c.secret)...)
	await(c.t, func() error {
		if said := n.running.Said(); !strings.Contains(said, "listening on") {
			return fmt.Errorf("node %d has not joined", n.id)
		}
		return nil
	})
}

func (c *cluster) configFile() string {
	var text strings.Builder
	for name, value := range c.settings {
		fmt.Fprintf(&text, "%s=%s\n", name, value)
	}
	file := filepath.Join(c.t.TempDir(), "server.properties")
	need(c.t, os.WriteFile(file, []byte(text.String()), 0o600))
	return file
}

func (c *cluster) start(n *node, args ...string) {
	c.t.Helper()
	listeners := "listeners=PLAINTEXT://" + n.address
	if c.settings["sasl.enabled.mechanisms"] != "" {
		listeners += ",SASL_PLAINTEXT://" + n.sasl
	}
	if c.racks {
		args = append(args, "--set", "broker.rack="+n.rack())
	}
	cmd := exec.Command(binary, append([]string{"serve", "--data", n.data, "--http", "", "--log-level", "debug",
		"--config", c.configFile(), "--set", listeners}, args...)...)
	cmd.Env = c.env
	p, err := process.Start(patient(c.t), cmd, n.address)
	need(c.t, err)
	n.running = p
	c.t.Cleanup(func() {
		select {
		case <-p.Exited():
			if n.running == p {
				c.t.Errorf("node %d has ended by itself: %v", n.id, p.Err())
			}
		default:
			p.Kill()
		}
		c.checkNoSecret(p.Said())
		if c.t.Failed() {
			lines := slices.DeleteFunc(strings.Split(p.Said(), "\n"), func(l string) bool {
				return strings.Contains(l, "DEBUG")
			})
			c.t.Logf("the log of node %d ends:\n%s", n.id, strings.Join(lines[max(0, len(lines)-60):], "\n"))
		}
	})
}

func (c *cluster) checkNoSecret(text string) {
	c.t.Helper()
	for _, name := range []string{"ottla.storage.access.key", "ottla.storage.secret.key"} {
		if strings.Contains(text, c.settings[name]) {
			c.t.Errorf("the value of %s is in:\n%s", name, text)
		}
	}
}

func (c *cluster) stop(n *node) {
	c.t.Helper()
	need(c.t, n.running.Stop(patient(c.t)))
	n.running = nil
}

func (n *node) kill() {
	n.running.Kill()
	n.running = nil
}

// loseEveryDisk kills all nodes at once, and deletes their directories.
func (c *cluster) loseEveryDisk() {
	for _, n := range c.nodes {
		p, err := os.FindProcess(n.running.ID())
		need(c.t, err)
		need(c.t, p.Kill())
	}
	for _, n := range c.nodes {
		n.kill()
		need(c.t, os.RemoveAll(n.data))
	}
}

func (c *cluster) addresses() (addresses []string) {
	for _, n := range c.nodes {
		addresses = append(addresses, n.address)
	}
	return addresses
}

func (c *cluster) brokers() string { return strings.Join(c.addresses(), ",") }

// result is the outcome of an ottla command.
type result struct {
	stdout, stderr string
	code           int
}

func (r result) String() string { return fmt.Sprintf("exit code %d\n%s%s", r.code, r.stdout, r.stderr) }

func (c *cluster) run(args ...string) result {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*patience)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(slices.Clip(c.env), "OTTLA_BROKERS="+c.brokers()), &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		c.t.Fatal(err)
	}
	r := result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
	c.checkNoSecret(r.String())
	return r
}

// ottla runs a command that must succeed, and returns its standard output.
func (c *cluster) ottla(args ...string) string {
	c.t.Helper()
	r := c.run(args...)
	if r.code != 0 {
		c.t.Fatalf("ottla %v: %v", args, r)
	}
	return r.stdout
}

// fails runs a command that must fail, and print something that matches pattern.
func (c *cluster) fails(pattern string, args ...string) result {
	c.t.Helper()
	r := c.run(args...)
	if r.code != 1 || !regexp.MustCompile(pattern).MatchString(r.stdout+r.stderr) {
		c.t.Fatalf("ottla %v: want exit code 1 and %q, got %v", args, pattern, r)
	}
	return r
}

func (c *cluster) decode(into any, args ...string) {
	c.t.Helper()
	need(c.t, json.Unmarshal([]byte(c.ottla(append(args, "--output", "json")...)), into))
}

func (c *cluster) awaitHealth() {
	c.t.Helper()
	c.ottla("cluster", "health", "--wait", patience.String())
}

// objects returns the sizes of the store's objects under a prefix, by key.
func (c *cluster) objects(prefix string) map[string]int64 {
	c.t.Helper()
	sizes := map[string]int64{}
	need(c.t, c.bucket.List(patient(c.t), prefix, func(o bucket.Info) error {
		sizes[o.Key] = o.Size
		return nil
	}))
	return sizes
}
