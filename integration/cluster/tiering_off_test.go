package cluster

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/log/vfs"
)

var acceptedSwitchOff = []string{"remote.storage.enable", "false", "remote.log.delete.on.disable", "true"}

// newUnevenRig returns a cluster whose topic t has 12 records. The first node has all of them on its disk, and the
// others, which have begun at the tiered end, the last two.
func newUnevenRig(t *testing.T) (r *disklessRig, ids []int32) {
	r = newDisklessRig(t, 3)
	for _, n := range r.nodes {
		ids = append(ids, int32(n.NodeID()))
	}
	r.placedTopic("t", ids[0])
	r.setConfigsVia(r.all, "t", "remote.storage.enable", "true")
	r.fill(r.all, "t", 0, 10)
	r.flushStore()
	r.reassign(r.all, "t", ids...)
	r.fill(r.all, "t", 10, 12)
	return r, ids
}

// refusalOf sets the configs KEY, VALUE, ... of topic t, and returns the error message.
func (r *disklessRig) refusalOf(legacy bool, configs ...string) string {
	r.t.Helper()
	var changes []kadm.AlterConfig
	for i := 0; i < len(configs); i += 2 {
		changes = append(changes, kadm.AlterConfig{Name: configs[i], Value: &configs[i+1]})
	}
	alter := r.nodes[1].admin(r.t).AlterTopicConfigs
	if legacy {
		alter = r.nodes[1].admin(r.t).AlterTopicConfigsState
	}
	resp, err := alter(r.t.Context(), changes, "t")
	r.check(err)
	return resp[0].ErrMessage
}

func (r *disklessRig) expectRefusalOf(want string, legacy bool, configs ...string) {
	r.t.Helper()
	if got := r.refusalOf(legacy, configs...); !strings.Contains(got, want) {
		r.t.Fatalf("%v: got %q, want %q", configs, got, want)
	}
}

// expectReplicasStartAt asks each node for the log start offset of its own replica of t.
func (r *disklessRig) expectReplicasStartAt(want int64) {
	r.t.Helper()
	for i, n := range r.nodes {
		req := kmsg.NewPtrListOffsetsRequest()
		req.ReplicaID = -2
		req.Topics = []kmsg.ListOffsetsRequestTopic{{
			Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -2, CurrentLeaderEpoch: -1}},
		}}
		got := askNode[*kmsg.ListOffsetsResponse](r.t, n, req).Topics[0].Partitions[0]
		if got.ErrorCode != 0 || got.Offset != want {
			r.t.Fatalf("node %d: %+v, want offset %d", i, got, want)
		}
	}
}

func TestTieringStaysOnWhileAReplicaLacksRecordsThatLocalRetentionKeeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newUnevenRig(t)
		r.expectRefusalOf("now would delete 10 records", false, "remote.storage.enable", "false")
		r.expectRefusalOf("also delete 10 records", false, acceptedSwitchOff...)
		r.expectRefusalOf("also delete 10 records", true, "remote.log.delete.on.disable", "true")
		r.reassign(r.all, "t", ids[1], ids[0], ids[2])
		r.restart(0)
		r.awaitHealthy(1)
		r.expectRefusalOf("also delete 10 records", false, acceptedSwitchOff...)

		r.reassign(r.all, "t", ids[0])
		r.setConfigsVia(r.all, "t", acceptedSwitchOff...)
		r.reassign(r.all, "t", ids[1], ids[2])
		r.expectLogStart("t", 0)
		r.expect(r.all, "t", 12)
	})
}

func TestAFormerReplicaThatMissedTheSwitchOffIsCopiedAgain(t *testing.T) {
	for _, leaderStops := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r, ids := newUnevenRig(t)
			via := r.nodes[1]
			r.stopAll(2)
			time.Sleep(time.Second)
			r.reassign(via, "t", ids[0])
			r.setConfigsVia(via, "t", acceptedSwitchOff...)
			r.move(via, "t", 0, ids[2])
			if leaderStops {
				r.stopAll(0)
			}
			r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
			if leaderStops {
				time.Sleep(30 * time.Second)
				r.startAll(0, map[int]ottla.Config{0: r.nodeConfig(0)})
			}
			r.reassign(via, "t", ids[2])
			r.expectLogStart("t", 0)
			r.expect(via, "t", 12)
		})
	}
}

func TestAFormerReplicaThatMissedASwitchOffAndOnHasTheRecordsThatAreNotUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newUnevenRig(t)
		r.createTopic("keeps-the-store-in-use", 1, "remote.storage.enable", "true")
		via := r.nodes[1]
		r.stopAll(2)
		time.Sleep(time.Second)
		r.reassign(via, "t", ids[0])
		r.setConfigsVia(via, "t", acceptedSwitchOff...)
		r.setConfigsVia(via, "t", "remote.storage.enable", "true", "remote.copy.lag.ms", "3600000")
		r.move(via, "t", 0, ids[2])
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		r.reassign(via, "t", ids[2])
		r.expectLogStart("t", 0)
		r.expect(via, "t", 12)
	})
}

func TestAnOutdatedReplicaThatCannotBeDeletedIsNotContinued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newUnevenRig(t)
		via := r.nodes[1]
		r.stopAll(2)
		time.Sleep(time.Second)
		r.reassign(via, "t", ids[0])
		r.setConfigsVia(via, "t", acceptedSwitchOff...)
		r.move(via, "t", 0, ids[2])
		r.faults.Set(vfs.Rule{Ops: vfs.OpRename, Path: "/data2/t-0.", Err: syscall.EMFILE})
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		time.Sleep(time.Minute)
		if isr := r.partition(via, "t").ISR; len(isr) != 1 || isr[0] != ids[0] {
			t.Fatalf("the ISR is %v, want only node %d", isr, ids[0])
		}
		r.faults.Set()
		r.restart(2)
		r.reassign(via, "t", ids[2])
		r.expectLogStart("t", 0)
		r.expect(via, "t", 12)
	})
}

func TestReplicasAgreeOnTheLogStartWhenTieringIsSwitchedOff(t *testing.T) {
	for _, limit := range [][]string{{"local.retention.bytes", "0"}, {"local.retention.ms", "1000"}} {
		t.Run(limit[0], func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, _ := newUnevenRig(t)
				time.Sleep(2 * time.Second)
				r.setConfigsVia(r.all, "t", append(limit, acceptedSwitchOff...)...)
				r.expectLogStart("t", 10)
				time.Sleep(time.Second)
				r.expectReplicasStartAt(10)
				r.restart(0)
				r.awaitHealthy(1)
				r.expectReplicasStartAt(10)
			})
		})
	}
}

func TestTieringStaysOnWhileAReplicaIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newUnevenRig(t)
		r.setConfigsVia(r.all, "t", "cleanup.policy", "delete")
		r.stopAll(2)
		time.Sleep(time.Second)
		r.expectRefusalOf("only while all replicas are in sync", false,
			append([]string{"local.retention.bytes", "0"}, acceptedSwitchOff...)...)
		r.expect(r.nodes[0], "t", 12)
	})
}
