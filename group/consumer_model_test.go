package group

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/protocol"
)

var consumerSeeds = flag.Int("consumer-seeds", 60, "how many seeds the consumer group model plays")

// The model has clients of both protocols that join, leave, crash and resubscribe, while topics
// change, responses are lost, appends fail, commits stall and the coordinator restarts on a compacted
// log. Ownership is judged by what the clients believe, not by the coordinator's state.
func TestConsumerGroupsNeverShareAPartitionAndConverge(t *testing.T) {
	seen := map[string]int{}
	for seed := range *consumerSeeds {
		m := newConsumerModel(t, uint64(seed), seen)
		for range 600 {
			m.disturb()
			m.check()
		}
		m.converge()
		m.abandon()
	}
	for _, event := range []string{"classic>consumer", "consumer>classic", "mixed", "restart", "lost", "revoked"} {
		if seen[event] == 0 {
			t.Errorf("no seed had the event %q: %v", event, seen)
		}
	}
}

type consumerModel struct {
	*consumerBench
	seed    uint64
	r       *rand.Rand
	clients []*modelClient
	calm    bool
	seen    map[string]int
	kind    string // the group's type when it last had members
	trace   []string
}

// modelClient is one slot for a client process. Each start gives it a new life.
type modelClient struct {
	name             string
	life             int
	running, waiting bool
	classic, eager   bool
	instance         *string
	topics           []string
	regex            string

	id     string
	epoch  int32
	owned  map[assign.Partition]bool
	told   map[assign.Partition]bool // the last assignment; the client takes its time to revoke
	full   bool                      // the next heartbeat has all fields
	next   string                    // the next classic request
	synced []kmsg.SyncGroupRequestGroupAssignment
	heard  time.Time // when it sent the last request that the coordinator accepted
}

var modelTopics = []string{"t0", "t1", "u0"}

func newConsumerModel(t *testing.T, seed uint64, seen map[string]int) *consumerModel {
	policy := []string{"bidirectional", "bidirectional", "upgrade"}[seed%3]
	m := &consumerModel{seed: seed, r: rand.New(rand.NewPCG(seed, 848)), seen: seen}
	m.consumerBench = newConsumerBench(t, "group.consumer.migration.policy="+policy,
		"group.consumer.assignors="+[]string{"uniform", "range"}[seed/3%2])
	for _, name := range modelTopics {
		m.cluster.set(name, 1+m.r.Int32N(5))
	}
	for n := range 5 {
		m.clients = append(m.clients, &modelClient{name: fmt.Sprint("c", n)})
	}
	return m
}

func (m *consumerModel) log(format string, args ...any) {
	m.trace = append(m.trace, fmt.Sprintf(format, args...))
}

func (m *consumerModel) fatalf(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("seed %d: %s\n%s", m.seed, fmt.Sprintf(format, args...),
		strings.Join(m.trace[max(len(m.trace)-60, 0):], "\n"))
}

func (m *consumerModel) disturb() {
	c := m.clients[m.r.IntN(len(m.clients))]
	switch n := m.r.IntN(200); {
	case n < 20 && !c.running:
		m.start(c)
	case n < 5:
		m.stop(c, n < 4)
	case n < 7 && !c.waiting:
		m.subscribe(c)
	case n == 20:
		name := modelTopics[m.r.IntN(len(modelTopics))]
		t, _ := m.cluster.Topic(name)
		m.cluster.set(name, (t.Partitions+1)*min(m.r.Int32N(3), 1))
		m.log("topic %s: %d", name, m.cluster.topics[name].Partitions)
	case n == 21 || n == 22:
		m.restart()
	case n == 23 || n == 24:
		m.log("the next append fails")
		m.failing = kerr.CoordinatorNotAvailable
		m.act(c)
		m.failing = nil
	case n < 28:
		m.hold = true
	case n < 45:
		m.hold = false
		m.commit()
		m.expire()
		m.runJobs()
	case n < 70:
		m.pass(m.r.Float64() * 3)
	default:
		m.act(c)
	}
}

func (m *consumerModel) start(c *modelClient) {
	*c = modelClient{name: c.name, life: c.life + 1, running: true, classic: m.r.IntN(2) == 0, eager: m.r.IntN(2) == 0}
	if c.name < "c2" {
		c.instance = &c.name
	}
	if c.next = "join"; !c.classic {
		c.id = fmt.Sprint(c.name, ".", c.life)
	}
	m.subscribe(c)
}

