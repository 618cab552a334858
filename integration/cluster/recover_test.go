package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/controller/recovery"
	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/meta/finding"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/memnet"
)

func recoveryOn(disk vfs.FS) recovery.Options {
	return recovery.Options{
		FS: disk, Dirs: []string{"/data"}, Logger: quiet, Dial: memnet.New().Dial,
		Confirm: func(*recovery.Report) (bool, error) { return true, nil },
	}
}

// cutPower stops the given nodes at the same moment, and leaves them the disks of a power failure.
func (c *cluster) cutPower(nodes ...int) {
	synctest.Wait()
	for _, i := range nodes {
		c.disks[i] = c.disks[i].(*vfs.Mem).CrashClone(nil, 0)
	}
	for _, i := range nodes {
		closeNode(c.t, c.nodes[i].Node) // without a deadline, whose error the cleanup would get again
	}
}

func (c *cluster) recoverNode(i int) *recovery.Report {
	c.t.Helper()
	report, err := recovery.Recover(recoveryOn(c.disks[i]))
	if err != nil || !report.Done {
		c.t.Fatalf("recover: %v, %+v", err, report)
	}
	return report
}

// placedTopic creates a topic of one partition on the given nodes, with min.insync.replicas=2.
func (c *cluster) placedTopic(name string, replicas ...int32) {
	c.t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}},
	}}
	resp := askNode[*kmsg.CreateTopicsResponse](c.t, c.nodes[0], req)
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
		c.t.Fatal(err)
	}
}

// awaitHealthy returns the notices of a cluster once it has no problems.
func (c *cluster) awaitHealthy(via int) []finding.Finding {
	c.t.Helper()
	seeds := admin.Seeds{Addresses: []string{c.address(via)}, Options: []kgo.Opt{kgo.Dialer(c.network.Dial)}}
	findings, err := clusteradmin.AwaitHealthy(c.t.Context(), seeds, time.Minute)
	if err != nil || finding.Problems(findings) > 0 {
		c.t.Fatalf("the cluster is not healthy: %v, %+v", err, findings)
	}
	return findings
}

func (c *cluster) newProducerID(via int) int64 {
	c.t.Helper()
	cl := c.nodes[via].client(c.t)
	defer cl.Close()
	id, _, err := cl.ProducerID(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return id
}

// The survivor misses the last minute of the old cluster. It serves what it had in sync, and repeats no
// leader epoch and no producer id. Another survivor brings back what only it has, and drops what diverges.
func TestASurvivorServesWhatItHadInSyncAndOthersRejoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		c.placedTopic("shared", 2, 3, 1)
		c.placedTopic("elsewhere", 2, 3)
		c.awaitHealthy(0)
		c.fill(c.nodes[0], "shared", 0, 5)
		c.fill(c.nodes[0], "elsewhere", 0, 5)
		c.cutPower(0)
		c.fill(c.nodes[1], "shared", 100, 103)
		oldEpoch, oldProducer := c.partition(c.nodes[1], "shared").LeaderEpoch, c.newProducerID(1)
		c.cutPower(1, 2)

		report := c.recoverNode(0)
		want := []recovery.Partition{{Topic: "elsewhere", State: recovery.NoReplica, InSyncOn: []protocol.BrokerID{2, 3}}}
		same(t, "at risk", report.AtRisk, want)
		c.start(0, c.config(0))
		c.fill(c.nodes[0], "shared", 5, 10)
		c.expect(c.nodes[0], "shared", 10)
		p, id := c.partition(c.nodes[0], "shared"), c.newProducerID(0)
		if p.LeaderEpoch <= oldEpoch+1000 || id <= oldProducer+1e6 {
			t.Errorf("leader epoch %d after %d, producer id %d after %d", p.LeaderEpoch, oldEpoch, id, oldProducer)
		}

		kept := c.disks[2]
		c.disks[2] = vfs.NewMem()
		empty := c.config(2, c.address(0))
		empty.NodeID = new(int32(3))
		c.start(2, empty)
		time.Sleep(10 * time.Second)
		if p := c.partition(c.nodes[0], "elsewhere"); p.Leader != -1 {
			t.Fatalf("an empty node leads: %+v", p)
		}

		rejoin, err := recovery.Rejoin(recoveryOn(c.disks[1]), report.ClusterID, c.address(0))
		if err != nil || !rejoin.Done || rejoin.Ahead == 0 {
			t.Fatalf("rejoin: %v, %+v", err, rejoin)
		}
		c.start(1, c.config(1))
		c.awaitHealthy(0)
		c.expect(c.nodes[0], "elsewhere", 5)
		closeNode(t, c.nodes[0].Node)
		c.expect(c.nodes[1], "shared", 10)

		c.start(0, c.config(0))
		closeNode(t, c.nodes[2].Node)
		c.disks[2] = kept
		_, err = ottla.Start(t.Context(), c.config(2))
		if err == nil || !strings.Contains(err.Error(), "--cluster-id "+report.ClusterID) {
			t.Errorf("the old disk of a node: %v", err)
		}
	})
}

