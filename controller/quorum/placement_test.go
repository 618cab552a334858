package quorum

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/placement"
	"ottla/protocol"
)

// arranged is a cluster whose leader looks after partitions; the test is the brokers.
type arranged struct {
	*cluster
	epochs map[protocol.BrokerID]protocol.BrokerEpoch
}

func newArranged(t *testing.T, seed uint64) *arranged { return newArrangedWith(t, seed, 0) }

// newArrangedWith is newArranged with a leader that keeps sessions of that length; 0: it keeps none.
func newArrangedWith(t *testing.T, seed uint64, session time.Duration) *arranged {
	c := newCluster(t, seed)
	c.govern, c.session = true, session
	c.add(false)
	return &arranged{c, map[protocol.BrokerID]protocol.BrokerEpoch{}}
}

// serve has the broker of that id come into service, or says that it is in it.
func (a *arranged) serve(id protocol.BrokerID) {
	a.t.Helper()
	n := &node{c: a.cluster, id: id}
	if a.epochs[id] == 0 {
		a.epochs[id] = a.registerBroker(n)
	}
	n.shown = a.leader().shown
	a.beat(n, a.epochs[id])
}

// fall has a broker fall out of service.
func (a *arranged) fall(id protocol.BrokerID) {
	a.t.Helper()
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.WantFence = int32(id), int64(a.epochs[id]), true
	a.request(req)
}

// pass lets time pass in which followers catch up at once.
func (a *arranged) pass(d time.Duration, each func()) {
	a.t.Helper()
	for range int(d / tick) {
		a.run(1)
		for topic := range a.leader().shown.Topics() {
			for n := range topic.Partitions {
				a.catchUp(topic, int32(n))
			}
		}
		if each != nil {
			each()
		}
	}
}

func (a *arranged) catchUp(t *image.Topic, n int32) {
	a.t.Helper()
	p := &t.Partitions[n]
	if p.Leader == protocol.NoBroker {
		return
	}
	k := kmsg.NewAlterPartitionRequestTopicPartition()
	k.Partition, k.LeaderEpoch, k.PartitionEpoch = n, int32(p.LeaderEpoch), int32(p.PartitionEpoch)
	for _, id := range p.Replicas {
		if a.leader().shown.Broker(id).Active() {
			k.NewEpochISR = append(k.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: int32(id), BrokerEpoch: int64(a.epochs[id])})
		}
	}
	if len(k.NewEpochISR) == len(p.ISR) {
		return
	}
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = 3, int32(p.Leader), int64(a.epochs[p.Leader])
	req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: t.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{k}}}
	if r := a.request(req).(*kmsg.AlterPartitionResponse); r.ErrorCode != 0 || !slices.Contains([]int16{0, kerr.NewLeaderElected.Code}, r.Topics[0].Partitions[0].ErrorCode) {
		a.t.Fatalf("%+v", r)
	}
}

func (a *arranged) create(name string, partitions int32) {
	a.t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}}
	if r := a.request(req).(*kmsg.CreateTopicsResponse); r.Topics[0].ErrorCode != 0 {
		a.t.Fatalf("%+v", r)
	}
}

func (a *arranged) partitions(topic string) []image.Partition {
	return a.leader().shown.Topic(topic).Partitions
}

// led counts the partitions that a broker leads.
func (a *arranged) led(by protocol.BrokerID) (count int) {
	for t := range a.leader().shown.Topics() {
		for n := range t.Partitions {
			if t.Partitions[n].Leader == by {
				count++
			}
		}
	}
	return count
}

