//go:build storage

package storage

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ottla/integration/process"
	"ottla/integration/seaweed"
	"ottla/internal/storage/bucket"
)

// cluster is the nodes of one case and their store.
type cluster struct {
	*process.Cluster
	t        *testing.T
	server   *seaweed.Server
	proxy    *seaweed.Proxy // between the nodes and the server
	bucket   bucket.Bucket  // the test's own access, which bypasses the proxy
	settings map[string]string
	env      []string
	secret   string                   // a copy of the cluster's secret, which outlives the disks
	racks    bool                     // each node has a rack of its own
	sasl     map[*process.Node]string // the address of each SASL listener
}

func newCluster(t *testing.T, server *seaweed.Server, prefix string) *cluster {
	b, err := bucket.Open(server.Config(prefix))
	need(t, err)
	c := &cluster{
		server: server, proxy: seaweed.NewProxy(t, server.Address), bucket: b, settings: server.Settings(prefix),
		env: seaweed.LoopbackOnly(t), secret: filepath.Join(t.TempDir(), "cluster.secret"),
	}
	maps.Copy(c.settings, map[string]string{
		"ottla.storage.endpoint": server.EndpointAt(c.proxy.Endpoint), "ottla.storage.journal.interval.ms": "500",
		"ottla.storage.delete.delay.ms": "1000", "log.retention.check.interval.ms": "500",
		"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "3",
		"transaction.state.log.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3",
		"group.share.min.heartbeat.interval.ms": "500", "group.share.heartbeat.interval.ms": "500",
	})
	c.reset(t)
	return c
}

// reset binds the cluster to a test, and leaves it without nodes.
func (c *cluster) reset(t *testing.T) {
	c.t = t
	c.sasl = map[*process.Node]string{}
	c.Cluster = process.NewCluster(t, 0, process.Options{
		Patience: patience, Env: c.env, OwnListeners: true, ArgsOf: c.argsOf,
		CheckOutput: c.checkNoSecret, LogNoise: "DEBUG",
	})
}

// another returns a cluster without nodes that has the same store, settings and secret.
func (c *cluster) another(t *testing.T) *cluster {
	other := *c
	other.settings = maps.Clone(c.settings)
	other.reset(t)
	return &other
}

// form starts a new cluster.
func (c *cluster) form(size int) {
	c.t.Helper()
	c.Start(c.Add())
	c.AwaitHealth()
	secret, err := os.ReadFile(filepath.Join(c.Nodes[0].Data, "cluster.secret"))
	need(c.t, err)
	need(c.t, os.WriteFile(c.secret, secret, 0o600))
	for range size - 1 {
		c.join(c.Add())
	}
	c.AwaitHealth()
}

// join starts a node whose directory is empty.
func (c *cluster) join(n *process.Node, args ...string) {
	c.t.Helper()
	c.Start(n, append(args, "--join", c.Nodes[0].Address, "--secret-file", c.secret)...)
	c.AwaitReady(n)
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

func (c *cluster) argsOf(n *process.Node) []string {
	listeners := "listeners=PLAINTEXT://" + n.Address
	if c.settings["sasl.enabled.mechanisms"] != "" {
		if c.sasl[n] == "" {
			c.sasl[n] = c.FreeAddress()
		}
		listeners += ",SASL_PLAINTEXT://" + c.sasl[n]
	}
	args := []string{"--log-level", "debug", "--config", c.configFile(), "--set", listeners}
	if c.racks {
		args = append(args, "--set", "broker.rack="+rackOf(n))
	}
	return args
}

func (c *cluster) checkNoSecret(text string) {
	c.t.Helper()
	for _, name := range []string{"ottla.storage.access.key", "ottla.storage.secret.key"} {
		isAccountName := c.server.Kind == seaweed.Azurite && name == "ottla.storage.access.key" // part of the endpoint
		if !isAccountName && strings.Contains(text, c.settings[name]) {
			c.t.Errorf("the value of %s is in:\n%s", name, text)
		}
	}
}

// loseEveryDisk kills all nodes at once, and deletes their directories.
func (c *cluster) loseEveryDisk() {
	c.KillAll()
	for _, n := range c.Nodes {
		need(c.t, os.RemoveAll(n.Data))
	}
}

// fails runs a command that must fail, and print something that matches pattern.
func (c *cluster) fails(pattern string, args ...string) process.Result {
	c.t.Helper()
	r := c.Try(args...)
	if r.Code != 1 || !regexp.MustCompile(pattern).MatchString(r.Stdout+r.Stderr) {
		c.t.Fatalf("ottla %v: want exit code 1 and %q, got %v", args, pattern, r)
	}
	return r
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
