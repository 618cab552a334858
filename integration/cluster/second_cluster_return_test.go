package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/peer"
)

func TestAFirstNodeThatIsBackEmptyAtOnceTakesNoWrite(t *testing.T) {
	for _, role := range []string{"broker,controller", "broker"} {
		t.Run(role, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.start(0, c.config(0))
				for i := 1; i < 3; i++ {
					member := c.config(i, c.address(0))
					member.Properties = map[string]string{"process.roles": role}
					c.start(i, member)
				}
				time.Sleep(10 * time.Second)
				c.swapDisk(0, vfs.NewMem())
				c.start(0, c.withoutSecret(0))
				time.Sleep(time.Millisecond)
				if _, err := c.nodes[0].admin(t).CreateTopic(t.Context(), 1, 1, nil, "t"); err == nil {
					t.Error("it has created a topic")
				}
				c.awaitHealth(0, "refuses writes")
			})
		})
	}
}

func TestAnEmptyFirstNodeThatAdvertisesAnotherNameTakesNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		c.swapDisk(0, vfs.NewMem())
		renamed := c.withoutSecret(0)
		renamed.Advertise = "first:9092"
		c.start(0, renamed)
		time.Sleep(2 * time.Second)
		c.stopAll(0, 1, 2)
		c.start(0, c.withoutSecret(0)) // at an address that the test's clients can dial
		same(t, "takes writes", c.takesWrites(0, "t"), false)
	})
}

func TestAnEmptyFirstNodeInServiceReportsMembersThatItCannotVerify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		c.cutPower(0, 1, 2)
		c.disks[0] = vfs.NewMem()
		c.start(0, c.withoutSecret(0))
		c.nodes[0].topic(t, "stray", 1)
		c.stopAll(0)
		c.start(0, c.withoutSecret(0))
		c.startAll(0, map[int]ottla.Config{1: c.config(1), 2: c.config(2)})
		c.awaitHealth(0, "a second cluster runs at")
		c.awaitHealth(1, "a second cluster runs at "+c.address(0))
	})
}

func TestAnEmptyNodeThatListsOnlyItselfDoesNotBootstrapBesideItsCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		first := func() ottla.Config {
			config := c.config(0, c.address(0))
			config.BootstrapExpect = 1
			return config
		}
		c.start(0, first())
		c.startAll(0, map[int]ottla.Config{1: c.config(1, c.address(0)), 2: c.config(2, c.address(0))})
		c.awaitQuorum(0, []int32{1, 2, 3}, nil)
		c.swapDisk(0, vfs.NewMem())
		if err := c.refusedStart(first()); !strings.Contains(err.Error(), "of an existing cluster expects") {
			t.Error(err)
		}
	})
}

func TestEmptyFoundersDoNotBootstrapBesideANodeThatTheirListLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		founders := func() map[int]ottla.Config {
			configs := map[int]ottla.Config{}
			for i := range 3 {
				config := c.config(i, c.address(0), c.address(1), c.address(2))
				config.BootstrapExpect = 3
				configs[i] = config
			}
			return configs
		}
		c.startAll(0, founders())
		c.start(3, c.config(3, c.address(0)))
		time.Sleep(10 * time.Second)
		c.cutPower(0, 1, 2)
		c.disks[0], c.disks[1], c.disks[2] = vfs.NewMem(), vfs.NewMem(), vfs.NewMem()
		time.Sleep(10 * time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		results := make(chan error)
		for _, config := range founders() {
			go func() {
				n, err := ottla.Start(ctx, config)
				if err == nil {
					err = fmt.Errorf("it has started in cluster %s", n.ClusterID())
					closeNode(t, n)
				}
				results <- err
			}()
		}
		for range 3 {
			if err := <-results; !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a founder does not wait: %v", err)
			}
		}
		c.stopAll(3)
		c.startAll(0, founders())
		same(t, "takes writes once the old node has stopped", c.takesWrites(0, "t"), true)
	})
}

func TestARemovedNodeDoesNotStopTheLastNodeOfItsCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.start(0, c.config(0))
		// A node that was removed before node 1 got a new disk finds an unknown directory at its address.
		c.claimWithProof(0, c.nodes[0].ClusterID())
		same(t, "takes writes", c.takesWrites(0, "t"), true)
	})
}

// preformat gives host i a new disk with nothing but a meta.properties, as kafka-storage writes it.
func (c *cluster) preformat(i int, cluster string) {
	c.disks[i] = vfs.NewMem()
	meta := checkpoint.Meta{ClusterID: cluster, NodeID: protocol.BrokerID(i + 1), DirectoryID: protocol.NewID()}
	if err := errors.Join(c.disks[i].MkdirAll("/data"), checkpoint.WriteMeta(c.disks[i], "/data", meta)); err != nil {
		c.t.Fatal(err)
	}
}

func TestAPreformattedDirectoryRunsNoSecondCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		id := c.nodes[0].ClusterID()
		c.stopAll(0)
		c.preformat(0, id)
		if err := c.refusedStart(c.config(0, c.address(1))); !strings.Contains(err.Error(), "but no metadata quorum") {
			t.Error(err)
		}
		c.start(0, c.config(0))
		same(t, "takes writes without --join", c.takesWrites(0, "t"), false)
		c.awaitHealth(0, "refuses writes")
	})
}

// claimWithProof says, with the secret, that the node on host i is in the place of a cluster's node 1.
func (c *cluster) claimWithProof(i int, cluster string) {
	secret, err := peer.ParseSecret(testSecret)
	if err != nil {
		c.t.Fatal(err)
	}
	conn, err := client.Dial(c.t.Context(), client.Options{
		Dial: c.network.Dial, Secret: secret, ClientID: "ottla-claim " + cluster + " 1 " + c.address(i) + " 10.9.9.9:9092",
		Self: func() peer.Identity { return peer.Identity{Node: protocol.Node{ID: 2}} },
	}, client.Target{Node: protocol.NoBroker, Address: c.address(i)})
	if err != nil {
		c.t.Fatal(err)
	}
	conn.Close()
	synctest.Wait()
}