// TestReplicasComeWithNodes: what was created on one node is copied to those that join, few at a time, and led by all of them.
func TestReplicasComeWithNodes(t *testing.T) {
	a := newArranged(t, 21)
	a.serve(1)
	a.create("__consumer_offsets", 30)
	a.pass(time.Minute, nil)
	if !a.leader().Deadline().IsZero() {
		t.Error("a node that is alone waits for something")
	}
	a.serve(2)
	a.serve(3)
	before := 30
	a.pass(time.Minute, func() {
		replicas := 0
		for _, p := range a.partitions("__consumer_offsets") {
			replicas += len(p.Replicas)
		}
		if replicas > before+maxCopies {
			t.Fatalf("%d replicas are copied at a time", replicas-before)
		}
		before = replicas
	})
	for n, p := range a.partitions("__consumer_offsets") {
		if len(p.Replicas) != 3 || len(p.ISR) != 3 || p.Leader != p.Replicas[0] || slices.Contains(p.Directories, image.Copying) {
			t.Errorf("partition %d: %+v", n, p)
		}
	}
	for id := range protocol.BrokerID(3) {
		if n := a.led(id + 1); n != 10 {
			t.Errorf("broker %d leads %d of 30", id+1, n)
		}
	}
	if !a.leader().placementDue().IsZero() {
		t.Error("there is still something to arrange")
	}
}

// TestLeadershipsAreGivenBack: after some calm, in steps; and later and later to a broker that does not stay.
func TestLeadershipsAreGivenBack(t *testing.T) {
	a := newArranged(t, 22)
	for id := range protocol.BrokerID(3) {
		a.serve(id + 1)
	}
	a.create("t", 90)
	for _, c := range []struct{ stayed, warmUp time.Duration }{{2 * time.Minute, warmUp}, {0, 2 * warmUp}, {0, 4 * warmUp}, {2 * time.Minute, warmUp}} {
		a.pass(c.stayed, nil)
		a.fall(2)
		if a.led(2) != 0 {
			t.Fatal("who is out of service leads")
		}
		began := a.now
		a.serve(2)
		for was := 0; was < 30; {
			a.pass(tick, nil)
			led := a.led(2)
			if led > was+preferredPerStep {
				t.Fatalf("%d leaderships are given back at once", led-was)
			}
			if waited := a.now.Sub(began); was == 0 && led > 0 && (waited < c.warmUp || waited > c.warmUp+2*placementPause) {
				t.Errorf("after %v in service leaderships are given back %v after the return, not %v", c.stayed, waited, c.warmUp)
			}
			if was = led; a.now.Sub(began) > time.Minute {
				t.Fatalf("broker 2 leads %d of 90", led)
			}
		}
	}
}

// The leader's own broker is in service from one process to the next. The new one has only just come all the same.
func TestANewProcessWaitsForItsLeaderships(t *testing.T) {
	a := newArranged(t, 22)
	for id := range protocol.BrokerID(3) {
		a.serve(id + 1)
	}
	a.create("t", 9)
	a.pass(time.Minute, nil)
	me := a.leader()
	a.epochs[me.id] = a.registerProcess(me, 2)
	if a.pass(warmUp-time.Second, nil); a.led(me.id) != 0 {
		t.Fatalf("it leads %d before it has had time to catch up", a.led(me.id))
	}
	if a.pass(time.Second+2*placementPause, nil); a.led(me.id) != 3 {
		t.Errorf("it leads %d of 9", a.led(me.id))
	}
}

// TestCoordinatorsMoveBackInCalm: while nodes are restarted one after the other, what they led of internal topics stays with whoever has it; later it is given back.
func TestCoordinatorsMoveBackInCalm(t *testing.T) {
	a := newArranged(t, 27)
	for id := range protocol.BrokerID(3) {
		a.serve(id + 1)
	}
	a.create("__consumer_offsets", 30)
	a.pass(2*time.Minute, nil)
	for _, id := range []protocol.BrokerID{2, 3} {
		a.fall(id)
		a.serve(id)
		a.pass(coordinatorDelay/2, nil)
		if n := a.led(id); n != 0 {
			t.Errorf("broker %d was given %d of 30 back", id, n)
		}
	}
	a.pass(coordinatorDelay, nil)
	for id := range protocol.BrokerID(3) {
		if n := a.led(id + 1); n != 10 {
			t.Errorf("broker %d leads %d of 30", id+1, n)
		}
	}
}