// The old nodes have a majority, and run before the recovered node starts, with them among its seeds.
func TestOldNodesStopWhenTheRecoveredNodeFindsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		c.nodes = c.nodes[:3]
		c.form()
		c.placedTopic("t", 1, 2, 3)
		c.awaitHealthy(0)
		c.fill(c.nodes[0], "t", 0, 5)
		c.cutPower(0, 1, 2)
		c.recoverNode(0)

		old := make(chan *ottla.Node)
		for i := 1; i <= 2; i++ {
			go func() {
				n, err := ottla.Start(t.Context(), c.config(i))
				if err != nil {
					t.Error(err)
				}
				old <- n
			}()
		}
		running := []*ottla.Node{<-old, <-old}
		c.nodes, c.disks[3] = append(c.nodes, nil), c.disks[0] // at an address that the old nodes do not know
		c.start(3, c.config(3))
		for _, n := range running {
			<-n.Done()
			if err := n.Close(t.Context()); err == nil || !strings.Contains(err.Error(), "from before a recovery") {
				t.Errorf("an old node ends with %v", err)
			}
		}
		c.fill(c.nodes[3], "t", 5, 10)
		c.expect(c.nodes[3], "t", 10)
		time.Sleep(3 * time.Second)
		seeds := admin.Seeds{Addresses: []string{c.address(3)}, Options: []kgo.Opt{kgo.Dialer(c.network.Dial)}}
		findings, err := clusteradmin.CheckHealth(t.Context(), seeds)
		findings = slices.DeleteFunc(findings, func(f finding.Finding) bool {
			return f.Kind != finding.OldNode && f.Kind != finding.OldNodeStopped
		})
		if err != nil || len(findings) != 2 || finding.Problems(findings) != 0 {
			t.Errorf("health: %v, %+v", err, findings)
		}

		closeNode(t, c.nodes[3].Node)
		if _, err := ottla.Start(t.Context(), c.config(1)); err == nil || !strings.Contains(err.Error(), "must not run") {
			t.Errorf("an old node, while the recovered one is down: %v", err)
		}
		if _, err := recovery.Recover(recoveryOn(c.disks[1])); err == nil {
			t.Error("a second node was recovered")
		}
	})
}

func TestAReplicaThatIsNotInSyncLeadsOnlyIfTheOperatorSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		c.placedTopic("t", 1, 2, 3)
		c.awaitHealthy(0)
		c.fill(c.nodes[0], "t", 0, 5)
		closeNode(t, c.nodes[0].Node) // it leaves the ISR
		c.fill(c.nodes[1], "t", 100, 103)
		c.cutPower(1, 2)
		same(t, "at risk", c.recoverNode(0).AtRisk,
			[]recovery.Partition{{Topic: "t", State: recovery.OutOfSync, InSyncOn: []protocol.BrokerID{2, 3}}})
		c.start(0, c.config(0))
		time.Sleep(time.Minute)
		if p := c.partition(c.nodes[0], "t"); p.Leader != -1 {
			t.Fatalf("elected without being asked: %+v", p)
		}
		req := kmsg.NewPtrElectLeadersRequest()
		req.ElectionType = 1
		askNode[*kmsg.ElectLeadersResponse](t, c.nodes[0], req)
		c.fill(c.nodes[0], "t", 5, 10)
		c.expect(c.nodes[0], "t", 10)
	})
}

// eachPowerFailure runs change once for each of its syncs and renames, with the power failing just after
// that one, and gives check the disk that is left.
func eachPowerFailure(t *testing.T, disk *vfs.Mem, change func(vfs.FS) error, check func(*vfs.Mem)) {
	t.Helper()
	var left []*vfs.Mem
	live := disk.CrashClone(nil, 1)
	note := func() { left = append(left, live.CrashClone(nil, float64(len(left)%2))) }
	rule := vfs.Rule{Ops: vfs.OpSync | vfs.OpSyncDir | vfs.OpRename, After: note}
	if err := change(vfs.NewFaulty(live, rule)); err != nil || len(left) < 6 {
		t.Fatalf("%v after %d steps", err, len(left))
	}
	for _, m := range left {
		check(m)
	}
}

func TestRecoveryAndRejoinCanBeRepeatedAfterAPowerFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2) // one voter, and a learner that survives it
		c.form()
		c.placedTopic("t", 1, 2)
		c.awaitHealthy(0)
		c.fill(c.nodes[0], "t", 0, 5)
		c.cutPower(0, 1)
		survivor, other := c.disks[1].(*vfs.Mem), c.disks[0].(*vfs.Mem)

		recoverOn := func(disk vfs.FS) error {
			_, err := recovery.Recover(recoveryOn(disk))
			return err
		}
		full := vfs.NewFaulty(survivor, vfs.Rule{Ops: vfs.OpWrite, Path: ".checkpoint", Err: syscall.ENOSPC})
		if recoverOn(full) == nil {
			t.Error("no error from a full disk")
		}
		if _, err := ottla.Start(t.Context(), c.config(1)); err == nil || !strings.Contains(err.Error(), "interrupted") {
			t.Errorf("a start after an interrupted recovery: %v", err)
		}
		eachPowerFailure(t, survivor, recoverOn, func(disk *vfs.Mem) {
			if err := errors.Join(recoverOn(disk), recoverOn(disk)); err != nil {
				t.Fatal(err)
			}
			c.disks[1] = disk
			c.start(1, c.config(1))
			c.expect(c.nodes[1], "t", 5)
			closeNode(t, c.nodes[1].Node)
		})

		c.start(1, c.config(1))
		id := c.nodes[1].ClusterID()
		rejoinOn := func(disk vfs.FS) error {
			_, err := recovery.Rejoin(recoveryOn(disk), id, c.address(1))
			return err
		}
		closeNode(t, c.nodes[1].Node)
		recovered := c.disks[1].(*vfs.Mem)
		eachPowerFailure(t, other, rejoinOn, func(disk *vfs.Mem) {
			if err := rejoinOn(disk); err != nil {
				t.Fatal(err)
			}
			c.disks[0], c.disks[1] = disk, recovered.CrashClone(nil, 1)
			c.start(1, c.config(1))
			c.start(0, c.config(0))
			same(t, "the rejoined node", fmt.Sprint(c.nodes[0].ClusterID(), c.nodes[0].NodeID()), fmt.Sprint(id, 1))
			c.cutPower(0, 1)
		})
	})
}
