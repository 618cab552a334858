package log

import (
	"math"
	"math/rand/v2"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

const hourMs = 60 * 60 * 1000

// agingLog is a log with a retention of ten hours, in a bubble.
type agingLog struct {
	*Log
	t     *testing.T
	disk  *vfs.Mem
	store *Store
}

func openAging(t *testing.T, disk *vfs.Mem) *agingLog {
	c := DefaultConfig()
	c.RetentionMs, c.SegmentMs = 10*hourMs, 2*hourMs
	s := twoDirectories(t, disk)
	return &agingLog{openLog(t, s, c, NopObserver{}), t, disk, s}
}

func (l *agingLog) write(timestamp int64, epoch protocol.LeaderEpoch) {
	mustAppend(l.t, l.Log, records(timestamp, "v"), epoch)
	mustFlush(l.t, l.Log)
}

func (l *agingLog) expectStartAfter(d time.Duration, want protocol.Offset) {
	l.t.Helper()
	time.Sleep(d)
	l.store.retain()
	if got := l.LogStartOffset(); got != want || l.Err() != nil {
		l.t.Fatalf("the log starts at offset %d, want %d; error: %v", got, want, l.Err())
	}
}

// copied stops the log, and opens it again with the file times that `cp -r` leaves.
func (l *agingLog) copied(change func(dir string) error) *agingLog {
	if err := l.store.Close(); err != nil {
		l.t.Fatal(err)
	}
	for _, s := range *l.segments.Load() {
		b, err := vfs.ReadFile(l.disk, s.Name(), 1<<20)
		if err == nil {
			err = vfs.WriteFile(l.disk, s.Name(), b)
		}
		if err != nil {
			l.t.Fatal(err)
		}
	}
	if err := change(l.path()); err != nil {
		l.t.Fatal(err)
	}
	return openAging(l.t, l.disk)
}

func (l *agingLog) crashed() *agingLog {
	next := openAging(l.t, l.disk.CrashClone(nil, 1))
	mustFlush(l.t, next.Log)
	return next
}

// backdate makes the records of l old enough for any retention.
func backdate(l *Log) {
	for i := range l.arrivals.spans {
		l.arrivals.spans[i].Arrival = arrivalAt(old, old)
	}
}

func TestAgeCountsFromArrival(t *testing.T) {
	events := map[string]func(*agingLog) *agingLog{
		"nothing": func(l *agingLog) *agingLog { return l },
		"cp -r":   func(l *agingLog) *agingLog { return l.copied(func(string) error { return nil }) },
		"a move": func(l *agingLog) *agingLog {
			other := l.store.dirs[0]
			if other == l.dir() {
				other = l.store.dirs[1]
			}
			mustMove(l.t, l.store, l.Log, other.meta.DirectoryID)
			return l.crashed()
		},
		"a truncation": func(l *agingLog) *agingLog {
			l.write(0, 0)
			if err := l.Truncate(3); err != nil {
				l.t.Fatal(err)
			}
			return l
		},
	}
	for name, event := range events {
		for _, timestamp := range []int64{-1, 0, 900_000_000_000, 4_000_000_000_000, math.MaxInt64} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					l := openAging(t, vfs.NewMem())
					l.write(0, 0)
					l.write(timestamp, 0)
					time.Sleep(3 * time.Hour)
					l.write(timestamp, 0)
					time.Sleep(time.Hour)
					l = event(l)
					if l.Size(); len(l.Bases()) != 2 {
						t.Fatalf("segments begin at %v", l.Bases())
					}
					l.expectStartAfter(6*time.Hour, 0)
					l.expectStartAfter(time.Second, 2)
					l.expectStartAfter(3*time.Hour-time.Second, 2)
					l.expectStartAfter(time.Second, 3)
				})
			})
		}
	}
}

func TestACrashBeforeArrivalsAreSavedTrustsNoTimestamp(t *testing.T) {
	for _, timestamp := range []int64{0, math.MaxInt64} {
		synctest.Test(t, func(t *testing.T) {
			l := openAging(t, vfs.NewMem())
			l.write(timestamp, 0)
			l = l.crashed()
			l.expectStartAfter(0, 0)
			l.expectStartAfter(10*time.Hour, 0)
			l.expectStartAfter(time.Second, 1)
		})
	}
}