// TestCoordinatorsMoveForLoadInCalm: replicas of internal topics that lie unevenly since a node was restarted are not moved before the next ones have been.
func TestCoordinatorsMoveForLoadInCalm(t *testing.T) {
	a := newArranged(t, 28)
	for id := range protocol.BrokerID(3) {
		a.serve(id + 1)
	}
	a.fall(3)
	a.place("__consumer_offsets", 30, 1, 2)
	a.place("t", 30, 1, 2)
	a.serve(3)
	moved := func(topic string) (count int) {
		for _, p := range a.partitions(topic) {
			if slices.Contains(p.Replicas, 3) {
				count++
			}
		}
		return count
	}
	a.pass(coordinatorDelay-10*time.Second, nil)
	if offsets, other := moved("__consumer_offsets"), moved("t"); offsets != 0 || other < 20 {
		t.Errorf("soon after broker 3 was gone it has %d replicas of __consumer_offsets, and %d of another topic", offsets, other)
	}
	a.pass(coordinatorDelay, nil)
	if moved("__consumer_offsets") == 0 {
		t.Error("broker 3 has no replica of __consumer_offsets")
	}
}

// TestAFullDiskLeadsNothing: a broker that has no room for what clients send hands over at once what others are in sync with, and gets it back when it has room.
func TestAFullDiskLeadsNothing(t *testing.T) {
	a := newArrangedWith(t, 23, time.Hour)
	for id := range protocol.BrokerID(3) {
		a.serve(id + 1)
	}
	a.create("t", 90)
	a.pass(time.Minute, nil)
	beat := func(cordoned ...[16]byte) {
		t.Helper()
		req := kmsg.NewPtrBrokerHeartbeatRequest()
		req.BrokerID, req.BrokerEpoch, req.CordonedLogDirs = 2, int64(a.epochs[2]), cordoned
		a.request(req)
	}
	if a.led(2) != 30 {
		t.Fatalf("broker 2 leads %d of 90", a.led(2))
	}
	beat([16]byte{1})
	a.pass(2*placementPause, nil)
	if a.led(2) != 0 {
		t.Errorf("with a full disk broker 2 leads %d of 90", a.led(2))
	}
	a.pass(time.Minute, nil)
	if a.led(2) != 0 {
		t.Errorf("with a full disk broker 2 was given %d of 90 back", a.led(2))
	}
	beat()
	a.pass(time.Minute, nil)
	if a.led(2) != 30 {
		t.Errorf("with room again broker 2 leads %d of 90", a.led(2))
	}
}

// place creates a topic of partitions with these replicas each.
func (a *arranged) place(name string, partitions int, on ...int32) {
	a.t.Helper()
	a.placePinned(name, partitions, on...)
	a.reassignFirst(name, true, on...)
}

// reassignFirst reassigns partition 0. As a balancer's request, that unpins the topic.
func (a *arranged) reassignFirst(name string, asBalancer bool, to ...int32) {
	a.t.Helper()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: to}}},
	}
	if asBalancer {
		req.UnknownTags.Set(protocol.BalancingTag, nil)
	}
	r := a.request(req).(*kmsg.AlterPartitionAssignmentsResponse)
	if r.ErrorCode != 0 || r.Topics[0].Partitions[0].ErrorCode != 0 {
		a.t.Fatalf("%+v", r)
	}
}

func (a *arranged) placePinned(name string, partitions int, on ...int32) {
	a.t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, -1, -1
	for n := range partitions {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(n), Replicas: on})
	}
	req.Topics = append(req.Topics, t)
	if r := a.request(req).(*kmsg.CreateTopicsResponse); r.Topics[0].ErrorCode != 0 {
		a.t.Fatalf("%+v", r)
	}
}

// held counts the replicas on a broker.
func (a *arranged) held(on protocol.BrokerID) (count int) {
	for t := range a.leader().shown.Topics() {
		for n := range t.Partitions {
			if slices.Contains(t.Partitions[n].Replicas, on) {
				count++
			}
		}
	}
	return count
}

func (a *arranged) set(broker, key, value string) {
	a.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: broker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}}}
	if r := a.request(req).(*kmsg.IncrementalAlterConfigsResponse); r.Resources[0].ErrorCode != 0 {
		a.t.Fatalf("%+v", r)
	}
}