func (m *consumerModel) subscribe(c *modelClient) {
	c.topics, c.regex, c.full, c.next = slices.Clone(modelTopics[:1+m.r.IntN(3)]), "", true, "join"
	if !c.classic && m.r.IntN(3) == 0 {
		c.topics, c.regex = []string{}, []string{"t.", ".0"}[m.r.IntN(2)]
	}
	m.log("%s (classic %t, eager %t) subscribes to %v %s", c.name, c.classic, c.eager, c.topics, c.regex)
}

func (m *consumerModel) stop(c *modelClient, clean bool) {
	m.log("%s stops, clean %t", c.name, clean)
	was := *c
	*c = modelClient{name: c.name, life: c.life + 1}
	switch ignore := func(kmsg.Response) {}; {
	case !clean || !was.running:
	case was.classic && was.instance == nil:
		m.send(&kmsg.LeaveGroupRequest{Version: 2, Group: "g", MemberID: was.id}, ignore)
	case !was.classic:
		req := beatOf(was.id, -1)
		if req.InstanceID = was.instance; was.instance != nil {
			req.MemberEpoch = -2
		}
		m.send(req, ignore)
	}
}

// restart loads a log of which a random prefix has been compacted.
func (m *consumerModel) restart() {
	m.seen["restart"]++
	m.log("restart")
	m.load()
	end, last := m.r.IntN(len(m.bench.log)+1), map[string]int{}
	for n, e := range m.bench.log[:end] {
		last[string(e.Key)] = n
	}
	before, dropTombstones := m.describe(), m.r.IntN(2) == 0
	var kept []entry
	for n, e := range m.bench.log {
		if n >= end || last[string(e.Key)] == n && (e.Value != nil || !dropTombstones) {
			kept = append(kept, e)
		}
	}
	m.bench.log = kept
	m.load()
	if after := m.describe(); !reflect.DeepEqual(before, after) {
		m.fatalf("compaction changed the group:\n%+v\n%+v", before, after)
	}
}

// request sends a client's request. handle is told if the response counts as lost.
func request[R kmsg.Response](m *consumerModel, c *modelClient, req kmsg.Request, handle func(R, bool)) {
	life := c.life
	c.waiting = true
	m.send(req, func(resp kmsg.Response) {
		if c.life != life {
			return
		}
		c.waiting = false
		lost := !m.calm && m.r.IntN(20) == 0
		if lost {
			m.seen["lost"]++
		}
		handle(resp.(R), lost)
	})
}

func (m *consumerModel) act(c *modelClient) {
	switch {
	case !c.running || c.waiting:
	case !c.classic:
		m.consumerHeartbeat(c)
	case c.next == "join":
		m.classicJoin(c)
	case c.next == "sync":
		m.classicSync(c)
	default:
		m.classicHeartbeat(c)
	}
}

func (m *consumerModel) consumerHeartbeat(c *modelClient) {
	changed := false
	if c.told != nil && (m.calm || m.r.IntN(3) > 0) {
		if slices.ContainsFunc(slices.Collect(maps.Keys(c.owned)), func(p assign.Partition) bool { return !c.told[p] }) {
			m.seen["revoked"]++
		}
		c.owned, c.told, changed = c.told, nil, true
	}
	req, sent := beatOf(c.id, c.epoch), m.now
	req.InstanceID = c.instance
	if c.full || c.epoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicRegex = 60_000, new(c.regex)
		req.SubscribedTopicNames = slices.Clone(c.topics)
	}
	if c.full || c.epoch == 0 || changed {
		req.Topics = []ownedTopic{}
		for p := range c.owned {
			req.Topics = append(req.Topics, ownedTopic{TopicID: p.Topic, Partitions: []int32{p.Index}})
		}
	}
	request(m, c, req, func(resp *heartbeatResponse, lost bool) {
		m.log("%s heartbeat %d: %s epoch %d %+v lost %t", c.id, req.MemberEpoch, errorName(resp.ErrorCode),
			resp.MemberEpoch, resp.Assignment, lost)
		switch c.full = lost || resp.ErrorCode != 0; {
		case lost, resp.ErrorCode == kerr.NotCoordinator.Code, resp.ErrorCode == kerr.CoordinatorNotAvailable.Code:
		case resp.ErrorCode != 0:
			c.epoch, c.owned, c.told = 0, nil, nil
		default:
			c.epoch, c.heard = resp.MemberEpoch, sent
			if resp.Assignment == nil {
				return
			}
			c.told = map[assign.Partition]bool{}
			for _, t := range resp.Assignment.Topics {
				for _, index := range t.Partitions {
					p := assign.Partition{Topic: t.TopicID, Index: index}
					if c.told[p] = true; c.owned == nil {
						c.owned = map[assign.Partition]bool{}
					}
					c.owned[p] = true
				}
			}
		}
	})
}

