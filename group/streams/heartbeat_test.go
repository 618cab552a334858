package streams

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/protocol"
	"ottla/protocol/streamsreply"
)

func wantTasks(t *testing.T, resp *streamsreply.Response, epoch int32, tasks string) {
	t.Helper()
	if got := fmt.Sprint(tasksOf(resp)); resp.MemberEpoch != epoch || got != tasks {
		t.Fatalf("got %s at epoch %d, want %s at epoch %d", got, resp.MemberEpoch, tasks, epoch)
	}
}

func wantStatuses(t *testing.T, resp *streamsreply.Response, codes ...int8) {
	t.Helper()
	if !slices.EqualFunc(resp.Status, codes, func(s status, code int8) bool { return s.StatusCode == code }) {
		t.Fatalf("statuses %+v, want the codes %v", resp.Status, codes)
	}
}

// revoking returns a group in which "a", at epoch 2, has been told to give 0_2 and 0_3 to "b".
func revoking(t *testing.T) (s *shard, kept assignment) {
	s = newShard(t)
	wantTasks(t, s.must(join("a", stateless)), 2, "[0_0 0_1 0_2 0_3]")
	wantTasks(t, s.must(join("b", stateless)), 3, "[]")
	resp := s.must(beat("a", 2))
	wantTasks(t, resp, 2, "[0_0 0_1]")
	return s, tasksOf(resp)
}

func TestTaskMovesOnlyAfterItsOwnerHasRevokedIt(t *testing.T) {
	s, kept := revoking(t)
	since := s.now
	s.pass(time.Second)
	s.must(beat("a", 2))
	wantTasks(t, s.must(beat("b", 3)), 3, "[]")
	v := s.view()
	a, b := v.Members[0], v.Members[1]
	if v.State != stateReconciling || v.Rebalance.Reason != "member b joined" || !a.Awaited || b.Awaited ||
		fmt.Sprint(a.Revoking, b.Awaiting) != "[0_2 0_3] [0_2 0_3]" || len(a.Partitions) != 4 ||
		!a.RevokingSince.Equal(since) || !a.RevokeDeadline.Equal(since.Add(30*time.Second)) {
		t.Fatalf("%+v", v)
	}
	wantTasks(t, s.must(owning(beat("a", 2), kept)), 3, "[]")
	wantTasks(t, s.must(beat("b", 3)), 3, "[0_2 0_3]")
	if v := s.view(); v.State != stateStable || !v.Rebalance.Ended.Equal(s.now) {
		t.Fatalf("%+v", v)
	}
}

func TestMemberThatDoesNotRevokeIsRemovedAtItsRebalanceTimeout(t *testing.T) {
	s, _ := revoking(t)
	s.pass(29 * time.Second)
	s.must(beat("a", 2))
	s.pass(time.Second)
	if _, err := s.send(beat("a", 2)); !errors.Is(err, kerr.UnknownMemberID) {
		t.Fatal(err)
	}
	wantTasks(t, s.must(beat("b", 3)), 4, "[0_0 0_1 0_2 0_3]")
}

