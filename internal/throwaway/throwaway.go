// Package throwaway runs nodes whose data nobody needs afterwards, for test suites and the demo.
//
// A Cluster's nodes are `ottla serve --throwaway` processes, so that one can be killed. Each process ends with its
// parent, and then removes the directory. So whichever of them gets SIGKILL, the others clean up.
//
// The parent reads a test's commands (commands.go). It keeps the table of package fault, and pauses, kills and restarts
// nodes (faults.go). A command that needs a Kafka client goes on to a node that reaches a majority (member.go).
package throwaway

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ottla/internal/base/retry"
)

// defaults make a node start quickly, take little space, and let a group's first member begin at once.
var defaults = map[string]string{
	"group.initial.rebalance.delay.ms":             "0",
	"group.streams.initial.rebalance.delay.ms":     "0",
	"offsets.topic.num.partitions":                 "3",
	"transaction.state.log.num.partitions":         "3",
	"share.coordinator.state.topic.num.partitions": "3",
	"ottla.ballast.bytes":                          "0",
	"ottla.disk.free.min.bytes":                    "67108864",
	"ottla.trash.ms":                               "0",
}

// lasting are the properties that reach a directory, cluster or object store that would outlive the node.
var lasting = []string{
	"log.dir", "log.dirs", "metadata.log.dir", "controller.quorum.voters", "controller.quorum.bootstrap.servers",
	"ottla.storage.url",
}

// Properties lays the user's properties over the defaults.
func Properties(given map[string]string) (map[string]string, error) {
	for _, name := range lasting {
		if _, isSet := given[name]; isSet {
			return nil, fmt.Errorf("--throwaway has its own directory, cluster and store, so remove the setting %s", name)
		}
	}
	for name, value := range given {
		if strings.Contains(value, "${env:KAFKA_") || strings.Contains(value, "${env:OTTLA_") { // see ClearEnvironment
			return nil, fmt.Errorf("%s: --throwaway ignores the variables KAFKA_* and OTTLA_*; use another name", name)
		}
	}
	all := maps.Clone(defaults)
	maps.Copy(all, given)
	return all, nil
}

// ClearEnvironment unsets the variables that could point a node at the user's real directories, cluster or bucket,
// and the JVM options, which are meant for the test.
func ClearEnvironment() (err error) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		isSetting := strings.HasPrefix(name, "KAFKA_") || strings.HasPrefix(name, "OTTLA_") || name == "CLUSTER_ID"
		if isSetting || (strings.Contains(name, "JAVA") && strings.HasSuffix(name, "_OPTIONS")) || name == "EXTRA_ARGS" {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	return err
}

// Parent returns the id of the process that has started this one. It fails if that has ended already, which shows in a
// new parent from another session.
func Parent() (int, error) {
	parent := os.Getppid()
	own, _ := unix.Getsid(0) // cannot fail for the caller itself
	if other, err := unix.Getsid(parent); err == nil && other != own && own != os.Getpid() {
		return 0, errors.New("the process that started this one has ended, and a throw-away node ends with it")
	}
	return parent, nil
}

// UntilOrphaned returns a context that ends when parent is no longer this process's parent. It polls, because Linux's
// signal for that comes when the parent's thread ends, which in Java and Python may be long before the process does.
func UntilOrphaned(ctx context.Context, parent int) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for os.Getppid() == parent && retry.Sleep(ctx, 100*time.Millisecond) {
		}
		cancel()
	}()
	return ctx, cancel
}

// Addresses is the line of JSON that says that all nodes serve clients.
type Addresses struct {
	BootstrapServers string          `json:"bootstrap_servers"`
	HTTP             string          `json:"http"` // of the first node; empty if HTTP is off
	Data             string          `json:"data"`
	Nodes            []NodeAddresses `json:"nodes"`
	RegistryURL      string          `json:"registry_url"` // empty if HTTP is off
	ClientSettings   ClientSettings  `json:"client_settings"`
	Security         *Security       `json:"security,omitempty"`
}

// ClientSettings has what a client needs to connect, in the names of each family of clients.
type ClientSettings struct {
	Librdkafka map[string]string `json:"librdkafka"`
	Java       map[string]string `json:"java"`
}

// NodeAddresses has the HOST:PORT of each of a node's servers.
type NodeAddresses struct {
	ID       int    `json:"id"`
	Kafka    string `json:"kafka"`
	HTTP     string `json:"http"`
	Registry string `json:"registry,omitempty"`
}

// AddressesOf takes at least one node.
func AddressesOf(dir string, nodes ...NodeAddresses) Addresses {
	var servers []string
	for _, n := range nodes {
		servers = append(servers, n.Kafka)
	}
	a := Addresses{BootstrapServers: strings.Join(servers, ","), HTTP: nodes[0].HTTP, Data: dir, Nodes: nodes}
	settings := map[string]string{"bootstrap.servers": a.BootstrapServers}
	a.ClientSettings = ClientSettings{Librdkafka: settings, Java: maps.Clone(settings)}
	if a.HTTP != "" {
		a.RegistryURL = "http://" + a.HTTP + "/registry"
	}
	return a
}
