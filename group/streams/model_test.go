package streams

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
)

var seeds = flag.Int("seeds", 20, "how many seeds the model test plays")

// Members join, leave, die, stall and lose responses, while appends fail, the coordinator moves, and
// topics and configs change. No active task ever has two owners, the log always replays to the live
// state, and the group becomes stable once the faults stop.
func TestModelKeepsOneOwnerPerTaskAndConverges(t *testing.T) {
	for seed := range *seeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			m := &model{shard: newShard(t), rand: rand.New(rand.NewPCG(uint64(seed), 88))}
			m.metadata.setConfig("streams.initial.rebalance.delay.ms", strconv.Itoa(m.rand.IntN(2)*3000))
			m.metadata.setConfig("streams.assignment.interval.ms", strconv.Itoa(m.rand.IntN(2)*1000))
			for range 600 {
				m.step()
				m.checkOwners()
			}
			m.converge()
			m.checkReplay()
			m.clients = nil
			m.pass(time.Minute)
			if v := m.view(); v.State != stateEmpty || len(m.live) > 0 || !m.Deadline().IsZero() {
				t.Fatalf("after all sessions ended: %+v, %d live groups", v, len(m.live))
			}
			if err := m.do(runtime.Effects{Records: m.Delete("g")}); err != nil || m.Has("g") {
				t.Fatalf("the group is not deleted: %v", err)
			}
			m.checkReplay()
		})
	}
}

// client is a stream thread. It starts new tasks at once, and stops old ones when it gets round to it.
type client struct {
	id, process string
	instance    *string
	epoch       int32
	told, runs  assignment
	report      bool // the next heartbeat lists its tasks

	endpointEpoch int32
	endpoints     []endpointPartitions
}

type model struct {
	*shard
	rand    *rand.Rand
	clients []*client
	created int
}

func (m *model) start(process string, instance *string) {
	m.created++
	m.clients = append(m.clients,
		&client{id: fmt.Sprint("m", m.created), process: process, instance: instance, endpointEpoch: -1})
}

func (m *model) step() {
	if len(m.clients) == 0 || len(m.clients) < 7 && m.rand.IntN(25) == 0 {
		var instance *string
		if m.rand.IntN(3) == 0 {
			instance = new(fmt.Sprint("i", m.created))
		}
		m.start(fmt.Sprint("p", m.rand.IntN(4)), instance)
	}
	at := m.rand.IntN(len(m.clients))
	c := m.clients[at]
	m.failing = m.rand.IntN(15) == 0
	switch n := m.rand.IntN(200); {
	case n < 120:
		m.heartbeat(c, m.rand.IntN(10) == 0)
	case n < 160:
		c.catchUp()
	case n < 184:
		m.pass(time.Duration(m.rand.IntN(4000)) * time.Millisecond)
	case n < 190:
		m.clients = slices.Delete(m.clients, at, at+1)
		m.stop(c)
	case n < 194:
		m.checkReplay()
		m.load(m.compacted())
	case n < 197:
		m.metadata.setConfig("streams.num.standby.replicas", strconv.Itoa(m.rand.IntN(3)))
	case n < 199: // the input is recreated, and the application is reset
		m.metadata.setTopic("in", 1+m.rand.Int32N(9))
		m.metadata.setTopic("rep", 0)
		m.metadata.setTopic("log", 0)
	default:
		m.pass(40 * time.Second)
	}
	m.failing = false
}

// stop ends a client: it crashes, leaves, or restarts as the same static member.
func (m *model) stop(c *client) {
	req := beat(c.id, leaveEpoch)
	switch req.InstanceID = c.instance; {
	case m.rand.IntN(3) == 0:
		return
	case c.instance != nil && m.rand.IntN(4) > 0:
		req.MemberEpoch = staticLeaveEpoch
		m.start(c.process, c.instance)
	}
	if _, err := m.send(req); err != nil {
		m.expect(err, kerr.UnknownMemberID, kerr.GroupIDNotFound, kerr.FencedInstanceID, kerr.CoordinatorNotAvailable)
	}
}

func (m *model) expect(err error, allowed ...error) {
	if !slices.ContainsFunc(allowed, func(a error) bool { return errors.Is(err, a) }) {
		m.t.Fatalf("unexpected error: %v", err)
	}
}

func (c *client) catchUp() {
	if !c.runs.sameTasks(c.told) {
		c.runs, c.report = c.told, true
	}
}

