package group

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/mirror/position"
	"ottla/log"
	"ottla/protocol"
)

// fakeMirrors follows everything.
type fakeMirrors struct {
	behind bool
	asked  []position.Request
}

func (*fakeMirrors) Follows(string, string) bool { return true }

func (m *fakeMirrors) Refresh(r position.Request, done func(bool)) {
	m.asked = append(m.asked, r)
	done(!m.behind)
}

var consumerG, shareG = position.ID{Name: "g"}, position.ID{Name: "g", Share: true}

// positionsAt has the same position for each partition of a topic.
func (b *shareBench) positionsAt(topic string, offset protocol.Offset, metadata string) position.Set {
	set, t := position.Set{}, b.cluster.topics[topic]
	for p := range t.Partitions {
		tp := protocol.TopicPartition{Topic: topic, Partition: p}
		set[tp] = position.Position{TopicID: t.ID, Offset: offset, Metadata: metadata}
	}
	return set
}

func (b *shareBench) copy(id position.ID, topic string, offset protocol.Offset, starting bool) {
	b.t.Helper()
	b.expectError(b.c.Positions().Copy(b.t.Context(), id, b.positionsAt(topic, offset, ""), starting), nil)
}

func (b *shareBench) fetchOffsets(topic string, stable bool, partitions ...int32) kmsg.OffsetFetchResponseGroup {
	asked := kmsg.OffsetFetchRequestGroupTopic{Topic: topic, TopicID: b.cluster.topics[topic].ID, Partitions: partitions}
	return b.ask(&kmsg.OffsetFetchRequest{RequireStable: stable, Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: "g", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{asked}},
	}}).(*kmsg.OffsetFetchResponse).Groups[0]
}

func (b *shareBench) expectOffsets(topic string, want ...int64) {
	b.t.Helper()
	for p, offset := range want {
		got := b.fetchOffsets(topic, false, int32(p)).Topics[0].Partitions[0]
		if got.Offset != offset || got.LeaderEpoch != -1 {
			b.t.Fatalf("%s-%d has %+v, want offset %d", topic, p, got, offset)
		}
	}
}

// commitFirst commits for the first partition of "jobs".
func (b *shareBench) commitFirst(offset int64) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = "g", []kmsg.OffsetCommitRequestTopic{
		{Topic: "jobs", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}},
	}
	b.ask(req)
}

func TestCopiesFollowTheSourceUntilTheGroupCommitsInTheirTopic(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.cluster.set("other", 1)
		b.copy(consumerG, "jobs", 9, false)
		b.failOver()
		b.copy(consumerG, "jobs", 5, false)
		end := b.log.end
		if b.copy(consumerG, "jobs", 5, false); b.log.end != end {
			b.t.Error("unchanged offsets were written")
		}
		b.commitFirst(5)
		b.failOver()
		b.copy(consumerG, "jobs", 7, false)
		b.copy(consumerG, "other", 7, false)
		b.copy(consumerG, "jobs", 2, true)
		b.expectOffsets("jobs", 5, 5, 5)
		b.expectOffsets("other", 7)
		b.copy(consumerG, "jobs", 8, true)
		b.expectOffsets("jobs", 5, 8, 8)
	})
}

func TestACopyDoesNotOvertakeATransaction(t *testing.T) {
	for commit, want := range map[bool]int64{true: 6, false: 9} {
		withShareBench(t, func(b *shareBench) {
			b.c.Enlist = func(_ Enlistment, done func(error)) { done(nil) }
			b.copy(consumerG, "jobs", 5, false)
			b.ask(&kmsg.TxnOffsetCommitRequest{
				TransactionalID: "x", Group: "g", ProducerID: 1, Generation: -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{{
					Topic: "jobs", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 6, LeaderEpoch: -1}},
				}},
			})
			b.copy(consumerG, "jobs", 8, true)
			b.expectOffsets("jobs", 5)
			ended := make(chan error, 1)
			b.c.shards.EndTransaction(0, log.TransactionEnd{ProducerID: 1, Commit: commit}, func(err error) { ended <- err })
			b.expectError(<-ended, nil)
			b.failOver()
			b.copy(consumerG, "jobs", 9, true)
			b.expectOffsets("jobs", want)
		})
	}
}