// classicFailed reacts to an error code, and reports whether there was one.
func (m *consumerModel) classicFailed(c *modelClient, code int16, lost bool) bool {
	m.log("%s %s %s in generation %d: %s lost %t", c.name, c.id, c.next, c.epoch, errorName(code), lost)
	switch {
	case code == 0 && !lost:
		return false
	case lost, code == kerr.NotCoordinator.Code, code == kerr.CoordinatorNotAvailable.Code:
		if c.next == "heartbeat" {
			return true
		}
	case code == kerr.UnknownMemberID.Code, code == kerr.FencedInstanceID.Code:
		c.id, c.owned = "", nil
	case code == kerr.IllegalGeneration.Code:
		c.owned = nil
	}
	c.next = "join"
	return true
}

func (m *consumerModel) classicJoin(c *modelClient) {
	if c.eager {
		c.owned = nil
	}
	metadata := kmsg.ConsumerMemberMetadata{Version: 1, Topics: c.topics}
	for _, p := range slices.SortedFunc(maps.Keys(c.owned), assign.Compare) {
		if t, ok := m.cluster.TopicByID(p.Topic); ok {
			metadata.OwnedPartitions = append(metadata.OwnedPartitions,
				kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.Name, Partitions: []int32{p.Index}})
		}
	}
	request(m, c, &kmsg.JoinGroupRequest{
		Version: 9, Group: "g", MemberID: c.id, InstanceID: c.instance, ProtocolType: "consumer",
		SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 60_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: metadata.AppendTo(nil)}},
	}, func(resp *kmsg.JoinGroupResponse, lost bool) {
		if resp.ErrorCode == kerr.MemberIDRequired.Code {
			c.id = resp.MemberID
		}
		if !m.classicFailed(c, resp.ErrorCode, lost) {
			c.id, c.epoch, c.next, c.synced = resp.MemberID, resp.Generation, "sync", m.leaderAssigns(resp.Members)
		}
	})
}

// leaderAssigns is a cooperative assignor: a partition that changes hands skips a generation.
func (m *consumerModel) leaderAssigns(members []kmsg.JoinGroupResponseMember) (out []kmsg.SyncGroupRequestGroupAssignment) {
	metadata := make([]kmsg.ConsumerMemberMetadata, len(members))
	owners := map[protocol.TopicPartition]int{}
	for n := range members {
		if err := metadata[n].ReadFrom(members[n].ProtocolMetadata); err != nil {
			m.fatalf("subscription: %v", err)
		}
		for _, t := range metadata[n].OwnedPartitions {
			owners[protocol.TopicPartition{Topic: t.Topic, Partition: t.Partitions[0]}] = n
		}
	}
	assignments := make([]kmsg.ConsumerMemberAssignment, len(members))
	for t := range m.cluster.AllTopics() {
		var subscribers []int
		for n := range members {
			if slices.Contains(metadata[n].Topics, t.Name) {
				subscribers = append(subscribers, n)
			}
		}
		for p := int32(0); p < t.Partitions && len(subscribers) > 0; p++ {
			to := subscribers[int(p)%len(subscribers)]
			if owner, owned := owners[protocol.TopicPartition{Topic: t.Name, Partition: p}]; !owned || owner == to {
				assignments[to].Topics = append(assignments[to].Topics,
					kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: []int32{p}})
			}
		}
	}
	for n := range members {
		out = append(out, kmsg.SyncGroupRequestGroupAssignment{
			MemberID: members[n].MemberID, MemberAssignment: assignments[n].AppendTo(nil),
		})
	}
	return out
}

