package group

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/share/state"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
)

// fakeShareState is a share coordinator that can be away.
type fakeShareState struct {
	sync.Mutex
	away    bool
	refused map[int32]bool // partitions whose initialization fails
	stored  map[state.Key]state.Initial
}

func (f *fakeShareState) each(count int, do func(n int) error) []error {
	f.Lock()
	defer f.Unlock()
	errs := make([]error, count)
	for n := range errs {
		if errs[n] = kerr.NotCoordinator; !f.away {
			errs[n] = do(n)
		}
	}
	return errs
}

func (f *fakeShareState) Initialize(_ context.Context, starts []state.Initial) []error {
	return f.each(len(starts), func(n int) error {
		if f.refused[starts[n].Partition] {
			return kerr.NotCoordinator
		}
		if starts[n].StateEpoch < f.stored[starts[n].Key].StateEpoch {
			return kerr.FencedStateEpoch
		}
		f.stored[starts[n].Key] = starts[n]
		return nil
	})
}

func (f *fakeShareState) Delete(_ context.Context, keys []state.Key) []error {
	return f.each(len(keys), func(n int) error { delete(f.stored, keys[n]); return nil })
}

func (f *fakeShareState) Summarize(_ context.Context, keys []state.Key) []state.Summary {
	out := make([]state.Summary, len(keys))
	for n, err := range f.each(len(keys), func(n int) error {
		out[n].StartOffset = protocol.NoOffset
		if s, ok := f.stored[keys[n]]; ok {
			out[n].StateEpoch, out[n].StartOffset = s.StateEpoch, s.StartOffset
		}
		return nil
	}) {
		out[n].Err = err
	}
	return out
}

// fallibleLog refuses appends while it is told to.
type fallibleLog struct {
	sliceLog
	failing atomic.Bool
}

func (l *fallibleLog) Append(records []byte, g log.Guard) (protocol.Offset, error) {
	if l.failing.Load() {
		return 0, kerr.NotEnoughReplicas
	}
	return l.sliceLog.Append(records, g)
}

// shareBench is a coordinator on the real runtime, with the share group "g" and the topic "jobs" of
// three partitions. Tests change it only while it is at rest.
type shareBench struct {
	t       *testing.T
	c       *Coordinator
	cluster *fakeCluster
	state   *fakeShareState
	log     *fallibleLog
	epoch   protocol.LeaderEpoch
}

func withShareBench(t *testing.T, test func(b *shareBench)) {
	synctest.Test(t, func(t *testing.T) {
		topics, values := newFakeTopics(), config.Values{Static: map[string]string{"group.share.max.size": "3"}}
		b := &shareBench{t: t, log: &fallibleLog{}, state: &fakeShareState{stored: map[state.Key]state.Initial{}}}
		b.cluster = &fakeCluster{
			topics: map[string]kind.Topic{}, names: topics, versions: kind.Versions{Topics: 1, Configs: 1}, level: 2,
			values: values, created: 100,
		}
		b.cluster.set("jobs", 3)
		b.c = New(Options{
			Settings: SettingsOf(values), Topics: topics, ShareState: b.state,
			Cluster: func() kind.Cluster { return b.cluster },
		})
		defer stop(t, b.c)
		b.failOver()
		test(b)
	})
}

// failOver has a new coordinator load the log.
func (b *shareBench) failOver() {
	b.epoch++
	b.c.Lead(protocol.Shard("g", int(b.c.Topics.GroupPartitions())), b.epoch, b.log)
	synctest.Wait()
}

func (b *shareBench) wait(d time.Duration) {
	b.describe() // a request orders the test's changes before the coordinator's timers, for the race detector
	time.Sleep(d)
	synctest.Wait()
}

func (b *shareBench) setAway(away bool) {
	b.state.Lock()
	defer b.state.Unlock()
	b.state.away = away
}

func (b *shareBench) ask(req kmsg.Request) kmsg.Response {
	req.SetVersion(req.MaxVersion())
	answers := make(chan kmsg.Response, 1)
	b.c.Submit(protocol.Client{ID: "client"}, req, func(resp kmsg.Response) { answers <- resp })
	defer synctest.Wait()
	return <-answers
}

