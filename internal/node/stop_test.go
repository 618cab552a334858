package node

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/meta/finding"
	"ottla/internal/node/safestop"
	"ottla/log/vfs"
	"ottla/protocol/memnet"
)

const bothRoles = "broker,controller"

type stopTest struct {
	storageTestCluster
	nodes   map[int]*Node
	stopped chan int
	voters  int
	disk    *vfs.Faulty // of all nodes
}

func newStopTest(t *testing.T, voters int) stopTest {
	cluster := storageTestCluster{T: t, network: memnet.New(), fs: vfs.NewMem()}
	return stopTest{cluster, map[int]*Node{}, make(chan int, 10), voters, vfs.NewFaulty(cluster.fs)}
}

// withStopTest starts nodes that are all voters, and hold a partition that needs a majority of them in sync.
func withStopTest(t *testing.T, size int, test func(stopTest)) {
	synctest.Test(t, func(t *testing.T) {
		c := newStopTest(t, size)
		for i := range size {
			c.startAs(i, bothRoles)
		}
		c.createTopic("t", size, size/2+1)
		test(c)
	})
}

func (c stopTest) createTopic(name string, replicas, minISR int) {
	c.check(c.withClient(func(cl *kgo.Client) error {
		configs := map[string]*string{"min.insync.replicas": new(strconv.Itoa(minISR))}
		_, err := kadm.NewClient(cl).CreateTopic(c.Context(), 1, int16(replicas), configs, name)
		return err
	}))
	time.Sleep(time.Minute)
}

func (c stopTest) startAs(i int, roles string) {
	config := Config{
		Data: "/" + lagHost(i), FS: c.disk, Listen: lagHost(i) + ":9092", NodeID: new(int32(i + 1)),
		Secret: strings.Repeat("secret", 8), DialFunc: c.network.Host(lagHost(i)),
		Properties: map[string]string{"process.roles": roles, "ottla.quorum.voters": strconv.Itoa(c.voters)},
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return c.network.Listen(address) },
	}
	if i > 0 {
		config.Join = []string{lagHost(0) + ":9092"}
	}
	n := mustStart(c, config)
	c.nodes[i] = n
	c.Cleanup(func() { mustClose(c, n) })
}

func (c stopTest) signal(nodes ...int) {
	for _, i := range nodes {
		n := c.nodes[i]
		go func() {
			n.AwaitSafeStop(c.Context())
			if c.Context().Err() != nil {
				return // a second Close beside the cleanup would wait on a mutex, which stops the clock of the bubble
			}
			_ = n.Close(context.Background()) // the cleanup gets the same error
			c.stopped <- i
		}()
	}
}

// expectStops returns the nodes that stop within d.
func (c stopTest) expectStops(count int, d time.Duration) (nodes []int) {
	c.Helper()
	time.Sleep(d)
	for len(c.stopped) > 0 {
		nodes = append(nodes, <-c.stopped)
	}
	if len(nodes) != count {
		c.Fatalf("%v have stopped, want %d nodes", nodes, count)
	}
	return nodes
}

func TestASafeStopWaitsForANodeThatIsDown(t *testing.T) {
	for _, losesDisk := range []bool{false, true} {
		withStopTest(t, 3, func(c stopTest) {
			c.signal(2)
			c.expectStops(1, time.Second)
			c.signal(1)
			c.expectStops(0, time.Minute)
			c.wantProduce("t", nil)
			findings, err := clusteradmin.CheckHealth(c.Context(),
				admin.Seeds{Addresses: []string{lagHost(0) + ":9092"}, Options: []kgo.Opt{kgo.Dialer(c.network.Dial)}})
			c.check(err)
			if !slices.ContainsFunc(findings, func(f finding.Finding) bool { return f.Kind == "stop_waiting" }) {
				c.Errorf("findings: %v", findings)
			}
			if losesDisk {
				c.check(c.fs.RemoveAll("/" + lagHost(2)))
			}
			c.startAs(2, bothRoles)
			c.expectStops(1, time.Minute)
			c.createTopic("needs-the-quorum", 1, 1)
			c.wantProduce("t", nil)
		})
	}
}

func TestASafeStopDoesNotCountOnAVoterWhoseDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStopTest(t, 3)
		for i := range 3 {
			c.startAs(i, bothRoles)
		}
		c.createTopic("t", 3, 1)
		released := make(chan struct{})
		c.disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: lagHost(2) + "/", Before: func() { <-released }})
		time.Sleep(10 * time.Second)
		c.signal(1)
		c.expectStops(0, time.Minute)
		if b := c.nodes[0].host.Image().Broker(3); !b.Fenced {
			t.Error("the node with the hung disk is not fenced")
		}
		close(released)
		c.expectStops(1, 2*time.Minute)
		c.createTopic("needs-the-quorum", 1, 1)
	})
}

func TestASafeStopDoesNotCountOnAStalledVoterThatWaitsToo(t *testing.T) {
	withStopTest(t, 3, func(c stopTest) {
		stalled := c.nodes[2]
		released := make(chan struct{})
		defer close(released)
		c.disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: lagHost(2) + "/", Before: func() { <-released }})
		time.Sleep(10 * time.Second)
		for waits, want := range map[bool]safestop.State{false: safestop.Unready, true: safestop.Leaving} {
			stalled.stopStatus.waiting.Store(waits)
			if got, err := stalled.stopInquiry()(nil, nil); err != nil || safestop.State(got[0]) != want {
				c.Errorf("waiting %v: state %v, want %v: %v", waits, got, want, err)
			}
		}
	})
}

func TestSafeStopsLeaveAMajority(t *testing.T) {
	for size, asked := range map[int][]int{3: {1, 2}, 5: {1, 2, 3, 4}} {
		withStopTest(t, size, func(c stopTest) {
			c.signal(asked...)
			first := c.expectStops(size/2, time.Minute)
			c.wantProduce("t", nil)
			c.startAs(first[0], bothRoles)
			c.expectStops(1, time.Minute)
			c.wantProduce("t", nil)
		})
	}
}

func TestSafeStopsEndAWholeCluster(t *testing.T) {
	withStopTest(t, 3, func(c stopTest) {
		c.signal(0, 1, 2)
		c.expectStops(3, 2*safestop.Patience)
	})
}

func TestASafeStopDoesNotWaitForALostQuorum(t *testing.T) {
	withStopTest(t, 5, func(c stopTest) {
		for i := range 3 {
			mustClose(c, c.nodes[i])
		}
		c.signal(3)
		c.expectStops(1, 2*safestop.Patience)
	})
}

func TestSafeStopsOfNodesWithOneRole(t *testing.T) {
	withStopTest(t, 3, func(c stopTest) {
		c.startAs(3, "broker")
		c.startAs(4, "broker")
		c.startAs(5, "controller")
		c.createTopic("wide", 5, 4)
		c.signal(3, 4)
		c.expectStops(1, time.Minute)
		c.signal(5)
		c.expectStops(1, time.Second)
	})
}

func TestControllersKeepTheQuorumWhileABrokerRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStopTest(t, 3)
		for i, roles := range []string{"controller", "controller", "controller", "broker", "broker"} {
			c.startAs(i, roles)
		}
		time.Sleep(time.Minute)
		c.signal(0, 1, 2)
		c.expectStops(1, time.Minute)
		c.signal(3, 4)
		c.expectStops(4, time.Minute)
	})
}