func TestCommitWithAnOlderEpochPassesOnlyForTasksHeldSinceThen(t *testing.T) {
	s, kept := revoking(t)
	s.must(owning(beat("a", 2), kept))
	s.must(beat("b", 3))
	for _, c := range []struct {
		commit    kind.Commit
		topic     string
		partition int32
		want      error
	}{
		{kind.Commit{Member: "a", Epoch: 3, Version: 9}, "in", 0, nil},
		{kind.Commit{Member: "a", Epoch: 2, Version: 9}, "in", 0, nil},
		{kind.Commit{Member: "a", Epoch: 2, Transactional: true}, "in", 1, nil},
		{kind.Commit{Epoch: -1, Transactional: true}, "in", 0, nil},
		{kind.Commit{Member: "a", Epoch: 2, Transactional: true}, "in", 2, kerr.StaleMemberEpoch},
		{kind.Commit{Member: "b", Epoch: 2, Version: 9}, "in", 2, kerr.StaleMemberEpoch},
		{kind.Commit{Member: "a", Epoch: 1, Version: 9}, "in", 0, kerr.StaleMemberEpoch},
		{kind.Commit{Member: "a", Epoch: 2, Version: 9}, "other", 0, kerr.StaleMemberEpoch},
		{kind.Commit{Member: "a", Epoch: 4, Version: 9}, "in", 0, kerr.StaleMemberEpoch},
		{kind.Commit{Member: "a", Epoch: 3, Version: 8}, "in", 0, kerr.UnsupportedVersion},
		{kind.Commit{Member: "c", Epoch: 3, Transactional: true}, "in", 0, kerr.UnknownMemberID},
		{kind.Commit{Epoch: -1, Version: 9}, "in", 0, kerr.UnknownMemberID},
	} {
		c.commit.Group = "g"
		check, err := s.CheckCommit(s.now, c.commit)
		if check != nil {
			err = check(c.topic, protocol.TopicID{}, c.partition)
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestFirstAssignmentWaitsForTheInitialDelay(t *testing.T) {
	s := newShard(t)
	s.metadata.setConfig("streams.initial.rebalance.delay.ms", "3000")
	wantStatuses(t, s.must(join("a", stateless)), assignmentDelayed)
	s.pass(2999 * time.Millisecond)
	wantTasks(t, s.must(join("b", stateless)), 1, "[]")
	s.pass(time.Millisecond)
	resp := s.must(beat("a", 1))
	wantStatuses(t, resp)
	wantTasks(t, resp, 3, "[0_0 0_2]")
}

func TestShutdownRequestReachesAllMembersUntilTheGroupIsEmpty(t *testing.T) {
	s, _ := revoking(t)
	leave := beat("b", leaveEpoch)
	leave.ShutdownApplication = true
	s.must(leave)
	wantStatuses(t, s.must(beat("a", 2)), shutdownApplication)
	s.must(beat("a", leaveEpoch))
	wantStatuses(t, s.must(join("c", stateless)))
}

func TestStaticMemberReturnsToItsTasksWithoutARebalance(t *testing.T) {
	s := newShard(t)
	static := func(req *request) *request {
		req.InstanceID, req.ProcessID = new("i"), new("p")
		return req
	}
	s.must(static(join("a", stateless)))
	if _, err := s.send(static(join("b", stateless))); !errors.Is(err, kerr.UnreleasedInstanceID) {
		t.Fatal(err)
	}
	s.must(static(beat("a", staticLeaveEpoch)))
	wantTasks(t, s.must(static(join("b", stateless))), 2, "[0_0 0_1 0_2 0_3]")
	if _, err := s.send(static(beat("a", 2))); !errors.Is(err, kerr.FencedInstanceID) {
		t.Fatal(err)
	}
}

func TestOlderTopologyIsStaleAndAnotherIsRefused(t *testing.T) {
	s := newShard(t)
	first := join("a", stateless)
	first.Topology.Epoch = 1
	s.must(first)
	wantStatuses(t, s.must(join("old", counting)), staleTopology)
	other := join("b", counting)
	other.Topology.Epoch = 1
	if _, err := s.send(other); !errors.Is(err, kerr.InvalidRequest) || s.member("b") != nil {
		t.Fatal(err)
	}
}

func TestLimitsAreEnforcedAndRefusalsLeaveNothingBehind(t *testing.T) {
	many := make([]subtopology, maxSubtopologies+1)
	for n := range many {
		many[n] = subtopology{SubtopologyID: fmt.Sprint(n), SourceTopics: []string{"in"}}
	}
	only := func(subtopologies ...subtopology) func(*request) {
		return func(r *request) { r.Topology.Subtopologies = subtopologies }
	}
	s := newShard(t)
	for want, change := range map[string]func(*request){
		"at most 1024 bytes": func(r *request) { r.MemberID = strings.Repeat("m", 1025) },
		"at most 64 client":  func(r *request) { r.ClientTags = make([]kmsg.StreamsGroupHeartbeatRequestClientTag, 65) },
		"at most 20000":      func(r *request) { r.TaskOffsets = make([]kmsg.TaskOffset, maxTasks+1) },
		"1001 subtopologies": only(many...),
		"5001 topics":        only(subtopology{SourceTopics: make([]string, 5001)}),
		"more than once":     only(stateless[0], stateless[0]),
		"never used as a":    only(counting[1]),
		"No source topics":   only(subtopology{}),
		"does not have":      only(subtopology{CopartitionGroups: []copartitionGroup{{SourceTopics: []int16{0}}}}),
		"loops":              only(subtopology{RepartitionSinkTopics: []string{"r"}, RepartitionSourceTopics: topicsNamed("r")}),
	} {
		req := join("a", stateless)
		change(req)
		if _, err := s.send(req); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	s.failing = true
	if _, err := s.send(join("a", stateless)); err == nil || s.Has("g") || len(s.live) > 0 || !s.Deadline().IsZero() {
		t.Errorf("after a failed append: %v, %d live groups", err, len(s.live))
	}
}

func TestInternalTopicsFollowTheirSourcesAndCopartitioning(t *testing.T) {
	// "rep" is written from "in" and joined with "table".
	joined := func(fixed int32) []subtopology {
		return []subtopology{counting[0], {
			SubtopologyID: "1", SourceTopics: []string{"table"}, StateChangelogTopics: topicsNamed("log"),
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "rep", NumPartitions: fixed}},
			CopartitionGroups:       []copartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}},
		}}
	}
	for _, c := range []struct {
		subtopologies []subtopology
		topics        map[string]int32
		want          string
	}{
		{counting, map[string]int32{"in": 4}, "3 log=4 rep=4"},
		{counting, map[string]int32{"in": 4, "rep": 4, "log": 4}, "ready"},
		{counting, map[string]int32{"in": 5, "rep": 4}, "2"},
		{counting, map[string]int32{"in": maxTasks/2 + 1}, "2"},
		{joined(0), map[string]int32{"in": 4}, "1"},
		{joined(0), map[string]int32{"in": 4, "table": 6}, "3 log=6 rep=6"},
		{joined(6), map[string]int32{"in": 4, "table": 6, "log": 6}, "3 rep=6"},
		{joined(5), map[string]int32{"in": 4, "table": 6}, "2"},
	} {
		l, err := newLayout(newTopology(0, c.subtopologies), &fakeCluster{partitions: c.topics})
		if err != nil {
			t.Fatal(err)
		}
		got := "ready"
		if l.problem != nil {
			got = fmt.Sprint(l.problem.StatusCode)
		}
		for _, topic := range l.missing {
			got += fmt.Sprintf(" %s=%d", topic.Topic, topic.NumPartitions)
		}
		if got != c.want {
			t.Errorf("%v: got %q (%+v), want %q", c.topics, got, l.problem, c.want)
		}
	}
}

func TestTasksOfALostMemberGoToTheirStandbys(t *testing.T) {
	l, err := newLayout(newTopology(0, counting), &fakeCluster{partitions: map[string]int32{"in": 6, "rep": 6, "log": 6}})
	if err != nil {
		t.Fatal(err)
	}
	candidates := []candidate{{process: "a"}, {process: "b"}, {process: "c"}}
	before := assignSticky(l, candidates, 1)
	for n := range candidates {
		candidates[n].previous = before[n]
	}
	if again := assignSticky(l, candidates, 1); !slices.EqualFunc(before, again, assignment.sameTasks) {
		t.Errorf("nothing changed, but %v became %v", before, again)
	}
	for n, after := range assignSticky(l, candidates[:2], 1) {
		for _, d := range before[n] {
			if (d.role == active || before[2].has(active, d.task)) && !after.has(active, d.task) {
				t.Errorf("member %d had %v and does not run it: %v", n, d, after)
			}
		}
	}
}

func BenchmarkSteadyHeartbeat(b *testing.B) {
	s := newShard(b)
	req := beat("a", s.must(join("a", stateless)).MemberEpoch)
	b.ReportAllocs()
	for b.Loop() {
		s.must(req)
	}
}
