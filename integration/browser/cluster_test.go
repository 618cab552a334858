//go:build browser

package browser

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/integration/process"
)

// readOnlyNode is the id of the node whose console is read-only.
const readOnlyNode = 3

// cluster is three processes. Node i+1 is nodes[i].
type cluster struct {
	name    string
	secured bool
	dir     string
	nodes   []*process.Node
	driven  sync.Map // "METHOD path" of every request that a browser has sent

	// Of a secured cluster.
	adminPassword string
	tls           *tls.Config
}

func (c *cluster) start(dir string) error {
	c.dir = dir
	var addresses []string
	for range 3 {
		address, err := process.FreePair()
		if err != nil {
			return err
		}
		addresses = append(addresses, address)
	}
	if c.secured {
		if err := c.secure(addresses); err != nil {
			return err
		}
	}
	for _, address := range addresses {
		if err := c.startNode(address); err != nil {
			return err
		}
	}
	_, err := c.command("cluster", "health", "--wait", patience.String())
	return err
}

func (c *cluster) securityFile(name ...string) string {
	return filepath.Join(c.dir, "security", filepath.Join(name...))
}

func (c *cluster) secure(addresses []string) error {
	create := exec.Command(binary, "security", "init", "--dir", c.securityFile(), "--nodes", strings.Join(addresses, ","))
	if out, err := create.CombinedOutput(); err != nil {
		return fmt.Errorf("security init: %w\n%s", err, out)
	}
	properties, err := os.ReadFile(c.securityFile("admin.properties"))
	if err != nil {
		return err
	}
	c.adminPassword = string(regexp.MustCompile(`password="(.+)"`).FindSubmatch(properties)[1])
	authority, err := os.ReadFile(c.securityFile("ca.pem"))
	c.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	c.tls.RootCAs.AppendCertsFromPEM(authority)
	return err
}

// startNode starts the next node. In a secured cluster its files must exist.
func (c *cluster) startNode(address string) error {
	id := len(c.nodes) + 1
	http, err := process.FreeAddress()
	if err != nil {
		return err
	}
	n := &process.Node{
		Binary: binary, Data: filepath.Join(c.dir, fmt.Sprint(id)), Address: address, HTTP: http,
		OwnListeners: c.secured, EndsWithParent: true,
	}
	args := process.Set(
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
		"share.coordinator.state.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0",
		"ottla.balance.enable=false", "ottla.storage.url=file://"+filepath.Join(c.dir, "objects"),
	)
	if id == readOnlyNode {
		args = append(args, "--set", "ottla.console.read.only=true")
	}
	switch {
	case c.secured:
		args = append(args, "--config", c.securityFile(fmt.Sprint("node-", id), "server.properties"))
	case id > 1:
		args = append(args, c.nodes[0].JoinArgs()...)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	n.Args = args
	if err := n.Start(ctx); err != nil {
		return err
	}
	c.nodes = append(c.nodes, n)
	if !c.secured && id == 1 { // the others need its secret
		_, err = c.command("cluster", "health", "--wait", patience.String())
	}
	return err
}

func (c *cluster) stop() {
	for _, n := range c.nodes {
		n.Kill()
	}
}

// errorLog returns the errors and panics that the nodes have logged.
func (c *cluster) errorLog() string {
	const enough = 4 << 10
	var log strings.Builder
	for i, n := range c.nodes {
		for line := range strings.Lines(n.Said()) {
			if log.Len() < enough && (strings.Contains(line, "level=ERROR") || strings.Contains(line, "panic")) {
				fmt.Fprintf(&log, "%s node %d: %s", c.name, i+1, line)
			}
		}
	}
	return log.String()
}

func (c *cluster) command(args ...string) (string, error) {
	connect := []string{"--brokers", c.nodes[0].Address}
	if c.secured {
		connect = append(connect, "--command-config", c.securityFile("admin.properties"))
	}
	r := process.Run(exec.Command(binary, slices.Concat(args, connect)...))
	return r.Stdout, r.Err
}

// run runs a command of the CLI as the administrator, and returns its standard output.
func (c *cluster) run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := c.command(args...)
	must(t, err)
	return out
}

// client returns a client of the administrator, which is closed when the test ends.
func (c *cluster) client(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	opts = append(opts, kgo.SeedBrokers(c.nodes[0].Address), kgo.MetadataMinAge(100*time.Millisecond))
	if c.secured {
		login := scram.Auth{User: "admin", Pass: c.adminPassword}
		opts = append(opts, kgo.DialTLSConfig(c.tls), kgo.SASL(login.AsSha256Mechanism()))
	}
	cl, err := kgo.NewClient(opts...)
	must(t, err)
	t.Cleanup(cl.Close)
	return cl
}

// createTopic creates a topic with three replicas, and writes the records to the partitions they name.
func (c *cluster) createTopic(t *testing.T, name string, partitions int, records ...*kgo.Record) {
	t.Helper()
	c.run(t, "topic", "create", name, "-p", fmt.Sprint(partitions), "-r", "3")
	c.produce(t, name, records...)
}

func (c *cluster) produce(t *testing.T, topic string, records ...*kgo.Record) {
	t.Helper()
	cl := c.client(t, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, cl.ProduceSync(t.Context(), records...).FirstErr())
}

// createUser returns the password of a new user. Each of allowed is "OPERATIONS RESOURCE", such as
// "read,describe topic/orders".
func (c *cluster) createUser(t *testing.T, name string, allowed ...string) string {
	t.Helper()
	password := strings.TrimSpace(c.run(t, "user", "create", name))
	for _, acl := range allowed {
		operations, resource, _ := strings.Cut(acl, " ")
		c.run(t, "acl", "allow", name, operations, resource)
	}
	return password
}
