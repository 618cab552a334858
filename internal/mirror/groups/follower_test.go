package groups

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

var errDown = errors.New("connection refused")

func (b *bench) expectReport(state api.GroupState, problem, warning string) {
	b.t.Helper()
	has := func(found []api.Finding, text string) bool {
		return len(found) == 0 && text == "" || len(found) == 1 && text != "" && strings.Contains(found[0].Text, text)
	}
	if r := b.follower.Report(); r.Groups[0].State != state || !has(r.Problems, problem) || !has(r.Warnings, warning) {
		b.t.Errorf("report %+v, want %s with problem %q and warning %q", r, state, problem, warning)
	}
}

func TestAnInputOffsetWaitsForTheOutputOfItsTime(t *testing.T) {
	withBench(t, func(b *bench) {
		b.change(func() { b.theirs[in], b.sourceEnds[out] = 20, 120 })
		b.expectAfter(roundInterval, 10)
		b.expectRefresh(position.Tool, in, true)
		b.change(func() { b.theirs[in], b.sourceEnds[out] = 30, 130 })
		b.expectAfter(roundInterval, 10)
		b.expectReport(api.GroupBehind, "", "")
		b.change(func() { b.ourEnds[out] = 120 })
		b.expectAfter(roundInterval, 20)
		b.change(func() { b.down = errDown })
		b.expectAfter(2*maxHold, 20)
		b.change(func() { b.down = nil })
		b.expectAfter(roundInterval, 30) // the lag has lasted too long
		b.expectReport(api.GroupCopied, "", "")
	})
}

func TestAHeldReadingDoesNotUndoALaterOne(t *testing.T) {
	for _, later := range []protocol.Offset{5, 30} {
		withBench(t, func(b *bench) {
			b.change(func() { b.theirs[in], b.sourceEnds[out] = 20, 120 })
			b.expectAfter(roundInterval, 10)
			if b.change(func() { b.theirs[in] = later }); later > 10 {
				b.expectRefresh(position.Consumer, in, true)
			}
			b.expectAfter(roundInterval, later)
			b.change(func() { b.ourEnds[out], b.down = 120, errDown })
			b.expectAfter(roundInterval, later)
		})
	}
}

func TestAConsumerWaitsForRecordsTransactionsAndTopics(t *testing.T) {
	withBench(t, func(b *bench) {
		b.change(func() { b.theirs[in], b.sourceEnds[in], b.ourEnds[in] = 150, 200, protocol.NoOffset })
		b.expectRefresh(position.Consumer, in, false)
		b.expectAfter(0, 10) // a new leader does not know its progress yet
		b.change(func() { b.ourEnds[in] = 100 })
		b.expectRefresh(position.Consumer, in, false)
		b.expectRefresh(position.Consumer, out, true)
		b.expectRefresh(position.Tool, in, true)
		b.expectAfter(2*maxHold, 100)
		time.AfterFunc(time.Second, func() { b.change(func() { b.ourEnds[in] = 150 }) })
		b.expectRefresh(position.Consumer, in, true)
		b.expectAfter(0, 150)

		b.change(func() { b.pending = append(b.pending, in) })
		b.expectRefresh(position.Anyone, in, false)
		for _, tp := range []protocol.TopicPartition{{Topic: "new"}, {Topic: "out", Partition: 1}} {
			b.expectRefresh(position.Consumer, tp, true)
			b.change(func() { b.theirs[tp] = 1 })
			b.expectRefresh(position.Consumer, tp, false)
		}
	})
}

func TestTheStateOfAPartitionLimitsItsOffset(t *testing.T) {
	stop := record.Of(&record.MirrorPartition{TopicId: inID[:], StopReason: "truncated"})
	for name, c := range map[string]struct {
		prepare func(*bench)
		want    protocol.Offset
	}{
		"beyond the source's end": {func(*bench) {}, 100},
		"promoted":                {func(b *bench) { b.promote("in", 50, false) }, 50},
		"promoted and truncated":  {func(b *bench) { b.promote("in", 120, false) }, 10},
		"forced":                  {func(b *bench) { b.promote("in", 50, true) }, 10},
		"stopped":                 {func(b *bench) { b.apply(stop) }, 10},
		"recreated":               {func(b *bench) { b.change(func() { b.gone = map[string]bool{"in": true} }) }, 10},
	} {
		t.Run(name, func(t *testing.T) {
			withBench(t, func(b *bench) {
				c.prepare(b)
				b.change(func() { b.theirs[in] = 999 })
				b.expectRefresh(position.Consumer, in, true)
				b.expectAfter(roundInterval, c.want)
				b.expectReport(api.GroupCopied, "", "")
			})
		})
	}
}

