package quorum

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// planned returns the planned work in DescribeQuorum, one line for each.
func (c *cluster) planned() (lines string) {
	c.t.Helper()
	resp, _ := c.describe()
	var work []protocol.PlannedWork
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag != protocol.PlannedWorkTag {
			return
		}
		if err := json.Unmarshal(value, &work); err != nil {
			c.t.Fatal(err)
		}
	})
	for _, w := range work {
		lines += fmt.Sprintf("%s %d: %s\n", w.Kind, w.Count, w.Reason)
	}
	return lines
}

func (c *cluster) expectPlanned(want string) {
	c.t.Helper()
	if got := c.planned(); !strings.Contains(got, want) || want == "" && got != "" {
		c.t.Errorf("planned work:\n%swant %q", got, want)
	}
}

func (a *arranged) serveAll(count protocol.BrokerID) {
	for id := range count {
		a.serve(id + 1)
	}
}

func (a *arranged) fillDisk(id protocol.BrokerID) {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CordonedLogDirs = int32(id), int64(a.epochs[id]), [][16]byte{{1}}
	a.request(req)
}

// flap has a broker fail three times, each time just after its wait, and then return.
func (a *arranged) flap(id protocol.BrokerID) {
	for _, stay := range []time.Duration{warmUp, 2 * warmUp, 4 * warmUp} {
		a.serve(id)
		a.pass(stay+time.Second, nil)
		a.fall(id)
	}
	a.serve(id)
}

func TestGrowthIsPlannedFromTheRegistrationUntilItHasFinished(t *testing.T) {
	a := newArranged(t, 41)
	a.serve(1)
	a.create("__consumer_offsets", 12)
	a.place("fixed", 1, 1)
	a.expectPlanned("")
	a.epochs[2] = a.registerBroker(&node{c: a.cluster, id: 2})
	a.expectPlanned("growth 12: node 2, which is to take replicas, is down")
	a.serveAll(3)
	a.expectPlanned("growth 12: node 2, which is to take replicas, has only just come into service")
	a.run(int((warmUp + placementPause) / tick))
	a.expectPlanned("growth 2: the controller copies only a few replicas at a time")
	a.expectPlanned("is copying")
	finished := false
	a.pass(15*time.Second, func() {
		planned := strings.Contains(a.planned(), "growth")
		finished = true
		for _, p := range a.leader().shown.Topic("__consumer_offsets").Partitions {
			finished = finished && len(p.ISR) == 3
		}
		if planned == finished {
			t.Fatalf("growth is planned: %v, and has finished: %v", planned, finished)
		}
	})
	if !finished {
		t.Errorf("growth has not finished:\n%s", a.planned())
	}
}

func TestADecommissionNamesWhatItWaitsFor(t *testing.T) {
	for want, prepare := range map[string]func(*arranged){
		"every other broker has a replica":                   func(*arranged) {},
		"node 3, which is to take replicas, has only just":   func(a *arranged) { a.serve(3) },
		"node 3, which is to take replicas, is down":         func(a *arranged) { a.serve(3); a.fall(3) },
		"disk of node 3, which is to take replicas, is full": func(a *arranged) { a.serve(3); a.fillDisk(3) },
		"node 3, which could take replicas, is drained": func(a *arranged) {
			a.serve(3)
			a.set("", "ottla.drained", "3")
		},
		"no leader":                             func(a *arranged) { a.fall(2); a.fall(1) },
		"the replica on node 2 must be in sync": func(a *arranged) { a.fall(2); a.serve(2) },
	} {
		t.Run(want, func(t *testing.T) {
			a := newArrangedWith(t, 42, time.Hour)
			a.serveAll(2)
			a.place("t", 3, 1, 2)
			prepare(a)
			a.set("", "ottla.decommissioned", "1")
			a.expectPlanned("decommission 3: ")
			a.expectPlanned(want)
		})
	}
}

func TestADrainNamesTheSuccessorWhoseDiskIsFull(t *testing.T) {
	a := newArrangedWith(t, 47, time.Hour)
	a.serveAll(2)
	a.place("t", 3, 1, 2)
	a.fillDisk(2)
	a.set("", "ottla.drained", "1")
	a.pass(2*placementPause, nil)
	a.expectPlanned("drain 3: the disk of node 2, which is to lead, is full")
}

