package node

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/storage"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
	"ottla/protocol/memnet"
)

// startWithRole starts broker 0 or 1, or with 2 their dedicated controller.
func (c storageTestCluster) startWithRole(i int, dial func(context.Context, string, string) (net.Conn, error)) *Node {
	properties := map[string]string{
		"node.id": fmt.Sprint(i + 1), "log.dirs": fmt.Sprintf("%s/data%d", c.root, i),
		"process.roles": "broker", "listeners": "PLAINTEXT://" + lagHost(i) + ":9092",
		"controller.listener.names": "CONTROLLER", "controller.quorum.voters": "3@" + lagHost(2) + ":9093",
		storage.URLKey: liveStore,
	}
	if i == 2 {
		properties["process.roles"], properties["listeners"] = "controller", "CONTROLLER://"+lagHost(i)+":9093"
	}
	n, err := Start(c.Context(), Config{
		FS: c.fs, Properties: properties, Secret: strings.Repeat("secret", 8), Logger: slog.New(slog.DiscardHandler),
		DialFunc:   dial,
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return c.network.Listen(address) },
	})
	if err != nil {
		c.Error(err)
		return nil
	}
	c.Cleanup(func() { c.stop(n) })
	return n
}

// startWithRoles returns the two brokers of a cluster, and their dedicated controller.
func (c storageTestCluster) startWithRoles() []*Node {
	nodes := c.startRoles(0, 1, 2)
	time.Sleep(45 * time.Second)
	return nodes
}

// startRoles starts some of those three nodes at once. The others are nil.
func (c storageTestCluster) startRoles(which ...int) []*Node {
	nodes := make([]*Node, 3)
	var starting sync.WaitGroup
	for _, i := range which {
		starting.Go(func() { nodes[i] = c.startWithRole(i, c.network.Host(lagHost(i))) })
	}
	if starting.Wait(); c.Failed() {
		c.FailNow()
	}
	return nodes
}

// snapshotRoles copies the disks of those nodes to another network, and lets the original go on.
func (c storageTestCluster) snapshotRoles() storageTestCluster {
	twin := c
	twin.root, twin.network = "/twin", memnet.New()
	for i := range 3 {
		c.replaceFiles(fmt.Sprint("/twin/data", i), c.files(fmt.Sprint("/data", i)))
	}
	time.Sleep(15 * time.Second)
	return twin
}

func (c storageTestCluster) stopAll(nodes []*Node) {
	for _, n := range nodes {
		c.stop(n)
	}
}

func (c storageTestCluster) storeError(n *Node) string {
	return c.ask(n, status.Describe).Broker.Store.Error
}

func (c storageTestCluster) wantUnanswered(n *Node) {
	c.Helper()
	refusal := c.storeError(n)
	if c.wantCause(refusal, "brokers [1] did not answer"); strings.Contains(refusal, "the store is newer") {
		c.Errorf("a missing answer is taken for a copy: %s", refusal)
	}
}

func (c storageTestCluster) wantWriters(nodes ...*Node) {
	c.Helper()
	for _, n := range nodes {
		_, err := n.storage.Store.Confirm(c.Context())
		c.check(err)
	}
}

func TestSnapshotsOfRunningBrokersWithADedicatedControllerDoNotTakeTheStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		original := c.startWithRoles()[:2]
		c.wantWriters(original...)
		twin := c.snapshotRoles()
		for _, n := range twin.startWithRoles()[:2] {
			twin.wantBehind(n)
		}
		c.wantWriters(original...)
	})
}

func TestOneBrokerThatReturnsFromASnapshotWritesTheStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		brokers := c.startWithRoles()[:2]
		snapshot := c.files("/data1")
		time.Sleep(15 * time.Second)
		c.stop(brokers[1])
		c.replaceFiles("/data1", snapshot)
		c.wantWriters(brokers[0], c.startRoles(1)[1])
	})
}

