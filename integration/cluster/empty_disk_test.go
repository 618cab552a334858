package cluster

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/log/vfs"
)

// logText collects what nodes log.
type logText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logText) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

// pod is the config of node id on host i of a cluster of three that all have the same arguments.
func (c *cluster) pod(i int, id int32) ottla.Config {
	config := c.config(i, c.address(0), c.address(1), c.address(2))
	config.NodeID, config.BootstrapExpect = &id, 3
	return config
}

// threePods starts nodes 1 to 3 on hosts 0 to 2, with ten records in topic "t". Host 3 is spare.
func threePods(t *testing.T) *cluster {
	c := newCluster(t, 4)
	c.startAll(0, map[int]ottla.Config{0: c.pod(0, 1), 1: c.pod(1, 2), 2: c.pod(2, 3)})
	c.awaitQuorum(0, []int32{1, 2, 3}, nil)
	c.seedTopic(0)
	return c
}

// swapDisk stops the node on host i, gives the host another disk, and returns the old one.
func (c *cluster) swapDisk(i int, disk vfs.FS) (old vfs.FS) {
	closeNode(c.t, c.nodes[i].Node)
	old, c.disks[i] = c.disks[i], disk
	return old
}

// health returns the messages of `ottla cluster health` through host i, one a line.
func (c *cluster) health(i int) string {
	c.t.Helper()
	seeds := admin.Seeds{Addresses: []string{c.address(i)}, Options: []kgo.Opt{kgo.Dialer(c.network.Dial)}}
	findings, err := clusteradmin.CheckHealth(c.t.Context(), seeds)
	if err != nil {
		return err.Error()
	}
	var lines []string
	for _, f := range findings {
		lines = append(lines, f.Message)
	}
	return strings.Join(lines, "\n")
}

// awaitHealth waits until health contains the text or, for an empty text, has no finding.
func (c *cluster) awaitHealth(i int, text string) {
	c.t.Helper()
	var said string
	for range 100 {
		if said = c.health(i); said == text || text != "" && strings.Contains(said, text) {
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
	c.t.Fatalf("health does not say %q:\n%s", text, said)
}

// refusedStart returns the error of a start that must not succeed within a minute.
func (c *cluster) refusedStart(config ottla.Config) error {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	n, err := ottla.Start(ctx, config)
	if err == nil {
		closeNode(c.t, n)
		c.t.Fatal("the node started")
	}
	return err
}

// createOn creates a topic of one partition with the given replicas.
func (c *cluster) createOn(through int, topic string, replicas ...int32) {
	c.t.Helper()
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = topic, -1, -1
	t.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, t)
	if resp := c.nodes[through].ask(c.t, req, 7).(*kmsg.CreateTopicsResponse); resp.Topics[0].ErrorCode != 0 {
		c.t.Fatalf("create %s: %+v", topic, resp.Topics[0])
	}
}

// In the end no node has its first disk, so the records and the quorum rest on refilled ones alone.
func TestEveryVoterInTurnReturnsWithAnEmptyDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threePods(t)
		clusterID := c.nodes[0].ClusterID()
		for i := range 3 {
			c.swapDisk(i, vfs.NewMem())
			if c.start(i, c.pod(i, int32(i+1))); c.nodes[i].ClusterID() != clusterID {
				t.Fatalf("node %d has bootstrapped another cluster", i+1)
			}
			c.awaitHealth(i, "")
			c.awaitQuorum(i, []int32{1, 2, 3}, nil)
		}
		c.expectBrokersAt(0, 1, 2)
	})
}

// The old process is cut off, not stopped, so its session is still valid when the new one asks.
func TestAnEmptyNodeAtANewAddressOutwaitsTheOldSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threePods(t)
		for _, other := range []int{0, 1, 3} {
			c.network.Cut(c.host(2), c.host(other))
		}
		c.start(3, c.pod(3, 3))
		c.awaitHealth(0, "")
		c.expectBrokersAt(0, 1, 3)
	})
}

