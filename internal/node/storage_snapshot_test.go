package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
	"ottla/protocol/memnet"
)

// startWithRole starts broker 0 or 1, or with 2 their dedicated controller.
func (c storageTestCluster) startWithRole(i int) *Node {
	properties := map[string]string{
		"node.id": fmt.Sprint(i + 1), "log.dirs": fmt.Sprintf("%s/data%d", c.root, i),
		"process.roles": "broker", "listeners": "PLAINTEXT://" + lagHost(i) + ":9092",
		"controller.listener.names": "CONTROLLER", "controller.quorum.voters": "3@" + lagHost(2) + ":9093",
		storageURLKey: liveStore,
	}
	if i == 2 {
		properties["process.roles"], properties["listeners"] = "controller", "CONTROLLER://"+lagHost(i)+":9093"
	}
	n, err := Start(c.Context(), Config{
		FS: c.fs, Properties: properties, Secret: strings.Repeat("secret", 8), Logger: slog.New(slog.DiscardHandler),
		DialFunc:   c.network.Host(lagHost(i)),
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return c.network.Listen(address) },
	})
	if err != nil {
		c.Error(err)
		return nil
	}
	c.Cleanup(func() { c.stop(n) })
	return n
}

// startWithRoles returns the two brokers of a cluster with a dedicated controller.
func (c storageTestCluster) startWithRoles() []*Node {
	nodes := make([]*Node, 3)
	var starting sync.WaitGroup
	for i := range nodes {
		starting.Go(func() { nodes[i] = c.startWithRole(i) })
	}
	if starting.Wait(); c.Failed() {
		c.FailNow()
	}
	time.Sleep(45 * time.Second)
	return nodes[:2]
}

func (c storageTestCluster) wantWriters(nodes ...*Node) {
	c.Helper()
	for _, n := range nodes {
		_, err := n.storage.store.Confirm(c.Context())
		c.check(err)
	}
}

func TestSnapshotsOfRunningBrokersWithADedicatedControllerDoNotTakeTheStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		original := c.startWithRoles()
		c.wantWriters(original...)
		twin := c
		twin.root, twin.network = "/twin", memnet.New()
		for i := range 3 {
			c.replaceFiles(fmt.Sprint("/twin/data", i), c.files(fmt.Sprint("/data", i)))
		}
		time.Sleep(15 * time.Second)
		for _, n := range twin.startWithRoles() {
			twin.wantBehind(n)
		}
		c.wantWriters(original...)
	})
}

func TestOneBrokerThatReturnsFromASnapshotWritesTheStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		brokers := c.startWithRoles()
		snapshot := c.files("/data1")
		time.Sleep(15 * time.Second)
		c.stop(brokers[1])
		c.replaceFiles("/data1", snapshot)
		if brokers[1] = c.startWithRole(1); !c.Failed() {
			c.wantWriters(brokers...)
		}
	})
}

func TestASnapshotFromBeforeAReclaimDoesNotTakeTheStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		original := c.startTiered()
		twin := c
		twin.root, twin.network = "/twin", memnet.New()
		c.replaceFiles("/twin/data0", c.files("/data0"))
		_, err := prefix.Claim(c.Context(), original.storage.store.Bucket, 1, "restored-by-mistake")
		c.check(err)
		c.ask(original, status.Reclaim)
		c.wantUpload(original)
		twin.wantBehind(twin.start(0, liveStore))
		c.wantWriters(original)
	})
}