func TestABrokerThatWasDownOrEmptyInASnapshotDoesNotTakeTheStore(t *testing.T) {
	for _, test := range []struct{ empty, originalStops bool }{{}, {true, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			inStorageCluster(t, func(c storageTestCluster) {
				original := c.startWithRoles()
				c.stop(original[1])
				twin := c.snapshotRoles()
				if test.empty {
					c.check(c.fs.RemoveAll("/twin/data1"))
				}
				if test.originalStops {
					c.stopAll(original)
				}
				markers := c.files("/live/writers")
				copies := twin.startWithRoles()
				twin.wantBehind(copies[0])
				twin.wantBehind(copies[1])
				twin.stop(copies[0]) // with the evidence
				time.Sleep(2 * time.Minute)
				if !maps.Equal(c.files("/live/writers"), markers) {
					c.Error("the copy has written the store")
				}
			})
		})
	}
}

func TestASnapshotOfABrokerThatWasDownWaitsWhileTheOriginalWrites(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		original := c.startWithRoles()
		c.stop(original[1])
		twin := c.snapshotRoles()
		// The copy's metadata has the address of broker 1, at which the original answers.
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == lagHost(0)+":9092" {
				return c.network.Dial(ctx, network, address)
			}
			return twin.network.Host(lagHost(1))(ctx, network, address)
		}
		twin.startRoles(2)
		alone := twin.startWithRole(1, dial)
		time.Sleep(3 * time.Minute)
		twin.wantUnanswered(alone)
		c.wantWriters(original[0])
	})
}

func TestANetworkFaultIsNotTakenForACopy(t *testing.T) {
	for _, fromSnapshot := range []bool{false, true} {
		inStorageCluster(t, func(c storageTestCluster) {
			brokers := c.startWithRoles()[:2]
			snapshot := c.files("/data1")
			time.Sleep(15 * time.Second)
			if c.stop(brokers[1]); fromSnapshot {
				c.replaceFiles("/data1", snapshot)
			}
			c.network.Cut(lagHost(0), lagHost(1))
			brokers[1] = c.startRoles(1)[1]
			time.Sleep(time.Minute)
			c.wantUnanswered(brokers[1])
			c.wantWriters(brokers[0])

			c.network.Heal(lagHost(0), lagHost(1))
			time.Sleep(30 * time.Second)
			if refusal := c.storeError(brokers[1]); refusal != "" {
				c.Error(refusal)
			}
			c.wantWriters(brokers...)
		})
	}
}

func TestAClusterWritesAgainAfterAllItsNodesHaveStopped(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.stopAll(c.startWithRoles())
		nodes := c.startRoles(0, 1, 2)
		c.wantWriters(nodes[:2]...)

		c.stopAll(nodes)
		c.check(c.fs.RemoveAll("/data1")) // a replaced disk
		nodes = c.startRoles(0, 1, 2)
		c.wantWriters(nodes[:2]...)

		c.stopAll(nodes)
		c.wantWriters(c.startRoles(1, 2)[1]) // the other broker never returns
	})
}

func TestAnOriginalThatACopyHasLockedOutIsToldToRestore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		c.stop(c.startTiered())
		twin := c
		twin.root, twin.network = "/twin", memnet.New()
		c.replaceFiles("/twin/data0", c.files("/data0"))
		first := twin.start(0, liveStore)
		twin.wantUpload(first)
		twin.stop(first)

		original := c.start(0, liveStore)
		c.wantBehind(original)
		c.wantCause(c.storeError(original), "If it is the copy")
		c.wantCause(c.storeError(original), "If it is the original")
		err := c.withClient(func(cl *kgo.Client) error { return storageadmin.ReclaimStorage(c.Context(), cl) })
		c.wantCause(err, "a copy with the same cluster id")
		c.wantCause(err, "may have deleted objects")
	})
}

func TestASnapshotFromBeforeAReclaimDoesNotTakeTheStore(t *testing.T) {
	inStorageCluster(t, func(c storageTestCluster) {
		original := c.startTiered()
		twin := c
		twin.root, twin.network = "/twin", memnet.New()
		c.replaceFiles("/twin/data0", c.files("/data0"))
		_, err := prefix.Claim(c.Context(), original.storage.Store.Bucket, 1, "restored-by-mistake")
		c.check(err)
		c.ask(original, status.Reclaim)
		c.wantUpload(original)
		twin.wantBehind(twin.start(0, liveStore))
		c.wantWriters(original)
	})
}
