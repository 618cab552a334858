package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/meta/finding"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

// withoutSecret is the config of a node that generates its own.
func (c *cluster) withoutSecret(i int) ottla.Config {
	config := c.config(i)
	config.Secret = ""
	return config
}

// takesWrites reports whether the node on host i acknowledges a record for a topic that it may create.
func (c *cluster) takesWrites(i int, topic string) bool {
	cl := c.nodes[i].client(c.t, kgo.AllowAutoTopicCreation(), kgo.DisableIdempotentWrite())
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
	defer cancel()
	result := make(chan error, 1)
	cl.Produce(ctx, &kgo.Record{Topic: topic}, func(_ *kgo.Record, err error) { result <- err })
	select {
	case err := <-result:
		return err == nil
	case <-ctx.Done():
		return false
	}
}

func (c *cluster) stopAll(hosts ...int) {
	for _, i := range hosts {
		closeNode(c.t, c.nodes[i].Node)
	}
}

// forgeClaim says, without the secret, that the node on host i is in the place of another cluster's node 1.
func (c *cluster) forgeClaim(i int, address string) {
	secret, err := peer.ParseSecret("the secret of a stranger")
	if err != nil {
		c.t.Fatal(err)
	}
	_, err = client.Dial(c.t.Context(), client.Options{
		Dial: c.network.Dial, Secret: secret, ClientID: "ottla-claim forged 1 " + address + " 10.9.9.9:9092",
		Self: func() peer.Identity { return peer.Identity{Node: protocol.Node{ID: 2}} },
	}, client.Target{Node: protocol.NoBroker, Address: c.address(i)})
	if !errors.Is(err, peer.ErrWrongSecret) {
		c.t.Fatalf("a stranger's Hello: %v", err)
	}
}

func TestAnEmptyFirstNodeWithoutTheSecretTakesNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		c.swapDisk(0, vfs.NewMem())
		time.Sleep(30 * time.Second)
		began := time.Now()
		c.start(0, c.withoutSecret(0))
		if took := time.Since(began); took > 50*time.Millisecond {
			t.Errorf("the start took %v", took)
		}
		same(t, "takes writes", c.takesWrites(0, "t"), false)
		c.awaitHealth(0, "refuses writes")
		c.awaitHealth(1, "a second cluster runs at "+c.address(0))
		if _, err := c.nodes[0].admin(t).CreateTopic(t.Context(), 1, 1, nil, "u"); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("create a topic: %v", err)
		}

		closeNode(t, c.nodes[0].Node)
		c.start(0, c.withoutSecret(0))
		time.Sleep(70 * time.Second) // longer than a claim without proof lasts by itself
		same(t, "takes writes after a restart", c.takesWrites(0, "t"), false)

		c.swapDisk(0, vfs.NewMem()) // the way out
		rejoin := c.config(0, c.address(1))
		rejoin.NodeID = new(int32(1))
		c.start(0, rejoin)
		c.expectBrokersAt(0, 1, 2)
		time.Sleep(30 * time.Second)
		same(t, "second clusters", c.countFindings(1, finding.SecondCluster), 0)
	})
}

func TestAfterAColdStartTheMembersStartAndTheEmptyNodeStopsTakingWrites(t *testing.T) {
	for name, tt := range map[string]struct {
		first func(*cluster) ottla.Config
		late  time.Duration
	}{
		"with the secret":      {first: func(c *cluster) ottla.Config { return c.config(0) }},
		"without the secret":   {first: func(c *cluster) ottla.Config { return c.withoutSecret(0) }},
		"the members are late": {first: func(c *cluster) ottla.Config { return c.config(0) }, late: 15 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := movingCluster(t)
				c.cutPower(0, 1, 2)
				c.disks[0] = vfs.NewMem()
				c.start(0, tt.first(c))
				c.nodes[0].topic(t, "stray", 1)
				c.fill(c.nodes[0], "stray", 0, 3)
				time.Sleep(tt.late)
				c.startAll(0, map[int]ottla.Config{1: c.config(1, c.address(0)), 2: c.config(2, c.address(0))})
				same(t, "takes writes", c.takesWrites(0, "stray"), false)
				c.awaitHealth(0, "refuses writes")
				c.awaitHealth(1, "a second cluster runs at "+c.address(0))

				c.stopAll(0, 1, 2)
				c.start(0, tt.first(c))
				same(t, "takes writes after a restart", c.takesWrites(0, "stray"), false)
				c.expect(c.nodes[0], "stray", 3)
				err := c.nodes[0].client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "stray"}).FirstErr()
				if !errors.Is(err, kerr.PolicyViolation) {
					t.Errorf("a producer gets %v", err)
				}

				unset := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: config.SplitClaimedBy}}
				if _, err := c.nodes[0].admin(t).AlterBrokerConfigs(t.Context(), unset); err != nil {
					t.Fatal(err)
				}
				same(t, "takes writes when the operator keeps it", c.takesWrites(0, "stray"), true)
			})
		})
	}
}

func TestASurvivorWithoutAQuorumStopsTheClusterOfTheEmptyMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		c.cutPower(0, 1, 2)
		c.disks[0], c.disks[1] = vfs.NewMem(), vfs.NewMem()
		c.start(0, c.config(0))
		c.start(1, c.config(1, c.address(0)))
		if err := c.refusedStart(c.config(2, c.address(0))); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the survivor does not wait for its quorum: %v", err)
		}
		same(t, "takes writes", c.takesWrites(1, "t"), false)
	})
}