func TestAReassignmentNamesTheBrokerThatIsDown(t *testing.T) {
	a := newArranged(t, 43)
	a.serveAll(3)
	a.place("t", 1, 1, 2)
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1, 3}}},
	}}
	a.request(req)
	a.expectPlanned("reassignment 1: node 3 is copying")
	a.fall(3)
	a.expectPlanned("reassignment 1: node 3, which is to take replicas, is down")
}

func TestAFlappingBrokerWaitsForLeadershipsButDelaysNoDecommission(t *testing.T) {
	a := newArranged(t, 44)
	a.serveAll(3)
	a.set("", "ottla.balance.enable", "false")
	a.place("t", 3, 1, 2, 3)
	a.flap(4)
	a.expectPlanned("leaders 0: node 4 has failed again soon after its return")
	a.set("", "ottla.decommissioned", "1")
	if a.pass(warmUp+3*placementPause, nil); a.held(1) != 0 {
		t.Errorf("broker 1 still holds %d replicas:\n%s", a.held(1), a.planned())
	}
}

func TestOnlyFailuresThatWasteMovesLengthenTheWait(t *testing.T) {
	for name, disturb := range map[string]func(*arranged){
		"failures during the wait": func(a *arranged) {
			for range 7 {
				a.serve(2)
				a.fall(2)
			}
			a.serve(2)
		},
		"failures replayed from the log": func(a *arranged) {
			a.flap(2)
			controller := a.leader()
			controller.kill()
			controller.start()
			a.awaitLeader()
		},
		"a clean shutdown": func(a *arranged) {
			a.serve(2)
			a.place("t", 1, 2, 1)
			a.pass(2*warmUp, nil)
			req := kmsg.NewPtrBrokerHeartbeatRequest()
			req.BrokerID, req.BrokerEpoch, req.WantShutdown = 2, int64(a.epochs[2]), true
			a.request(req)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newArranged(t, 45)
			a.serve(1)
			disturb(a)
			if wait := a.leader().placement.stays[2].warmUp; wait != warmUp {
				t.Errorf("broker 2 waits %v", wait)
			}
		})
	}
}

func TestBalancingAndLeadershipsSayWhyTheyWait(t *testing.T) {
	a := newArranged(t, 46)
	a.serveAll(3)
	a.place("t", 12, 1, 2)
	a.pass(2*warmUp, nil)
	a.expectPlanned("balance 0: the load has not been uneven for long")
	a.set("", "ottla.balance.not.before.ms", fmt.Sprint(a.now.Add(time.Hour).UnixMilli()))
	a.pass(2*placementPause, nil)
	a.expectPlanned("balance 0: a manual reassignment has paused it")
	a.set("", "ottla.balance.enable", "false")
	a.pass(2*placementPause, nil)
	a.expectPlanned("")

	a.place("__consumer_offsets", 1, 3, 1, 2)
	a.fall(3)
	a.serve(3)
	a.pass(2*warmUp, nil)
	a.expectPlanned("leaders 0: those of internal topics stay")
}

func TestOnlyLeadershipsThatWouldReturnWaitForAFullDisk(t *testing.T) {
	a := newArrangedWith(t, 48, time.Hour)
	a.serveAll(2)
	a.set("", "ottla.balance.enable", "false")
	a.place("alone", 1, 1)
	a.fillDisk(1)
	a.pass(2*warmUp, nil)
	a.expectPlanned("")
	a.place("replicated", 1, 1, 2)
	a.pass(2*warmUp, nil)
	a.expectPlanned("leaders 0: the disk of node 1 is full")
	a.leader().o.Static = map[string]string{"auto.leader.rebalance.enable": "false"}
	a.expectPlanned("")
}

func TestAChangeOfVotersNamesTheControllerThatDoesNotAnswer(t *testing.T) {
	c := governed(t, 2)
	third := c.add(true)
	third.kill()
	c.register(third)
	c.run(int(2 * time.Second / tick))
	c.expectPlanned("voters 0: node 3, which is to become a voter, does not answer")
}