func TestAnEmptyNodeDoesNotDisplaceARunningOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := apart(t)
		c.awaitQuorum(3, []int32{1, 2, 3}, []int32{4, 5})
		c.disks = append(c.disks, vfs.NewMem())
		for id, roles := range map[int32]string{1: "controller", 2: "controller", 4: "broker"} {
			second := c.as(roles, 5, c.address(0))
			second.NodeID = &id
			if err := c.refusedStart(second); !strings.Contains(err.Error(), "whose node is running") {
				t.Errorf("node %d: %v", id, err)
			}
		}
		c.awaitHealth(3, "")
	})
}

func TestNodesOfOneRoleReturnWithAnEmptyDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := apart(t)
		c.awaitQuorum(3, []int32{1, 2, 3}, []int32{4, 5})
		c.createOn(3, "t", 4, 5)
		c.fill(c.nodes[3], "t", 0, 10)
		config := func(roles string, i int) ottla.Config {
			config := c.as(roles, i, c.address(1))
			config.NodeID = new(int32(i + 1))
			return config
		}
		old := c.swapDisk(0, vfs.NewMem())
		if err := c.refusedStart(config("broker", 0)); !strings.Contains(err.Error(), "belongs to a controller") {
			t.Errorf("a broker under the id of a controller: %v", err)
		}
		c.start(0, config("controller", 0))
		for i := 3; i < 5; i++ {
			c.awaitHealth(i, "")
			c.swapDisk(i, vfs.NewMem())
			c.start(i, config("broker", i))
		}
		c.awaitHealth(3, "")
		c.expect(c.nodes[3], "t", 10)

		c.disks = append(c.disks, old)
		err := c.refusedStart(c.as("controller", 5))
		if !strings.Contains(err.Error(), "another process runs as node 1") {
			t.Errorf("the old disk beside the new one: %v", err)
		}
	})
}

func TestAPartitionWaitsForTheDiskWithItsOnlyCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threePods(t)
		c.createOn(0, "single", 3)
		c.fill(c.nodes[0], "single", 0, 10)
		old := c.swapDisk(2, vfs.NewMem())
		var log logText
		config := c.pod(2, 3)
		config.Logger = log.logger()
		c.start(2, config)
		c.awaitHealth(0, "single-0 is offline: its only complete copy is in a log directory that node 3 no longer has")
		c.expectBrokersAt(0, 1, 2)
		matches(t, "the log", log.String(), `are offline.*accept-loss.*broker=3 count=1 partitions=\[single-0\]`)
		if p := c.partition(c.nodes[0], "single"); p.Leader != -1 || len(p.ISR) > 0 || len(p.OfflineReplicas) != 1 {
			t.Errorf("%+v", p)
		}

		c.swapDisk(2, old)
		c.start(2, c.pod(2, 3))
		c.awaitHealth(0, "")
		c.expect(c.nodes[0], "single", 10)
		c.nodes[2].consumeAll(t, "t", 20)
	})
}

// The records that were written after the loss was accepted are on the new disk only.
func TestAnOldDiskDoesNotUndoAnAcceptedLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threePods(t)
		c.createOn(0, "single", 3)
		c.fill(c.nodes[0], "single", 0, 10)
		old := c.swapDisk(2, vfs.NewMem())
		c.start(2, c.pod(2, 3))
		c.awaitHealth(0, "accept-loss single")
		if _, err := clusteradmin.AcceptLoss(t.Context(), c.nodes[0].client(t), "single", []int32{0}); err != nil {
			t.Fatal(err)
		}
		c.fill(c.nodes[0], "single", 0, 3)
		c.awaitHealth(0, "")

		replacement := c.swapDisk(2, old)
		c.start(2, c.pod(2, 3))
		c.expectBrokersAt(0, 1, 2)
		c.awaitHealth(0, "accept-loss single")

		c.swapDisk(2, replacement)
		c.start(2, c.pod(2, 3))
		c.fill(c.nodes[0], "single", 3, 5)
		c.expect(c.nodes[0], "single", 5)
	})
}