func TestALargeCopyTakesSeveralWritesWithinTheBudget(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.cluster.set("wide", 10_000)
		store, metadata := b.c.Positions(), strings.Repeat("m", 100)
		b.expectError(store.Copy(b.t.Context(), consumerG, b.positionsAt("wide", 1, metadata), false), nil)
		if g, err := store.Group(b.t.Context(), consumerG); err != nil || len(g.Stored) != 10_000 {
			b.t.Fatalf("%d offsets: %v", len(g.Stored), err)
		}
		b.cluster.values.Static["ottla.groups.max.bytes"] = "1048576"
		b.cluster.versions.Configs++
		err := store.Copy(b.t.Context(), consumerG, b.positionsAt("jobs", 1, ""), false)
		b.expectError(err, kerr.InvalidCommitOffsetSize)
	})
}

func TestAFetchWaitsOnlyForOffsetsThatAreNotTheGroupsOwn(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		mirrors := &fakeMirrors{behind: true}
		b.c.Mirrors = mirrors
		b.commitFirst(5)
		b.expectOffsets("jobs", 5)
		b.expectError(kerr.ErrorForCode(b.fetchOffsets("jobs", false, 0, 1).ErrorCode), kerr.CoordinatorLoadInProgress)
		stable := b.fetchOffsets("jobs", true, 1).Topics[0].Partitions[0]
		b.expectError(kerr.ErrorForCode(stable.ErrorCode), kerr.UnstableOffsetCommit)
		if a := mirrors.asked; len(a) != 2 || len(a[0].Partitions) != 1 || a[1].Asker != position.Consumer {
			b.t.Errorf("the mirrors were asked %+v", a)
		}
	})
}

func TestAFetchOfSeveralGroupsWaitsOnlyForStableOffsets(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.c.Mirrors = &fakeMirrors{behind: true}
		for stable, want := range map[bool]error{false: nil, true: kerr.CoordinatorLoadInProgress} {
			resp := b.ask(&kmsg.OffsetFetchRequest{RequireStable: stable, Groups: []kmsg.OffsetFetchRequestGroup{
				{Group: "g", MemberEpoch: -1}, {Group: "h", MemberEpoch: -1},
			}}).(*kmsg.OffsetFetchResponse)
			b.expectError(kerr.ErrorForCode(resp.Groups[1].ErrorCode), want)
		}
	})
}

func TestOffsetsDoNotExpireWhileAMirrorFollowsThem(t *testing.T) {
	b := newBench(t, Settings{Retention: time.Hour, RetentionCheck: time.Hour})
	tp, id := protocol.TopicPartition{Topic: "t"}, protocol.TopicID{1}
	b.topics.ids["t"], b.topics.bounds[tp], b.shard.mirrors = id, [2]protocol.Offset{7, 7}, &fakeMirrors{}
	if err := b.c.Positions().Copy(t.Context(), consumerG, position.Set{tp: {TopicID: id, Offset: 7}}, false); err != nil {
		t.Fatal(err)
	}
	if b.advance(3 * time.Hour); !b.shard.offsets.Has("g") {
		t.Error("the offset has expired")
	}
	b.shard.mirrors = nil
	if b.advance(3 * time.Hour); b.shard.offsets.Has("g") {
		t.Error("the offset is kept without a mirror")
	}
}

func TestAShareGroupTakesCopiesUntilItIsUsedHere(t *testing.T) {
	for _, use := range []func(*shareBench){
		func(b *shareBench) { b.expect("a", 0, 3); b.expect("a", -1, 0) },
		func(b *shareBench) { b.expectError(b.reset(4), nil) },
		func(b *shareBench) { b.expectError(b.c.Positions().Claim(b.t.Context(), "g"), nil) },
	} {
		withShareBench(t, func(b *shareBench) {
			b.copy(shareG, "jobs", 9, false)
			b.setAway(true)
			err := b.c.Positions().Copy(b.t.Context(), shareG, b.positionsAt("jobs", 4, ""), false)
			b.expectError(err, kerr.CoordinatorNotAvailable)
			b.setAway(false)
			b.failOver()
			b.copy(shareG, "jobs", 4, false)
			b.expectStarts(4, 4, 4)
			use(b)
			b.failOver()
			b.copy(shareG, "jobs", 20, true)
			b.expectStarts(4, 4, 4)
		})
	}
}

func TestWhatAFilterHasPassedDoesNotKeepACopyAhead(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		pass := func() {
			for key, stored := range b.state.stored {
				stored.StartOffset += 3 * protocol.Offset(key.Partition)
				b.state.stored[key] = stored
			}
		}
		b.copy(shareG, "jobs", 4, false)
		pass()
		b.copy(shareG, "jobs", 4, false)
		b.expectStarts(4, 7, 10)
		b.copy(shareG, "jobs", 2, false)
		b.expectStarts(2, 2, 2)
		pass()
		b.expectError(b.c.Positions().Rewind(b.t.Context(), "g"), nil)
		b.expectStarts(2, 2, 2)
	})
}
