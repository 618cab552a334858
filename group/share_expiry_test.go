package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/group/share/state"
	"ottla/protocol"
)

const (
	defaultRetention = 7 * 24 * time.Hour
	checkInterval    = 10 * time.Minute
)

func (b *shareBench) makeQueue() {
	b.cluster.values.Override = map[string]string{"share.auto.offset.reset": "earliest"}
}

// setBounds gives the partitions of "jobs" these high watermarks.
func (b *shareBench) setBounds(ends ...protocol.Offset) {
	for p, end := range ends {
		tp := protocol.TopicPartition{Topic: "jobs", Partition: int32(p)}
		b.cluster.names.bounds[tp] = [2]protocol.Offset{0, end}
	}
}

func (b *shareBench) expectExists(want bool) {
	b.t.Helper()
	if exists := b.describe().ErrorCode != kerr.GroupIDNotFound.Code; exists != want {
		b.t.Fatalf("the group exists: %v, want %v", exists, want)
	}
}

func TestAnAddedPartitionStartsAtZeroAlsoForALaterMemberOfAnotherCoordinator(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expect("a", 0, 3)
		b.expect("a", -1, 0)
		b.cluster.set("jobs", 5)
		b.setAway(true)
		b.beat("b", 0)
		b.failOver()
		b.setAway(false)
		b.wait(10 * time.Second)
		b.expectStarts(-1, -1, -1, 0, 0)
	})
}

func TestAnAddedPartitionGoesToTheLiveMemberAndNotToASilentOne(t *testing.T) {
	for _, ids := range [][2]string{{"a", "b"}, {"b", "a"}} {
		withShareBench(t, func(b *shareBench) {
			silent, live := ids[0], ids[1]
			b.cluster.set("jobs", 1)
			b.expect(silent, 0, 1)
			b.cluster.set("jobs", 2)
			joined, got := b.beat(live, 0)
			b.wait(5 * time.Second)
			if _, later := b.beat(live, joined.MemberEpoch); later != nil {
				got = later
			}
			if len(got) != 1 || got[0] != 1 {
				t.Errorf("member %s has partitions %v, want the added one", live, got)
			}
		})
	}
}

func TestAPartitionThatBothCouldTakeGoesToTheLiveMember(t *testing.T) {
	for _, ids := range [][2]string{{"a", "b"}, {"b", "a"}} {
		withShareBench(t, func(b *shareBench) {
			silent, live := ids[0], ids[1]
			b.cluster.set("jobs", 2)
			b.expect(silent, 0, 2)
			answer, got := b.beat(live, 0)
			b.cluster.set("jobs", 3)
			for range 3 {
				b.wait(5 * time.Second)
				next, later := b.beat(live, answer.MemberEpoch)
				if answer = next; later != nil {
					got = later
				}
			}
			if len(got) != 2 || got[1] != 2 {
				t.Errorf("member %s has partitions %v, want one and the added one", live, got)
			}
		})
	}
}

func TestAFirstInitializationThatFailsInPartStillFollowsTheResetStrategy(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.state.refused = map[int32]bool{2: true}
		b.beat("a", 0)
		b.wait(10 * time.Second)
		b.state.Lock()
		b.state.refused = nil
		b.state.Unlock()
		b.wait(10 * time.Second)
		b.expectStarts(-1, -1, -1)
	})
}

func TestAQueueTakesUpAddedPartitionsWithoutAMember(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.makeQueue()
		b.expect("a", 0, 3)
		b.expect("a", -1, 0)
		b.cluster.set("jobs", 4)
		b.c.PartitionsAdded(false)
		synctest.Wait()
		b.wait(time.Second)
		b.expectStarts(-1, -1, -1, 0)

		b.cluster.set("jobs", 5) // which only the next coordinator notices
		b.failOver()
		b.wait(time.Second)
		b.expectStarts(-1, -1, -1, 0, 0)
	})
}

func TestAnIdleShareGroupExpiresWithItsStateAcrossFailovers(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expect("a", 0, 3)
		b.expect("a", -1, 0)
		b.wait(defaultRetention - time.Hour)
		b.failOver()
		b.wait(time.Hour - checkInterval)
		b.expectExists(true)
		b.wait(3 * checkInterval)
		b.expectExists(false)
		b.expectStarts()
	})
}

func TestAShareGroupDoesNotExpireWhileThatCouldLoseRecords(t *testing.T) {
	for name, change := range map[string]func(*shareBench){
		"nothing to lose":               nil,
		"unfinished record":             func(b *shareBench) { b.setBounds(0, 8, 0) },
		"record in a partition to come": func(b *shareBench) { b.setBounds(0, 7, 1) },
		"truncated log":                 func(b *shareBench) { b.setBounds(0, 3, 0) },
		"silent leader":                 func(b *shareBench) { clear(b.cluster.names.bounds) },
		"silent share coordinator":      func(b *shareBench) { b.setAway(true) },
		"queue":                         (*shareBench).makeQueue,
	} {
		t.Run(name, func(t *testing.T) {
			withShareBench(t, func(b *shareBench) {
				b.expectError(b.reset(7), nil)
				b.setBounds(0, 7, 0)
				if change != nil {
					change(b)
				}
				b.wait(defaultRetention + 3*checkInterval)
				b.expectExists(change != nil)
				key := state.Key{Group: "g", TopicID: b.cluster.topics["jobs"].ID, Partition: 1}
				if kept := b.state.stored[key].StartOffset == 7; kept != (change != nil) {
					t.Fatalf("the position is kept: %v", kept)
				}
			})
		})
	}
}

func TestAShareGroupOfAnEarlierReleaseGetsAWholeRetention(t *testing.T) {
	withShareBench(t, func(b *shareBench) {
		b.expect("a", 0, 3)
		b.expect("a", -1, 0)
		epoch := b.describe().GroupEpoch
		b.wait(defaultRetention - time.Hour)
		b.c.write("g", func(*Shard, time.Time) runtime.Effects {
			const targetEpochRecord = 12
			withoutTime := kind.NewValue()
			withoutTime.Int32(epoch)
			withoutTime.Tags()
			return runtime.Effects{Records: []runtime.Record{kind.Record(targetEpochRecord, withoutTime.Bytes, "g")}}
		}, func(err error) { t.Error(err) })
		synctest.Wait()
		b.failOver()
		b.wait(defaultRetention - checkInterval)
		b.expectExists(true)
		b.wait(3 * checkInterval)
		b.expectExists(false)
	})
}
