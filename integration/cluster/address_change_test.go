package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla"
	"ottla/log/vfs"
)

// movingCluster is three nodes on hosts 0 to 2, with three spare hosts to move to.
func movingCluster(t *testing.T) *cluster {
	c := newCluster(t, 6)
	c.start(0, c.config(0))
	c.start(1, c.config(1, c.address(0)))
	c.start(2, c.config(2, c.address(0)))
	c.awaitQuorum(0, []int32{1, 2, 3}, nil)
	c.seedTopic(0)
	return c
}

// seedTopic writes ten records to topic "t", which has a replica on each of three brokers.
func (c *cluster) seedTopic(through int) {
	c.t.Helper()
	if _, err := c.nodes[through].admin(c.t).CreateTopic(c.t.Context(), 3, 3, nil, "t"); err != nil {
		c.t.Fatal(err)
	}
	c.useTopic(through, through, "t", 10, 10)
}

// relocate stops the node on one host and gives its disk to another.
func (c *cluster) relocate(from, to int) {
	closeNode(c.t, c.nodes[from].Node)
	c.disks[to] = c.disks[from]
}

// expectBrokersAt checks that brokers 1, 2, ... are registered at the given hosts and are in sync,
// and that topic "t" has kept its records and takes new ones.
func (c *cluster) expectBrokersAt(hosts ...int) {
	c.t.Helper()
	admin := c.nodes[hosts[0]].admin(c.t)
	var want []string
	for _, h := range hosts {
		want = append(want, c.host(h))
	}
	await(c.t, 30*time.Second, fmt.Sprint("the brokers are in sync at ", want), func() bool {
		m, err := admin.Metadata(c.t.Context(), "t")
		var got []string
		for _, b := range m.Brokers {
			got = append(got, b.Host)
		}
		inSync := 0
		for _, p := range m.Topics["t"].Partitions {
			inSync += len(p.ISR)
		}
		return err == nil && slices.Equal(got, want) && inSync == 9
	})
	c.useTopic(hosts[0], hosts[len(hosts)-1], "t", 10, 20)
}

func TestANodeRejoinsAtANewAddressWithoutJoin(t *testing.T) {
	for moved := range 3 { // the first one leads
		synctest.Test(t, func(t *testing.T) {
			c := movingCluster(t)
			c.relocate(moved, 3)
			c.start(3, c.config(3))
			hosts := []int{0, 1, 2}
			hosts[moved] = 3
			c.expectBrokersAt(hosts...)
		})
	}
}

// Neither moved node knows where the other is, and the node that stays has no quorum.
func TestAMajorityRejoinsAtNewAddressesWithoutJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		c.relocate(0, 3)
		c.relocate(1, 4)
		c.startAll(10*time.Second, map[int]ottla.Config{3: c.config(3), 4: c.config(4)})
		c.expectBrokersAt(3, 4, 2)
	})
}

// After a power cut the old sessions still count, and the quorum forms long after the first start.
func TestAllNodesRejoinAtNewAddressesAfterAPowerCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		for i := range 3 {
			c.disks[i+3] = c.disks[i].(*vfs.Mem).CrashClone(nil, 0)
		}
		configs := map[int]ottla.Config{}
		for i := range 3 {
			closeNode(t, c.nodes[i].Node)
			configs[i+3] = c.config(i+3, c.address(3), c.address(4), c.address(5))
		}
		c.startAll(15*time.Second, configs)
		c.expectBrokersAt(3, 4, 5)
	})
}

func TestNodesRejoinAfterSwappingAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		for i := range 3 {
			closeNode(t, c.nodes[i].Node)
		}
		c.disks[0], c.disks[1], c.disks[2] = c.disks[2], c.disks[0], c.disks[1]
		c.startAll(0, map[int]ottla.Config{0: c.config(0), 1: c.config(1), 2: c.config(2)})
		c.expectBrokersAt(1, 2, 0)
	})
}

// The returning node knows no current address, so the active controller has to tell it.
func TestANodeFindsPeersThatMovedWhileItWasDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		closeNode(t, c.nodes[2].Node)
		c.relocate(0, 3)
		c.relocate(1, 4)
		c.startAll(0, map[int]ottla.Config{3: c.config(3, c.address(4)), 4: c.config(4)})
		time.Sleep(time.Minute)
		c.start(2, c.config(2))
		c.expectBrokersAt(3, 4, 2)
	})
}

func TestRunningBrokersFindTheirMovedController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.start(0, c.as("controller", 0))
		for i := 1; i <= 3; i++ {
			c.start(i, c.as("broker", i, c.address(0)))
		}
		c.seedTopic(1)
		c.relocate(0, 4)
		c.start(4, c.as("controller", 4))
		c.nodes[1].topic(t, "after", 1)
		c.expectBrokersAt(1, 2, 3)
	})
}

// allInterfaces makes a listener look as if it were bound to 0.0.0.0.
type allInterfaces struct{ net.Listener }

func (allInterfaces) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 9092} }

func TestANodeOnAllInterfacesRegistersItsNewAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		c.relocate(2, 3)
		config := c.config(3)
		config.Listen = ":9092"
		config.ListenFunc = func(context.Context, string, string) (net.Listener, error) {
			l, err := c.network.Listen(c.address(3))
			return allInterfaces{l}, err
		}
		c.start(3, config)
		c.expectBrokersAt(0, 1, 3)
	})
}

func TestANodeThatCannotReachTheOthersSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		for i := range 3 {
			c.relocate(i, i+3)
		}
		var log bytes.Buffer // the handler locks, and Start has stopped the node when it returns
		config := c.config(3)
		config.Logger = slog.New(slog.NewTextHandler(&log, nil))
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		if _, err := ottla.Start(ctx, config); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Start returned %v", err)
		}
		if n := strings.Count(log.String(), "cannot reach other nodes"); n != 2 {
			t.Errorf("%d warnings in 15 seconds, want 2:\n%s", n, &log)
		}
		for _, want := range []string{"node 2 at " + c.address(1), "node 3 at " + c.address(2), "--join"} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log does not have %q:\n%s", want, &log)
			}
		}
	})
}