func (m *model) heartbeat(c *client, loseResponse bool) {
	req := beat(c.id, c.epoch)
	if c.epoch == joinEpoch {
		req = join(c.id, counting)
		req.ProcessID, req.UserEndpoint = &c.process, &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: c.id}
	} else if c.report {
		owning(req, c.runs)
	}
	req.InstanceID, req.EndpointInformationEpoch = c.instance, c.endpointEpoch
	resp, err := m.send(req)
	switch c.report = true; {
	case loseResponse, errors.Is(err, kerr.CoordinatorNotAvailable):
		return
	case err != nil:
		m.expect(err, kerr.UnknownMemberID, kerr.FencedMemberEpoch, kerr.UnreleasedInstanceID)
		c.epoch, c.told, c.runs = joinEpoch, nil, nil
		return
	}
	c.epoch, c.report, c.endpointEpoch = resp.MemberEpoch, false, resp.EndpointInformationEpoch
	if resp.ActiveTasks != nil {
		c.told = tasksOf(resp)
		if runs := newAssignment(slices.Concat(c.runs, c.told)); !runs.sameTasks(c.runs) {
			c.runs, c.report = runs, true
		}
	}
	if resp.PartitionsByUserEndpoint != nil {
		c.endpoints = resp.PartitionsByUserEndpoint
	}
	for _, topic := range resp.Missing {
		if _, exists := m.metadata.Topic(topic.Topic); !exists && m.rand.IntN(2) == 0 {
			m.metadata.setTopic(topic.Topic, topic.NumPartitions)
		}
	}
}

// checkOwners looks at what the clients run and at what the coordinator has recorded. A client that
// has been removed may still run its tasks, but its commits are fenced.
func (m *model) checkOwners() {
	owners := map[task]string{}
	for _, c := range m.clients {
		for _, d := range c.runs {
			if d.role != active || m.member(c.id) == nil {
				continue
			}
			if other, taken := owners[d.task]; taken {
				m.t.Fatalf("%s and %s both run %s", other, c.id, d)
			}
			owners[d.task] = c.id
		}
	}
	g, ok := m.groups.Get("g")
	if !ok {
		return
	}
	holders := map[[2]string]string{} // by task and process; "" is the whole group
	for id, member := range g.members.All() {
		for _, d := range slices.Concat(member.assigned, member.revoking) {
			for _, scope := range []string{member.process, ""} {
				key := [2]string{d.task.String(), scope}
				if other := holders[key]; scope == "" && d.role != active {
					continue
				} else if other != "" && other != id {
					m.t.Fatalf("%s and %s both hold %s in %q", other, id, d, scope)
				}
				holders[key] = id
			}
		}
		if s := m.sessionOf("g", id); s.timer.Due().IsZero() {
			m.t.Fatalf("%s has no session timer", id)
		}
	}
}

// compacted removes some of the superseded records, and some keys that end in a tombstone.
func (m *model) compacted() (log []runtime.Record) {
	last, purged := map[string]int{}, map[string]bool{}
	for at, r := range m.log {
		last[string(r.Key)], purged[string(r.Key)] = at, r.Value == nil && m.rand.IntN(2) == 0
	}
	for at, r := range m.log {
		if !purged[string(r.Key)] && (last[string(r.Key)] == at || m.rand.IntN(2) == 0) {
			log = append(log, r)
		}
	}
	return log
}

func (m *model) checkReplay() {
	live := snapshot(m.Groups)
	for name, log := range map[string][]runtime.Record{"whole": m.log, "compacted": m.compacted()} {
		if replayed := snapshot(m.replay(log)); !reflect.DeepEqual(live, replayed) {
			m.t.Fatalf("the %s log replays to\n%+v\nbut the live state is\n%+v", name, replayed, live)
		}
	}
}

func (m *model) converge() {
	m.start("p0", nil)
	for range 30 { // long enough for the sessions of dead members to end
		for _, c := range m.clients {
			m.heartbeat(c, false)
			c.catchUp()
			m.checkOwners()
		}
		m.pass(5 * time.Second)
	}
	if v := m.view(); v.State != stateStable || len(v.Members) != len(m.clients) || v.Rebalance.Ended.IsZero() {
		m.t.Fatalf("%d clients, and the group is %+v", len(m.clients), v)
	}
	copies, processes, tasks := map[duty]int{}, map[string]bool{}, 2*int(m.metadata.partitions["in"])
	for _, c := range m.clients {
		actives := 0
		for _, d := range c.runs {
			if copies[d]++; d.role == active {
				actives++
			}
		}
		if processes[c.process] = true; actives < tasks/len(m.clients) || actives > tasks/len(m.clients)+1 {
			m.t.Errorf("%s runs %d of %d tasks among %d clients", c.id, actives, tasks, len(m.clients))
		}
		g, _ := m.groups.Get("g")
		h := heartbeat{group: g, after: *m.member(c.id), layout: m.live["g"].layout, cluster: m.metadata}
		if want := h.endpoints(); !reflect.DeepEqual(c.endpoints, want) {
			m.t.Errorf("%s knows the endpoints %v, want %v", c.id, c.endpoints, want)
		}
	}
	standbys := min(m.live["g"].settings.standbys, len(processes)-1)
	for p := range m.metadata.partitions["in"] {
		for d, want := range map[duty]int{
			{task{"0", p}, active, 0}: 1, {task{"1", p}, active, 0}: 1,
			{task{"0", p}, standby, 0}: 0, {task{"1", p}, standby, 0}: standbys,
		} {
			if copies[d] != want {
				m.t.Errorf("%s runs %d times, want %d", d, copies[d], want)
			}
		}
	}
}
