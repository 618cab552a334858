package log

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/checkpoint"
	"ottla/log/vfs"
)

// restartAfter lets the node run and note that for a while, and then stay down.
func (l *agingLog) restartAfter(up, down time.Duration) *agingLog {
	ctx, stop := context.WithTimeout(l.t.Context(), up)
	defer stop()
	if err := l.store.NoteUptime()(ctx); err != nil {
		l.t.Fatal(err)
	}
	if err := l.store.Close(); err != nil {
		l.t.Fatal(err)
	}
	time.Sleep(down)
	return openAging(l.t, l.disk)
}

func TestDowntimeExpiresNoRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openAging(t, vfs.NewMem())
		l.write(nowMs(), 0)
		l = l.restartAfter(4*time.Hour+time.Second, 1000*time.Hour) // half an hour of each downtime counts
		l.expectStartAfter(0, 0)
		if age, want := l.Age(l.Arrival(0, 1)), int64(9*hourMs/2); age.OldestMs != want || age.NewestMs != want {
			t.Errorf("a new replica gets the age %+v", age)
		}
		l = l.restartAfter(time.Second, time.Minute)
		l.expectStartAfter(0, 0)
		l = l.restartAfter(time.Hour+time.Second, 20*time.Hour)
		l.expectStartAfter(3*time.Hour+50*time.Minute, 0)
		l.expectStartAfter(10*time.Minute, 1)
		if err := l.store.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestDowntimeAfterAPowerCutExpiresNoRecord(t *testing.T) {
	// The load estimates when the later records arrived: up to its own time, or up to their timestamps.
	for name, aheadMs := range map[string][]int64{"a roll before the cut": {0, 0}, "a fast producer": {5 * hourMs}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := openAging(t, vfs.NewMem())
				l.write(nowMs(), 0)
				l.lockIO()
				arrivalFile{l.Log}.save()
				l.unlockIO()
				l.disk.SyncEverything()
				up, stop := context.WithTimeout(t.Context(), time.Duration(len(aheadMs))*3*time.Hour)
				defer stop()
				repeat, stopped := l.store.NoteUptime(), make(chan error)
				go func() { stopped <- repeat(up) }()
				for _, ms := range aheadMs {
					time.Sleep(3 * time.Hour)
					l.write(nowMs()+ms, 0) // in a new segment
				}
				disk := l.disk.CrashClone(nil, 0)
				if err := errors.Join(<-stopped, l.store.Close()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(1000 * time.Hour)
				l = openAging(t, disk)
				mustFlush(t, l.Log)
				l.expectStartAfter(3*time.Hour, 0)
				l.expectStartAfter(4*time.Hour, 1)
				if err := l.store.Close(); err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

func TestDowntimeCountsWhileAnotherLeaderTookRecords(t *testing.T) {
	const now = 100 * hourMs
	down := Downtime{{FromMs: 50 * hourMs, ToMs: now}}
	for arrived, want := range map[int64]int64{40: -10, 50: -10, 51: 39, 80: 10, 100: -10} {
		records := &arrivals{spans: []arrivalSpan{{1, arrivalAt(arrived*hourMs, -1)}}}
		if got := down.without(records).ExpiredBeforeMs(now, 60*hourMs); got != want*hourMs {
			t.Errorf("with a record of hour %d, records expire before hour %d, want %d", arrived, got/hourMs, want)
		}
	}
}

func TestAClockThatIsSetBackEndsItsGap(t *testing.T) {
	ahead := runningAt(checkpoint.Clock{RunningMs: 10 * hourMs}, 1000*hourMs)
	if got := Downtime(ahead.Gaps).ExpiredBeforeMs(11*hourMs, hourMs); len(ahead.Gaps) != 1 || got != 10*hourMs {
		t.Errorf("with the gaps %v, records expire before %d", ahead.Gaps, got)
	}
	if back := runningAt(ahead, 11*hourMs); len(back.Gaps) != 0 {
		t.Errorf("the gaps %v are left", back.Gaps)
	}
}