func TestOneOfTwoLogDirectoriesIsEmptied(t *testing.T) {
	for _, emptied := range []string{"/data", "/more"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.start(0, c.config(0))
			c.start(1, c.config(1, c.address(0)))
			c.start(2, c.jbod(2, c.address(0)))
			c.awaitQuorum(0, []int32{1, 2, 3}, nil)
			c.seedTopic(0)
			var lost, kept string
			for _, topic := range []string{"a", "b", "c"} {
				c.createOn(0, topic, 3)
				c.fill(c.nodes[0], topic, 0, 2)
				if len(c.lying(2, emptied, topic)) > 0 {
					lost = topic
				} else {
					kept = topic
				}
			}
			if lost == "" || kept == "" {
				t.Fatal("all topics are in one directory")
			}
			closeNode(t, c.nodes[2].Node)
			if err := c.disks[2].RemoveAll(emptied); err != nil {
				t.Fatal(err)
			}
			if emptied == "/data" {
				matches(t, "without --join", c.refusedStart(c.jbod(2)).Error(), "/more belongs to node 3.*--join")
			}
			c.start(2, c.jbod(2, c.address(0)))
			c.expectBrokersAt(0, 1, 2)
			c.awaitQuorum(0, []int32{1, 2, 3}, nil)
			c.awaitHealth(0, "accept-loss "+lost)
			if health := c.health(0); strings.Contains(health, kept+"-0 is offline") {
				t.Fatalf("%s was emptied: %s", emptied, health)
			}
			c.expect(c.nodes[0], kept, 2)
		})
	}
}

func TestTwoEmptyNodesDoNotBootstrapBesideTheSurvivor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threePods(t)
		var log logText
		var starts sync.WaitGroup
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		c.swapDisk(1, vfs.NewMem())
		c.swapDisk(2, vfs.NewMem())
		for i := 1; i < 3; i++ {
			config := c.pod(i, int32(i+1))
			config.Logger = log.logger()
			starts.Go(func() {
				if _, err := ottla.Start(ctx, config); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("node %d: %v", i+1, err)
				}
			})
		}
		c.awaitHealth(0, "the metadata quorum is lost")
		starts.Wait()
		matches(t, "the log", log.String(), "has no active controller.*ottla cluster recover")
		if strings.Contains(log.String(), "bootstrapping") {
			t.Error(&log)
		}
	})
}

func TestTheFirstNodeDoesNotBootstrapAgainWithoutJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		c.swapDisk(0, vfs.NewMem())
		time.Sleep(time.Minute) // until the others dial it at their slowest
		matches(t, "without --join", c.refusedStart(c.config(0)).Error(), "existing cluster expects a node.*--join")
		config := c.config(0, c.address(1))
		config.NodeID = new(int32(1))
		c.start(0, config)
		c.expectBrokersAt(0, 1, 2)
	})
}

// Each start continues from what a power loss during the one before it would have left.
func TestANodeRejoinsAfterCrashesWhileRejoining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threePods(t)
		c.swapDisk(2, nil)
		disk, crashes := vfs.NewMem(), 0
		for nth := 1; nth < 30; nth += 4 {
			var left *vfs.Mem
			crash := sync.OnceFunc(func() { left = disk.CrashClone(nil, 0) })
			c.disks[2] = vfs.NewFaulty(disk,
				vfs.Rule{Ops: vfs.OpSync | vfs.OpSyncDir, Nth: nth, Since: true, Err: syscall.EIO, Before: crash})
			if n, err := ottla.Start(t.Context(), c.pod(2, 3)); err == nil {
				_ = n.Close(t.Context()) // the disk may have failed by now
			}
			if left != nil {
				disk, crashes = left, crashes+1
			}
		}
		if crashes < 4 {
			t.Errorf("only %d crashes", crashes)
		}
		c.disks[2] = disk
		c.start(2, c.pod(2, 3))
		c.awaitHealth(0, "")
		c.expectBrokersAt(0, 1, 2)
	})
}