// beat sends a full heartbeat, and returns the response with the assigned partitions.
func (b *shareBench) beat(member string, epoch int32) (*kmsg.ShareGroupHeartbeatResponse, []int32) {
	resp := b.ask(&kmsg.ShareGroupHeartbeatRequest{
		GroupID: "g", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"jobs"},
	}).(*kmsg.ShareGroupHeartbeatResponse)
	if resp.Assignment == nil || len(resp.Assignment.TopicPartitions) == 0 {
		return resp, nil
	}
	return resp, resp.Assignment.TopicPartitions[0].Partitions
}

// expect sends a heartbeat that must assign so many partitions, and returns the member epoch.
func (b *shareBench) expect(member string, epoch int32, partitions int) int32 {
	b.t.Helper()
	resp, got := b.beat(member, epoch)
	if resp.ErrorCode != 0 || len(got) != partitions {
		b.t.Fatalf("member %s got partitions %v and error %d, want %d", member, got, resp.ErrorCode, partitions)
	}
	return resp.MemberEpoch
}

func (b *shareBench) describe() kmsg.ShareGroupDescribeResponseGroup {
	return b.ask(&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}}).(*kmsg.ShareGroupDescribeResponse).Groups[0]
}

func (b *shareBench) expectStarts(want ...int64) {
	b.t.Helper()
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
	var got []int64
	for _, topic := range b.ask(req).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
		for _, p := range topic.Partitions {
			got = append(got, p.StartOffset)
		}
	}
	if !slices.Equal(got, want) || len(b.state.stored) != len(want) {
		b.t.Fatalf("start offsets %v and state for %d partitions, want %v", got, len(b.state.stored), want)
	}
}

func (b *shareBench) reset(offset int64) error {
	resp := b.ask(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 1, StartOffset: offset}},
	}}}).(*kmsg.AlterShareGroupOffsetsResponse)
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (b *shareBench) deleteGroup() error {
	resp := b.ask(&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}).(*kmsg.DeleteGroupsResponse)
	return kerr.ErrorForCode(resp.Groups[0].ErrorCode)
}

func (b *shareBench) expectError(got, want error) {
	b.t.Helper()
	if !errors.Is(got, want) {
		b.t.Fatalf("error %v, want %v", got, want)
	}
}

func TestShareMembersGetPartitionsWithTheirJoin(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		first, partitions := b.beat("a", 0)
		if len(partitions) != 3 || first.HeartbeatIntervalMillis != 5000 {
			b.t.Fatalf("%+v", first)
		}
		b.expect("b", 0, 1)
		b.expect("c", 0, 1)
		b.failOver()
		b.expect("a", first.MemberEpoch, 1)
		full, _ := b.beat("d", 0)
		b.expectError(kerr.ErrorForCode(full.ErrorCode), kerr.GroupMaxSizeReached)
	})
}

func TestShareInitializationIsRetriedWithoutHeartbeatsAndAcrossAFailover(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.setAway(true)
		resp, partitions := b.beat("a", 0)
		if resp.ErrorCode != 0 || len(partitions) > 0 || resp.HeartbeatIntervalMillis >= 1000 {
			b.t.Fatalf("while the share coordinator is away: %+v", resp)
		}
		b.wait(15 * time.Second)
		if resp, _ := b.beat("a", resp.MemberEpoch); resp.HeartbeatIntervalMillis != 5000 {
			b.t.Fatalf("the heartbeat interval stays at %d ms", resp.HeartbeatIntervalMillis)
		}
		b.c.Resign(protocol.Shard("g", int(b.c.Topics.GroupPartitions())), b.epoch+1)
		b.wait(10 * time.Second) // the retries end with the leadership
		b.setAway(false)
		b.epoch++
		b.failOver()
		b.expectStarts(-1, -1, -1)
		b.expect("a", resp.MemberEpoch, 3)
	})
}

func TestAShareGroupOutlivesTheRetentionWhileItsBacklogIsUnknown(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expectError(b.reset(7), nil)
		b.expect("a", 0, 1)
		b.wait(44 * time.Second)
		b.expectError(b.reset(8), kerr.NonEmptyGroup)
		b.wait(8 * 24 * time.Hour)
		join := &kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 10_000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}
		b.expectError(kerr.ErrorForCode(b.ask(join).(*kmsg.JoinGroupResponse).ErrorCode), kerr.InconsistentGroupProtocol)
		if g := b.describe(); g.GroupState != "Empty" {
			b.t.Fatalf("%+v", g)
		}
		b.expectStarts(0, 7, 0)
	})
}