// TestLoadIsSpread: over brokers that have come since, after some time and in steps; each replica moves once, and then there is rest. One that is to be empty is emptied, and one that is to lead nothing leads nothing.
func TestLoadIsSpread(t *testing.T) {
	a := newArranged(t, 23)
	a.serve(1)
	a.serve(2)
	a.place("t", 40, 1, 2)
	a.serve(3)
	a.serve(4)
	a.pass(patience-5*time.Second, nil)
	if n := a.held(1); n != 40 {
		t.Errorf("broker 1 has %d of 40 replicas: it was too early", n)
	}
	epochs := protocol.PartitionEpoch(0)
	a.pass(5*time.Minute, nil)
	for id := range protocol.BrokerID(4) {
		if held, led := a.held(id+1), a.led(id+1); held < 18 || held > 22 || led < 8 || led > 12 {
			t.Errorf("broker %d has %d of 80 replicas and leads %d of 40 partitions", id+1, held, led)
		}
	}
	for _, p := range a.partitions("t") {
		epochs += p.PartitionEpoch
	}
	a.pass(30*time.Minute, nil)
	for _, p := range a.partitions("t") {
		epochs -= p.PartitionEpoch
	}
	if epochs != 0 || !a.leader().placementDue().IsZero() {
		t.Errorf("%d changes where there is nothing to do", -epochs)
	}
	a.set("", "ottla.drained", "4")
	a.pass(time.Minute, nil)
	if held, led := a.held(4), a.led(4); held < 18 || led != 0 {
		t.Errorf("broker 4 is to lead nothing: it has %d replicas and leads %d partitions", held, led)
	}
	a.set("", "ottla.decommissioned", "4")
	a.pass(5*time.Minute, nil)
	if n := a.held(4); n != 0 {
		t.Errorf("broker 4 is to be empty and has %d replicas", n)
	}
	a.set("", "ottla.drained", "")
	a.set("", "ottla.decommissioned", "")
	a.pass(5*time.Minute, nil)
	if held, led := a.held(4), a.led(4); held < 18 || led < 8 {
		t.Errorf("broker 4 takes part again: it has %d replicas and leads %d partitions", held, led)
	}
}

func TestAnExplicitPlacementPinsOnlyItsOwnTopic(t *testing.T) {
	a := newArranged(t, 24)
	a.serveAll(3)
	a.placePinned("created", 10, 1, 2)
	a.reassignFirst("created", false, 2, 1)
	a.place("reassigned", 10, 1, 2)
	a.reassignFirst("reassigned", false, 2, 1)
	a.place("other", 4, 1, 2)
	a.pass(3*time.Minute, nil)
	if n := a.held(3); n != 4 {
		t.Errorf("broker 3 has %d replicas, want one of each unpinned partition", n)
	}
	a.expectPlanned("balance 0: manually reassigned topics are pinned")

	const week = 7 * 24 * time.Hour
	img := a.leader().shown
	spread := decide.SpreadOf(decide.Env{}, img, func(protocol.BrokerID) bool { return true })
	spread.KeepPinned(img, a.now.Add(week).UnixMilli())
	if free := slices.DeleteFunc(spread.Held, func(h placement.Held) bool { return h.Fixed }); len(free) != 14 {
		t.Errorf("%d partitions may move after a week, want all but those of the created topic", len(free))
	}

	a.set("", "ottla.decommissioned", "1")
	a.pass(3*time.Minute, nil)
	if n := a.held(1); n != 0 {
		t.Errorf("a decommissioned broker keeps %d replicas", n)
	}
}

// TestLeadersAloneMoveNoReplicas: that leaderships lie unevenly is no reason to copy replicas that lie evenly enough.
func TestLeadersAloneMoveNoReplicas(t *testing.T) {
	a := newArranged(t, 25)
	for id := range protocol.BrokerID(3) {
		a.serve(id + 1)
	}
	a.place("a", 12, 1, 2)
	a.place("b", 10, 1, 3)
	a.place("c", 8, 2, 3)
	a.pass(5*time.Minute, nil)
	if one, two, three := a.held(1), a.held(2), a.held(3); one != 22 || two != 20 || three != 18 {
		t.Errorf("%d, %d and %d replicas where there were 22, 20 and 18", one, two, three)
	}
	if n := a.led(3); n < 8 {
		t.Errorf("broker 3 leads %d of 30 partitions", n)
	}
}