func TestACrashMakesNoRecordOfASlowClockArriveEarlier(t *testing.T) {
	events := map[string]func(*agingLog){
		"nothing": func(*agingLog) {},
		"a save":  func(l *agingLog) { l.store.retain() },
		"a move": func(l *agingLog) {
			other := l.store.dirs[0]
			if other == l.dir() {
				other = l.store.dirs[1]
			}
			mustMove(l.t, l.store, l.Log, other.meta.DirectoryID)
		},
	}
	for name, event := range events {
		for _, lateMs := range [][]int64{{hourMs, hourMs + 30_000}, {0, 4000}, {1500, 1600, 40_000, 1500}, {0, 0, 2000}} {
			for at := range lateMs {
				synctest.Test(t, func(t *testing.T) {
					l := openAging(t, vfs.NewMem())
					var arrivedMs []int64
					for i, late := range lateMs {
						time.Sleep(50 * time.Second)
						arrivedMs = append(arrivedMs, nowMs())
						l.write(nowMs()-late, 0)
						if i == at {
							event(l)
						}
					}
					l = l.crashed()
					for i, ms := range arrivedMs {
						if got := l.Arrival(protocol.Offset(i), protocol.Offset(i+1)).of(ms - lateMs[i]); got < ms {
							t.Errorf("%v, with %s after batch %d: batch %d is %d ms early", lateMs, name, at, i, ms-got)
						}
					}
				})
			}
		}
	}
}

func TestAPowerCutBeforeTheFlushMakesNoJobOfASlowClockArriveEarlier(t *testing.T) {
	for header, isKilledFirst := range map[string]bool{queueheader.Delay: true, queueheader.TTL: false} {
		synctest.Test(t, func(t *testing.T) {
			l := openAging(t, vfs.NewMem())
			l.write(nowMs(), 0)
			time.Sleep(time.Minute)
			if isKilledFirst { // which leaves a note that is not durable
				disk := l.disk.CrashClone(nil, 1)
				if err := (lateNote{boundMs: hourMs}).create(disk, l.path()); err != nil {
					t.Fatal(err)
				}
				l = openAging(t, disk)
			}
			arrivedMs, sentMs, job := nowMs(), nowMs()-30_000, batch.NewBuilder()
			job.Add(sentMs, nil, []byte("v"), batch.RecordHeader{Key: header, Value: []byte("60000")})
			mustAppend(t, l.Log, records(sentMs, "needs the note"), 0)
			l.lockIO() // no flush
			mustAppend(t, l.Log, job.Build(nil), 0)
			l.writeOut()
			kept := 0
			for seed := range uint64(100) {
				next := openAging(t, l.disk.CrashClone(rand.New(rand.NewPCG(seed, 0)), 0.7))
				if mustFlush(t, next.Log); next.end.Load() < 3 {
					continue
				}
				kept++
				if got := next.Arrival(2, 3).of(sentMs); got < arrivedMs {
					t.Errorf("%s, seed %d: the job is %d ms early", header, seed, arrivedMs-got)
				}
			}
			l.unlockIO()
			if kept == 0 {
				t.Error("no power cut has kept the job")
			}
		})
	}
}

func TestAFollowerWithoutAnAgeNotesTheLatenessOfEachBatch(t *testing.T) {
	const now = 10 * hourMs
	var run replicaRun
	var batches []byte
	for i, timestamp := range []int64{now, now - hourMs, protocol.NoTimestamp, now} {
		b := records(timestamp, "v")
		batch.Place(b, protocol.Offset(i), 0)
		batches = append(batches, b...)
	}
	c := DefaultConfig()
	if err := run.check(batches, &c); err != nil {
		t.Fatal(err)
	}
	if got := run.arrival(Arrival{}, &c, now).LateMs; got != hourMs {
		t.Errorf("the lateness is %d ms, want an hour", got)
	}
}

func TestCorruptArrivalsTrustNoSlowClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openAging(t, vfs.NewMem())
		arrivedMs := nowMs()
		l.write(arrivedMs-hourMs, 0)
		l = l.copied(func(dir string) error {
			return vfs.WriteFile(l.disk, path.Join(dir, checkpoint.ArrivalsName), []byte("corrupt"))
		})
		mustFlush(t, l.Log)
		if got := l.Arrival(0, 1).of(arrivedMs - hourMs); got != arrivedMs {
			t.Errorf("the arrival is %d ms early", arrivedMs-got)
		}
	})
}

func TestASavedLatenessDelaysNoLaterRecordAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openAging(t, vfs.NewMem())
		l.write(nowMs()-hourMs, 0)
		l.store.retain()
		time.Sleep(3 * time.Hour) // the roll syncs the directory
		arrivedMs := nowMs()
		l.write(arrivedMs, 0)
		time.Sleep(time.Minute)
		if got := l.crashed().Arrival(1, 2).of(arrivedMs); got != arrivedMs {
			t.Errorf("the arrival is %d ms late", got-arrivedMs)
		}
	})
}

func TestRecordsOfAnEarlierReleaseStayAsLongAsTheirTimestampsSay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openAging(t, vfs.NewMem())
		l.write(nowMs()+5*hourMs, 0)
		l = l.copied(func(dir string) error { return l.disk.Remove(path.Join(dir, checkpoint.ArrivalsName)) })
		time.Sleep(time.Hour)
		l.write(math.MaxInt64, 1)
		l = l.crashed()
		l.expectStartAfter(0, 0)
		l.expectStartAfter(14*time.Hour, 0)
		l.expectStartAfter(time.Second, 2)
	})
}

func TestOutdatedOrCorruptArrivalsDeleteNothingEarly(t *testing.T) {
	for _, flip := range []byte{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			l := openAging(t, vfs.NewMem())
			l.write(0, 0)
			l.expectStartAfter(9*time.Hour, 0)
			name := path.Join(l.path(), checkpoint.ArrivalsName)
			saved, err := vfs.ReadFile(l.disk, name, 1<<20)
			if err == nil {
				err = l.Truncate(0)
			}
			if err != nil {
				t.Fatal(err)
			}
			l.write(0, 1)
			saved[19] ^= flip // to the new leader epoch
			l = l.copied(func(string) error { return vfs.WriteFile(l.disk, name, saved) })
			l.expectStartAfter(10*time.Hour, 0)
			l.expectStartAfter(time.Second, 1)
		})
	}
}

func TestALateReplicaTakesTheLeadersArrivals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openAging(t, vfs.NewMem())
		for offset, hours := range []int64{9, 9, 3} {
			b := records(0, "v")
			batch.Place(b, protocol.Offset(offset), 0)
			age := protocol.Age{Known: true, OldestMs: (hours + 3) * hourMs, NewestMs: hours * hourMs}
			o := AppendOptions{Origin: Replica, Arrival: ArrivalFromAge(age)}
			if err := l.Append(b, o, new(AppendInfo)); err != nil {
				t.Fatal(err)
			}
		}
		mustFlush(t, l.Log)
		if len(l.Bases()) != 2 {
			t.Fatalf("segments begin at %v", l.Bases())
		}
		l.expectStartAfter(time.Hour, 0)
		l.expectStartAfter(time.Second, 2)
	})
}

func TestArrivalsStayFewAndErrTowardsKeeping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := openLog(t, openStore(t, vfs.NewMem()), DefaultConfig(), NopObserver{}), nowMs()
		const n, stepMs = 10_000, 60_000
		for range n {
			mustAppend(t, l, records(0, "v"), 0)
			time.Sleep(stepMs * time.Millisecond)
		}
		if size := cap(l.arrivals.spans); size > 256 {
			t.Errorf("%d spans", size)
		}
		for offset := range protocol.Offset(n) {
			a, ms := l.Arrival(offset, offset+1), began+int64(offset)*stepMs
			if ms < a.FirstMs || ms > a.LastMs || a.widthMs() > (nowMs()-ms)/arrivalPrecision {
				t.Fatalf("offset %d arrived at %d, not %+v", offset, ms, a)
			}
		}
	})
}
