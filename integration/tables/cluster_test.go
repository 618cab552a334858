//go:build tables

package tables

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
	"ottla/integration/seaweed"
)

const program = "../../bin/ottla" // from `make build`

// The kinds of store. The directory is the default one, which only a single node has.
const inDirectory, inS3 = "directory", "s3"

// cluster is the nodes of one case.
type cluster struct {
	*suite
	t        *testing.T
	onS3     bool
	settings map[string]string
	env      []string
	nodes    []*node
}

type node struct {
	id            int32
	data          string
	address, http string
	proxy         *seaweed.Proxy // between the node and SeaweedFS
	running       *process.Process
}

func (s *suite) newCluster(t *testing.T, store string) *cluster {
	c := &cluster{suite: s, t: t, onS3: store == inS3, env: seaweed.LoopbackOnly(t), settings: map[string]string{
		"ottla.iceberg.commit.interval.ms": "200", "log.retention.check.interval.ms": "500",
		"transaction.state.log.num.partitions": "3",
	}}
	if c.onS3 {
		maps.Copy(c.settings, s.store.Settings(t.Name()))
	}
	return c
}

// form starts the nodes.
func (c *cluster) form(size int32) {
	c.t.Helper()
	for id := range size {
		n := &node{id: id + 1, data: c.t.TempDir(), address: c.freeAddress(), http: c.freeAddress()}
		if c.onS3 {
			n.proxy = seaweed.NewProxy(c.t, c.store.Address)
		}
		c.nodes = append(c.nodes, n)
		if first := c.nodes[0]; n == first {
			c.start(n)
		} else {
			c.start(n, "--join", first.address, "--secret-file", filepath.Join(first.data, "cluster.secret"))
		}
		await(c.t, func() error { return n.logged("listening on") })
	}
	c.awaitHealth()
}

func (c *cluster) freeAddress() string {
	address, err := process.FreeAddress()
	need(c.t, err)
	return address
}

func (c *cluster) start(n *node, args ...string) {
	c.t.Helper()
	settings := map[string]string{"listeners": "PLAINTEXT://" + n.address}
	maps.Copy(settings, c.settings)
	if settings["sasl.enabled.mechanisms"] != "" {
		settings["listeners"] += ",SASL_PLAINTEXT://" + c.freeAddress()
	}
	if c.onS3 {
		settings["ottla.storage.endpoint"] = n.proxy.Endpoint
	}
	for name, value := range settings {
		args = append(args, "--set", name+"="+value)
	}
	cmd := exec.Command(program, append([]string{"serve", "--data", n.data, "--http", n.http}, args...)...)
	cmd.Env = c.env
	p, err := process.Start(patient(c.t), cmd, n.address)
	need(c.t, err)
	n.running = p
	c.t.Cleanup(func() {
		select {
		case <-p.Exited():
			if cmd.ProcessState.Exited() {
				c.t.Errorf("node %d has ended by itself: %v", n.id, p.Err())
			}
		default:
			p.Kill()
		}
		if lines := strings.Split(p.Said(), "\n"); c.t.Failed() {
			c.t.Logf("the log of node %d ends:\n%s", n.id, strings.Join(lines[max(0, len(lines)-40):], "\n"))
		}
	})
}

func (n *node) logged(text string) error {
	if !strings.Contains(n.running.Said(), text) {
		return fmt.Errorf("node %d has not logged %q", n.id, text)
	}
	return nil
}

func (c *cluster) addresses() (addresses []string) {
	for _, n := range c.nodes {
		addresses = append(addresses, n.address)
	}
	return addresses
}

// ottla runs a command that must succeed, and returns its standard output.
func (c *cluster) ottla(args ...string) string {
	c.t.Helper()
	stdout, err := c.try(args...)
	need(c.t, err)
	return stdout
}

// try is ottla for a command that may fail. The error has all of its output.
func (c *cluster) try(args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(patient(c.t), program, args...)
	cmd.Env, cmd.Stderr = append(slices.Clip(c.env), "OTTLA_BROKERS="+strings.Join(c.addresses(), ",")), &stderr
	stdout, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("ottla %v: %w\n%s%s", args, err, stdout, &stderr)
	}
	return string(stdout), nil
}

func (c *cluster) decode(into any, args ...string) {
	c.t.Helper()
	need(c.t, json.Unmarshal([]byte(c.ottla(append(args, "--output", "json")...)), into))
}

func (c *cluster) awaitHealth() {
	c.t.Helper()
	c.ottla("cluster", "health", "--wait", (patience / 2).String())
}

// The configs that give a topic a table.
const keyValueMode, schemaMode = "ottla.iceberg.mode=key_value", "ottla.iceberg.mode=schema"

// keepForever keeps records with old timestamps for the consumer.
const keepForever = "retention.ms=-1"

// create creates a topic with a replica on every node. Each config is KEY=VALUE.
func (c *cluster) create(topic string, partitions int, configs ...string) {
	c.t.Helper()
	args := []string{"topic", "create", topic, "-p", fmt.Sprint(partitions), "-r", fmt.Sprint(len(c.nodes))}
	for _, config := range configs {
		args = append(args, "--config", config)
	}
	c.ottla(args...)
}

// flush returns when the topic's table has all that is committed.
func (c *cluster) flush(topic string) {
	c.t.Helper()
	c.ottla("storage", "flush", topic)
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(c.addresses()...), kgo.Dialer(seaweed.Dial), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}, opts...)...)
	need(c.t, err)
	c.t.Cleanup(cl.Close)
	return cl
}