func TestAFailedResetKeepsTheShareState(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expectError(b.reset(7), nil)
		b.setAway(true)
		b.expectError(b.reset(0), kerr.CoordinatorNotAvailable)
		b.setAway(false)
		b.failOver()
		b.wait(time.Minute)
		b.expectStarts(7)
	})
}

func TestAShareGroupIsDeletedOnlyAfterItsState(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expect("a", 0, 3)
		b.expectError(b.deleteGroup(), kerr.NonEmptyGroup)
		b.expect("a", -1, 0)
		b.setAway(true)
		b.expectError(b.deleteGroup(), kerr.CoordinatorNotAvailable)
		b.setAway(false)
		b.wait(time.Minute)
		b.expectStarts()
		b.expectError(b.deleteGroup(), nil)
		b.failOver()
		b.expectError(b.deleteGroup(), kerr.GroupIDNotFound)
	})
}

func TestAJoinDuringAnUnfinishedDeletionGetsFreshState(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expectError(b.reset(7), nil)
		b.setAway(true)
		b.expectError(b.deleteGroup(), kerr.CoordinatorNotAvailable)
		epoch := b.expect("a", 0, 0)
		b.setAway(false)
		b.wait(10 * time.Second)
		b.expect("a", epoch, 3)
		b.expectStarts(-1, -1, -1)
	})
}

func TestShareStateThatIsLeftOverOrMissingIsReplaced(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		key := state.Key{Group: "g", TopicID: b.cluster.topics["jobs"].ID}
		b.state.stored[key] = state.Initial{Key: key, StateEpoch: 40, StartOffset: 5}
		joined, _ := b.beat("a", 0)
		b.wait(5 * time.Second)
		epoch := b.expect("a", joined.MemberEpoch, 3)
		b.expectStarts(-1, -1, -1)

		delete(b.state.stored, key)
		b.failOver()
		b.expect("a", epoch, 3)
		b.expectStarts(-1, -1, -1)
	})
}

func TestShareAssignmentsFollowTheirTopic(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expectError(b.reset(7), nil)
		epoch := b.expect("a", 0, 1)
		jobs := b.cluster.topics["jobs"]
		next := func(partitions int) {
			b.t.Helper()
			resp, _ := b.beat("a", epoch)
			b.wait(time.Second)
			resp, _ = b.beat("a", resp.MemberEpoch)
			b.wait(time.Second)
			epoch = b.expect("a", resp.MemberEpoch, partitions)
		}
		b.cluster.set("jobs", 0) // as on a coordinator whose metadata is behind
		next(0)
		b.cluster.topics["jobs"], b.cluster.names.ids["jobs"] = jobs, jobs.ID
		b.cluster.set("jobs", 4)
		next(4)
		b.expectStarts(0, 7, 0, 0)

		b.cluster.set("jobs", 0)
		b.c.TopicDeleted("jobs", jobs.ID)
		synctest.Wait()
		clear(b.state.stored) // as the share coordinator does
		b.cluster.set("jobs", 2)
		next(2)
		b.expectStarts(-1, -1)
	})
}

func TestShareSessionsFollowARollback(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expect("a", 0, 3)
		b.log.failing.Store(true)
		for member, epoch := range map[string]int32{"a": -1, "b": 0} {
			resp, _ := b.beat(member, epoch)
			b.expectError(kerr.ErrorForCode(resp.ErrorCode), kerr.CoordinatorNotAvailable)
		}
		b.wait(time.Minute)
		if g := b.describe(); len(g.Members) != 1 || g.Members[0].MemberID != "a" {
			b.t.Fatalf("while nothing can be written: %+v", g)
		}
		b.log.failing.Store(false)
		b.wait(time.Second)
		if g := b.describe(); g.GroupState != "Empty" {
			b.t.Fatalf("after the session timeout: %+v", g)
		}
	})
}
