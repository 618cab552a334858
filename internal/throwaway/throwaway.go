// Package throwaway runs nodes whose data nobody needs afterwards, for test suites and the demo.
//
// A Cluster's nodes are `ottla serve --throwaway` processes, so that one can be killed. Each process ends with its
// parent, and then removes the directory. So whichever of them gets SIGKILL, the others clean up.
package throwaway

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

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

// Properties lays the user's properties over the defaults. It refuses those that reach a real directory or cluster.
func Properties(given map[string]string) (map[string]string, error) {
	for name := range given {
		isDirectory := name == "log.dir" || name == "log.dirs" || name == "metadata.log.dir"
		if isDirectory || name == "controller.quorum.voters" || name == "controller.quorum.bootstrap.servers" {
			return nil, fmt.Errorf("--throwaway chooses its own directory and cluster, so remove the setting %s", name)
		}
	}
	all := maps.Clone(defaults)
	maps.Copy(all, given)
	return all, nil
}

// ClearEnvironment unsets the variables that could point a node at the user's real directories, cluster or bucket.
func ClearEnvironment() (err error) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "KAFKA_") || strings.HasPrefix(name, "OTTLA_") || name == "CLUSTER_ID" {
			err = errors.Join(err, os.Unsetenv(name))
		}
	}
	return err
}

// MakeDirectory creates a new directory, and returns its absolute path. It is below parent, which must be empty or
// absent, or else below $TMPDIR.
func MakeDirectory(parent string) (string, error) {
	if parent != "" {
		entries, err := os.ReadDir(parent)
		if errors.Is(err, fs.ErrNotExist) {
			err = os.MkdirAll(parent, 0o700)
		}
		if err != nil {
			return "", fmt.Errorf("cannot use --data: %w", err)
		}
		if len(entries) > 0 {
			return "", fmt.Errorf("%s is not empty, and a throw-away node keeps no data: remove --data or --throwaway", parent)
		}
	}
	dir, err := os.MkdirTemp(parent, "ottla-throwaway-")
	if err != nil {
		return "", fmt.Errorf("cannot create a temporary directory; $TMPDIR chooses its place: %w", err)
	}
	return filepath.Abs(dir)
}

// ErrOrphaned is the cause of a context that has ended with the parent process.
var ErrOrphaned = errors.New("the process that started this one has ended")

// UntilOrphaned returns a context that ends when parent is no longer this process's parent. It polls, because Linux's
// signal for that comes when the parent's thread ends, which in Java and Python may be long before the process does.
func UntilOrphaned(ctx context.Context, parent int) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for os.Getppid() == parent && retry.Sleep(ctx, 100*time.Millisecond) {
		}
		cancel(ErrOrphaned)
	}()
	return ctx, func() { cancel(nil) }
}

// Addresses is the line of JSON that says that all nodes serve clients.
type Addresses struct {
	BootstrapServers string          `json:"bootstrap_servers"`
	HTTP             string          `json:"http"` // of the first node; empty if HTTP is off
	Data             string          `json:"data"`
	Nodes            []NodeAddresses `json:"nodes"`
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
	return Addresses{BootstrapServers: strings.Join(servers, ","), HTTP: nodes[0].HTTP, Data: dir, Nodes: nodes}
}