func (m *consumerModel) classicSync(c *modelClient) {
	sent, ids := m.now, maps.Clone(m.topics.ids)
	request(m, c, &kmsg.SyncGroupRequest{
		Version: 3, Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.epoch, GroupAssignment: c.synced,
	}, func(resp *kmsg.SyncGroupResponse, lost bool) {
		if m.classicFailed(c, resp.ErrorCode, lost) {
			return
		}
		var a kmsg.ConsumerMemberAssignment
		if err := a.ReadFrom(resp.MemberAssignment); err != nil && len(resp.MemberAssignment) > 0 {
			m.fatalf("assignment: %v", err)
		}
		owned := map[assign.Partition]bool{}
		for _, t := range a.Topics {
			for _, index := range t.Partitions {
				if id, exists := ids[t.Topic]; exists {
					owned[assign.Partition{Topic: id, Index: index}] = true
				}
			}
		}
		c.next = "heartbeat"
		for p := range c.owned {
			if !owned[p] {
				c.next = "join"
			}
		}
		c.owned, c.heard = owned, sent
		m.log("%s has %v", c.name, a.Topics)
	})
}

func (m *consumerModel) classicHeartbeat(c *modelClient) {
	sent := m.now
	request(m, c, &kmsg.HeartbeatRequest{Version: 4, Group: "g", MemberID: c.id, InstanceID: c.instance, Generation: c.epoch},
		func(resp *kmsg.HeartbeatResponse, lost bool) {
			if !m.classicFailed(c, resp.ErrorCode, lost) {
				c.heard = sent
			}
		})
}

// check asserts the invariants. A client that has not been heard for a session has lost its claim.
func (m *consumerModel) check() {
	owners := map[assign.Partition]string{}
	for _, c := range m.clients {
		for p := range c.owned {
			if _, exists := m.cluster.TopicByID(p.Topic); !exists || m.now.Sub(c.heard) >= 45*time.Second {
				continue
			}
			if owners[p] != "" {
				m.fatalf("%s and %s both own partition %d of topic %d", owners[p], c.name, p.Index, p.Topic[15])
			}
			owners[p] = c.name
		}
	}
	groupType, state, _ := strings.Cut(m.listed(), " ")
	if groupType != m.kind {
		m.log("the group is %s %s", groupType, state)
		m.seen[m.kind+">"+groupType]++
	}
	if m.kind = groupType; state == "Empty" {
		m.kind = ""
	}
	if len(m.parked) > 0 || m.r.IntN(20) > 0 {
		return
	}
	live := m.describe()
	replayed, _ := m.replay()
	if again, ok := replayed.consumers.Describe(protocol.Offset(len(m.bench.log)), "g"); ok != (live.ErrorCode == 0) ||
		ok && !reflect.DeepEqual(live, again) {
		m.fatalf("live:\n%+v\nreplayed:\n%+v", live, again)
	}
	types := map[int8]bool{}
	for _, member := range live.Members {
		types[member.MemberType] = true
	}
	m.seen["mixed"] += len(types) / 2
}

// abandon lets everything expire. Whatever the group has been through, its memory must be given back.
func (m *consumerModel) abandon() {
	m.advance(time.Hour)
	m.c.Submit(protocol.Client{}, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}, func(kmsg.Response) {})
	m.commit()
	if u := m.shard.usage(); u != (usage{}) {
		m.fatalf("%v bytes remain of a deleted group", u)
	}
}

// converge ends the faults. Then every subscribed partition must get exactly one owner.
func (m *consumerModel) converge() {
	m.calm, m.hold = true, false
	m.commit()
	for round := range 60 {
		m.pass(3)
		m.runJobs()
		for _, c := range m.clients {
			// A classic leader notices changed topics by itself; the model's has to be told.
			if round == 40 && m.kind == "classic" && c.classic {
				c.next = "join"
			}
			m.act(c)
		}
		m.check()
	}
	wanted, owned, running := map[assign.Partition]bool{}, map[assign.Partition]bool{}, 0
	for _, c := range m.clients {
		if !c.running {
			continue
		}
		running++
		maps.Copy(owned, c.owned)
		for t := range m.cluster.AllTopics() {
			matches := c.regex == "t." && t.Name[0] == 't' || c.regex == ".0" && t.Name[1] == '0'
			for p := int32(0); p < t.Partitions && (matches || slices.Contains(c.topics, t.Name)); p++ {
				wanted[assign.Partition{Topic: t.ID, Index: p}] = true
			}
		}
	}
	if state := m.listed(); running > 0 && !strings.HasSuffix(state, "Stable") || !maps.Equal(wanted, owned) {
		m.fatalf("the group is %s, and %d of %d partitions are owned", state, len(owned), len(wanted))
	}
}