func TestAnEmptyFirstNodeIsFoundAtAnotherAddressThatASeedNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		c.cutPower(0, 1, 2)
		c.start(3, c.config(3))
		c.startAll(0, map[int]ottla.Config{1: c.config(1, c.address(3)), 2: c.config(2, c.address(3))})
		c.awaitHealth(1, "a second cluster runs at "+c.address(3))
		same(t, "takes writes", c.takesWrites(3, "t"), false)
	})
}

func TestABrokerWaitsBesideItsEmptiedControllerAndStopsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		broker := c.config(1, c.address(0))
		broker.Properties = map[string]string{"process.roles": "broker"}
		c.start(0, c.config(0))
		c.start(1, broker)
		c.stopAll(1, 0)
		c.disks[0] = vfs.NewMem()
		c.start(0, c.config(0))
		if err := c.refusedStart(broker); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the broker does not wait for its controller: %v", err)
		}
		same(t, "takes writes", c.takesWrites(0, "t"), false)
	})
}

func TestAnEmptyFirstNodeWithTheSameClusterIDStopsTakingWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		c.cutPower(0, 1, 2)
		c.disks[0] = vfs.NewMem()
		first := c.config(0)
		first.Properties = map[string]string{"ottla.cluster.id": c.nodes[1].ClusterID()}
		c.start(0, first)
		c.startAll(0, map[int]ottla.Config{1: c.config(1, c.address(0)), 2: c.config(2, c.address(0))})
		time.Sleep(30 * time.Second)
		c.awaitHealth(0, "refuses writes")
		same(t, "takes writes", c.takesWrites(0, "t"), false)
		c.awaitHealth(1, "a second cluster runs at "+c.address(0))
	})
}

func TestAStrangerCannotStopANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.start(0, c.config(0))
		c.forgeClaim(0, c.address(0))
		same(t, "a new node that was given a secret", c.takesWrites(0, "t"), true)

		c.start(1, c.withoutSecret(1))
		c.forgeClaim(1, c.address(0))
		same(t, "a new node, after a claim for another address", c.takesWrites(1, "t"), true)
		closeNode(t, c.nodes[1].Node)
		c.start(1, c.withoutSecret(1))
		c.forgeClaim(1, c.address(1))
		same(t, "a node in service", c.takesWrites(1, "t"), true)
		time.Sleep(30 * time.Second) // it cannot tell the stranger from its former cluster, and says so briefly
		same(t, "its health", c.health(1), "")

		// A client that reaches a new node without security may change its configs too. The effect does not last.
		c.start(2, c.withoutSecret(2))
		c.forgeClaim(2, c.address(2))
		time.Sleep(70 * time.Second)
		same(t, "a new node, once the calls have ended", c.takesWrites(2, "t"), true)
	})
}

func TestANodeOutsideItsJoinListOnlyJoins(t *testing.T) {
	for attempt := range 8 { // it would bootstrap only with the lowest of three random directory ids
		t.Run(fmt.Sprint(attempt), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 4)
				// Host 3 is in the list, and starts last. Host 0 is not.
				configs := map[int]ottla.Config{}
				for i := range 4 {
					config := c.config(i, c.address(1), c.address(2), c.address(3))
					config.BootstrapExpect = 3
					configs[i] = config
				}
				c.startAll(time.Second, configs)
				same(t, "its cluster", c.nodes[0].ClusterID(), c.nodes[3].ClusterID())
			})
		})
	}
}

func TestARestartingBrokerOutlastsAnOutageOfItsController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		withRole := func(config ottla.Config, role string) ottla.Config {
			config.Properties = map[string]string{"process.roles": role, "broker.session.timeout.ms": "9000"}
			return config
		}
		c.start(0, withRole(c.config(0), "controller"))
		c.start(1, withRole(c.config(1, c.address(0)), "broker"))
		c.cutPower(0, 1)
		c.start(0, withRole(c.config(0), "controller"))
		started := make(chan error)
		go func() {
			n, err := ottla.Start(t.Context(), withRole(c.config(1, c.address(0)), "broker"))
			if err == nil {
				closeNode(t, n)
			}
			started <- err
		}()
		time.Sleep(2 * time.Second)
		c.cutPower(0)
		time.Sleep(20 * time.Second)
		c.start(0, withRole(c.config(0), "controller"))
		if err := <-started; err != nil {
			t.Error(err)
		}
	})
}

func TestARecoveredCopyDoesNotStopAClusterThatWasDownWhenTheyFirstMet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := movingCluster(t)
		time.Sleep(10 * time.Second)
		c.cutPower(0, 1, 2)
		c.disks[3] = c.disks[0].(*vfs.Mem).CrashClone(nil, 1)
		c.recoverNode(3)
		c.start(3, c.config(3))
		c.startAll(time.Second, map[int]ottla.Config{0: c.config(0), 1: c.config(1), 2: c.config(2)})
		time.Sleep(30 * time.Second)
		c.expectBrokersAt(0, 1, 2)
		if health := c.health(0); !strings.Contains(health, "has made from this one") {
			t.Errorf("health: %s", health)
		}
	})
}
