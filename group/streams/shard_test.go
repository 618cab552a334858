package streams

import (
	"iter"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/streamsreply"
)

type request = kmsg.StreamsGroupHeartbeatRequest

// fakeCluster is metadata that a test changes in place.
type fakeCluster struct {
	kind.NoTrash
	partitions map[string]int32
	configs    map[string]string
	versions   kind.Versions
}

func (c *fakeCluster) Topic(name string) (kind.Topic, bool) {
	return kind.Topic{Name: name, Partitions: c.partitions[name]}, c.partitions[name] > 0
}
func (c *fakeCluster) TopicByID(protocol.TopicID) (kind.Topic, bool) { panic("streams use names") }
func (c *fakeCluster) AllTopics() iter.Seq[kind.Topic]               { panic("streams use names") }
func (c *fakeCluster) Versions() kind.Versions                       { return c.versions }
func (c *fakeCluster) Feature(string) int16                          { return 1 }
func (c *fakeCluster) Config(string) config.Values                   { return config.Values{Override: c.configs} }

// setTopic deletes the topic if partitions is 0.
func (c *fakeCluster) setTopic(name string, partitions int32) {
	c.partitions[name] = partitions
	c.versions.Topics++
}

func (c *fakeCluster) setConfig(name, value string) {
	c.configs[name] = value
	c.versions.Configs++
}

// shard stands in for the runtime: it applies records, and commits or rolls them back.
type shard struct {
	*Groups
	t        testing.TB
	now      time.Time
	metadata *fakeCluster
	log      []runtime.Record
	failing  bool // appends fail
}

// newShard has a topic "in" with four partitions, and no delays.
func newShard(t testing.TB) *shard {
	s := &shard{t: t, now: time.UnixMilli(1_700_000_000_000), metadata: &fakeCluster{
		partitions: map[string]int32{"in": 4}, versions: kind.Versions{Topics: 1, Configs: 1},
		configs: map[string]string{"streams.initial.rebalance.delay.ms": "0", "streams.assignment.interval.ms": "0"},
	}}
	s.load(nil)
	return s
}

func (s *shard) replay(log []runtime.Record) *Groups {
	gs := New(timeline.New(), func() kind.Cluster { return s.metadata })
	for _, r := range log {
		if _, err := gs.Apply(r); err != nil {
			s.t.Fatal(err)
		}
	}
	return gs
}

// load is a failover to a coordinator that has the given log.
func (s *shard) load(log []runtime.Record) {
	s.Groups, s.log = s.replay(log), log
	s.timeline.Mark(int64(len(log)))
	s.Loaded(s.now)
}

func (s *shard) committed() protocol.Offset { return protocol.Offset(len(s.log)) }

func (s *shard) do(e runtime.Effects) error {
	if len(e.Records) == 0 {
		return nil
	}
	for _, r := range e.Records {
		if _, err := s.Apply(r); err != nil {
			s.t.Fatal(err)
		}
	}
	if s.failing {
		s.timeline.Revert(int64(len(s.log)))
		e.Failed(kerr.CoordinatorNotAvailable)
		return kerr.CoordinatorNotAvailable
	}
	s.log = append(s.log, e.Records...)
	s.timeline.Mark(int64(len(s.log)))
	s.timeline.Forget(int64(len(s.log)))
	if e.Committed != nil {
		e.Committed()
	}
	return nil
}

func (s *shard) send(req *request) (*streamsreply.Response, error) {
	if err := Validate(req); err != nil {
		return nil, err
	}
	resp, e, err := s.Heartbeat(s.now, protocol.Client{ID: "client", Host: "/10.0.0.1"}, req)
	if err == nil {
		err = s.do(e)
	}
	return resp, err
}

func (s *shard) must(req *request) *streamsreply.Response {
	s.t.Helper()
	resp, err := s.send(req)
	if err != nil {
		s.t.Fatal(err)
	}
	return resp
}

// pass lets time pass, and expires what is due unless the append fails.
func (s *shard) pass(d time.Duration) {
	s.now = s.now.Add(d)
	for due := s.Deadline(); !due.IsZero() && !due.After(s.now); due = s.Deadline() {
		if s.do(s.Expire(s.now)) != nil {
			return
		}
	}
}

func (s *shard) member(id string) *member {
	if g, ok := s.groups.Get("g"); ok {
		m, _ := g.members.Get(id)
		return m
	}
	return nil
}

func (s *shard) view() kind.View {
	v, _ := s.View(s.committed(), "g")
	return v
}

func topicsNamed(names ...string) (out []kmsg.TopicInfo) {
	for _, name := range names {
		out = append(out, kmsg.TopicInfo{Topic: name})
	}
	return out
}

// stateless reads "in". counting repartitions it and keeps a store.
var (
	stateless = []subtopology{{SubtopologyID: "0", SourceTopics: []string{"in"}}}
	counting  = []subtopology{
		{SubtopologyID: "0", SourceTopics: []string{"in"}, RepartitionSinkTopics: []string{"rep"}},
		{SubtopologyID: "1", RepartitionSourceTopics: topicsNamed("rep"), StateChangelogTopics: topicsNamed("log")},
	}
)

func beat(member string, epoch int32) *request {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch = 1, "g", member, epoch
	return req
}

func owning(req *request, a assignment) *request {
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = a.taskIDs(active), a.taskIDs(standby), a.taskIDs(warmup)
	return req
}

// join is the first heartbeat of a member that is a process of its own.
func join(member string, subtopologies []subtopology) *request {
	req := owning(beat(member, joinEpoch), nil)
	req.RebalanceTimeoutMillis, req.ProcessID = 30_000, &member
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: subtopologies}
	return req
}

func tasksOf(resp *streamsreply.Response) assignment {
	return ownershipOf(&request{
		ActiveTasks: resp.ActiveTasks, StandbyTasks: resp.StandbyTasks, WarmupTasks: resp.WarmupTasks,
	}).assignment
}

// groupSnapshot is all replayed state of a group, in a form that reflect.DeepEqual can compare.
type groupSnapshot struct {
	header    header
	members   []*member
	instances map[string][]string
	holders   map[task]map[holder]bool
}

func snapshot(gs *Groups) map[string]groupSnapshot {
	out := map[string]groupSnapshot{}
	for id, g := range gs.groups.All() {
		s := groupSnapshot{g.header.Get(), g.sortedMembers(latest), maps.Collect(g.instances.All()), map[task]map[holder]bool{}}
		for instance, ids := range s.instances {
			s.instances[instance] = slices.Sorted(slices.Values(ids))
		}
		for t, holders := range g.holders.All() {
			s.holders[t] = map[holder]bool{}
			for _, h := range holders {
				s.holders[t][h] = true
			}
		}
		out[id] = s
	}
	return out
}

func (*fakeCluster) OffsetRetentionStart() time.Time { return time.Time{} }
