//go:build clients

package clients

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"ottla/integration/process"
)

// endpoint tells a client how to reach one node. Without a user there is neither a login nor TLS.
type endpoint struct {
	Broker   string `json:"broker"`
	URL      string `json:"url"`
	User     string `json:"user"`
	Password string `json:"password"`
	CA       string `json:"ca"`
}

// registryCluster is three nodes.
type registryCluster struct {
	brokers, urls []string
	ca            string   // "" without security
	admin         []string // the flags of an administrator's command
}

// startOpenRegistry starts nodes whose registry is at a path of the address that a flag gives.
func startOpenRegistry(t *testing.T, flag, path string) *registryCluster {
	c := &registryCluster{}
	var join []string
	for range 3 {
		address := unusedAddress(t)
		b := startOttla(t, append([]string{flag, address, "--set", "group.initial.rebalance.delay.ms=0"}, join...)...)
		t.Cleanup(b.Kill) // the last node would wait for a quorum
		c.brokers, c.urls = append(c.brokers, b.address), append(c.urls, "http://"+address+path)
		if join == nil {
			join = b.joinArgs(t)
			c.admin = []string{"--brokers", b.address}
		}
		mustRunOttla(t, "cluster", "health", "--wait", "2m", "--brokers", b.address)
	}
	return c
}

// startSecuredRegistry starts nodes as the manual does, with three users of the topics orders-*. Only "writer" may
// add to referenced subjects; "producer" and "reader" may read them.
func startSecuredRegistry(t *testing.T) *registryCluster {
	dir := filepath.Join(t.TempDir(), "security")
	c := &registryCluster{
		brokers: []string{unusedPortPair(t), unusedPortPair(t), unusedPortPair(t)},
		ca:      filepath.Join(dir, "ca.pem"),
		admin:   []string{"--command-config", filepath.Join(dir, "admin.properties")},
	}
	mustRunOttla(t, "security", "init", "--nodes", strings.Join(c.brokers, ","), "--dir", dir)
	for i := range c.brokers {
		address := unusedAddress(t)
		cmd := exec.Command(process.Binary, "serve", "--data", t.TempDir(), "--http", address,
			"--config", fmt.Sprintf("%s/node-%d/server.properties", dir, i+1), "--set", "group.initial.rebalance.delay.ms=0")
		b := &broker{address: c.brokers[i], start: func(ctx context.Context) (*process.Process, error) {
			return process.Start(ctx, cmd, address)
		}}
		b.restart(t)
		t.Cleanup(func() { b.Kill(); b.stop(t) })
		c.urls = append(c.urls, "http://"+address+"/registry")
	}
	c.run(t, "cluster", "health", "--wait", "2m")
	for _, user := range []string{"writer", "producer", "reader"} {
		file := filepath.Join(dir, user)
		need(t, os.WriteFile(file, []byte(passwordOf(user)), 0o600))
		c.run(t, "user", "create", user, "--password-file", file)
	}
	// KafkaJS's client sets the compatibility level of each subject. Referenced subjects follow the cluster's ACLs.
	c.run(t, "acl", "allow", "writer", "write,alter-configs", "topic/orders-*")
	c.run(t, "acl", "allow", "writer", "alter,alter-configs", "cluster")
	c.run(t, "acl", "allow", "producer", "write", "topic/orders-*")
	c.run(t, "acl", "allow", "producer", "describe", "cluster")
	c.run(t, "acl", "allow", "reader", "read", "topic/orders-*", "group/orders-*")
	c.run(t, "acl", "allow", "reader", "describe", "cluster")
	return c
}

func (c *registryCluster) run(t *testing.T, args ...string) {
	t.Helper()
	mustRunOttla(t, append(args, c.admin...)...)
}

func (c *registryCluster) createTopic(t *testing.T, name, validation string) {
	t.Helper()
	c.run(t, "topic", "create", name, "-p", "1", "-r", "3", "--config", "ottla.schema.value.validation="+validation)
}

// endpoint counts the nodes round-robin.
func (c *registryCluster) endpoint(node int, user string) endpoint {
	e := endpoint{Broker: c.brokers[node%len(c.brokers)], URL: c.urls[node%len(c.urls)]}
	if c.ca != "" {
		e.User, e.Password, e.CA = user, passwordOf(user), c.ca
	}
	return e
}