func TestADeadSourceDelaysConsumersBrieflyAndIsNoProblemOncePromoted(t *testing.T) {
	withBench(t, func(b *bench) {
		b.change(func() { b.down = errDown })
		b.expectRefresh(position.Consumer, in, false)
		b.expectAfter(sourceGrace, 10)
		b.expectRefresh(position.Consumer, in, true)
		b.expectReport(api.GroupCopied, "", "")
		b.expectAfter(problemDelay, 10)
		b.expectReport(api.GroupCopied, errDown.Error(), "")
		b.promote("in", 100, false)
		b.promote("out", 100, false)
		if err := b.follower.Sync(b.t.Context()); err != nil {
			b.t.Error(err)
		}
		b.expectReport(api.GroupCopied, "", "")
	})
}

func TestAGroupThatCannotBeReadIsServedInTheEndAndReported(t *testing.T) {
	withBench(t, func(b *bench) {
		b.change(func() { b.groupErr = kerr.CoordinatorNotAvailable })
		for range 3 {
			b.expectRefresh(position.Anyone, in, false)
			time.Sleep(groupGrace / 3)
		}
		b.expectRefresh(position.Anyone, in, true)
		b.change(func() { b.groupErr = kerr.GroupAuthorizationFailed })
		b.expectAfter(2*roundInterval, 10)
		b.expectReport(api.GroupBehind, "Describe on the group", "could not be compared")
	})
}

func TestRefreshesOfAGroupShareTheirRequests(t *testing.T) {
	withBench(t, func(b *bench) {
		var consumers sync.WaitGroup
		for range 500 {
			consumers.Go(func() { b.expectRefresh(position.Consumer, in, true) })
		}
		if consumers.Wait(); b.stableReads > 2 {
			b.t.Errorf("the source was asked %d times", b.stableReads)
		}
	})
}

func TestCommitsOnBothSidesAreReported(t *testing.T) {
	withBench(t, func(b *bench) {
		b.change(func() { b.theirs[in], b.ours.Committed = 11, map[string]bool{"in": true} })
		b.expectAfter(roundInterval, 10)
		b.expectReport(api.GroupMoved, "", "")
		b.change(func() { b.theirs[in] = 12 })
		b.expectAfter(roundInterval, 10)
		b.expectReport(api.GroupMoved, "", "both clusters")
	})
}

func TestAHeldReadingFollowsAResetAtTheSource(t *testing.T) {
	withBench(t, func(b *bench) {
		b.change(func() { b.theirs[in], b.sourceEnds[out] = 20, 120 })
		b.expectAfter(roundInterval, 10)
		b.change(func() { b.theirs[in] = 15 })
		b.expectAfter(roundInterval, 10)
		b.change(func() { b.ourEnds[out], b.down = 120, errDown })
		b.expectAfter(roundInterval, 15)
	})
}

func TestAnOffsetIsNotHeldBelowTheLogStart(t *testing.T) {
	withBench(t, func(b *bench) {
		b.change(func() { b.theirs[in], b.sourceStart, b.sourceEnds[out] = 20, 11, 120 })
		b.expectAfter(roundInterval, 20)
	})
}

func TestTheReportedAgeIsThatOfTheStoredOffsets(t *testing.T) {
	withBench(t, func(b *bench) {
		want := time.Now().UnixMilli()
		b.change(func() { b.theirs[in], b.sourceEnds[out] = 20, 120 })
		b.expectAfter(maxHold/2, 10)
		b.promote("in", 100, true)
		b.expectAfter(roundInterval, 10)
		if got := b.follower.Report().Groups[0].CopiedMs; got != want {
			b.t.Errorf("the offsets are reported as %d ms newer than they are", got-want)
		}
	})
}

func TestAGroupWhoseMembersWaitIsBehind(t *testing.T) {
	withBench(t, func(b *bench) {
		b.change(func() {
			b.theirs[in], b.sourceEnds[in] = 150, 150
			b.ours.Members, b.ours.Subscribed = true, map[string]bool{"in": true}
		})
		b.expectRefresh(position.Consumer, in, false)
		b.expectAfter(roundInterval, 100)
		b.expectReport(api.GroupBehind, "", "")
		b.change(func() { b.ourEnds[in] = 150 })
		b.expectRefresh(position.Consumer, in, true)
		b.expectAfter(roundInterval, 150)
		b.expectReport(api.GroupMoved, "", "")
	})
}

func TestAGroupThatComesBackAfterThePromotionIsReported(t *testing.T) {
	withBench(t, func(b *bench) {
		b.promote("in", 100, false)
		b.expectAfter(roundInterval, 10)
		b.change(func() { clear(b.ours.Stored) })
		b.expectAfter(roundInterval, 10)
		b.expectReport(api.GroupCopied, "", "Delete it there first")
	})
}
