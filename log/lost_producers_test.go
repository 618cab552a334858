package log

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/producer"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestACorruptProducerSnapshotIsReportedIfItCannotBeRebuilt(t *testing.T) {
	for offset, want := range map[protocol.Offset]bool{10: true, 11: false} {
		mem := vfs.NewMem()
		s := openStore(t, mem)
		l, c := partlyTiered(t, s)
		noError(t, errors.Join(s.Close(), vfs.WriteFile(mem, snapshotFiles{l}.name(offset), []byte("junk"))))
		m := &mender{}
		l = openLog(t, openStore(t, mem), c, m)
		noError(t, l.Truncate(offset))
		wantOffsets(t, l, 0, 10, offset)
		noError(t, logScrub{l, unpaced}.run(t.Context())) // intact records do not bring the state back
		if errors.Is(l.Corruption(), ErrProducerStateLost) != want || m.told.Load() > 0 != want {
			t.Errorf("snapshot %d: the owner was told %d times, damage: %v", offset, m.told.Load(), l.Corruption())
		}
	}
}

func TestARemovedProducerSnapshotIsReportedIfItStoodForTieredRecords(t *testing.T) {
	restartWith := func(producers []byte) func(*Log) error {
		return func(l *Log) error { return l.RestartAt(Restart{Offset: 20, Producers: producers}) }
	}
	for name, change := range map[string]func(*Log) error{
		"after local retention":          func(*Log) error { return nil },
		"after a restart with producers": restartWith(new(producer.State).AppendSnapshot(nil)),
		"after a restart without any":    restartWith(nil),
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openStore(t, mem)
			l, c := partlyTiered(t, s)
			noError(t, errors.Join(change(l), s.Close()))
			wantLostProducers(t, mem, c, false)
			noError(t, snapshotFiles{l}.removeAll())
			wantLostProducers(t, mem, c, true)
			wantLostProducers(t, mem, c, true)
		})
	}
}

// wantLostProducers loads the log, appends a record and closes it.
func wantLostProducers(t *testing.T, mem *vfs.Mem, c Config, want bool) {
	t.Helper()
	s := openStore(t, mem)
	c.SegmentBytes = mib
	l := openLog(t, s, c, NopObserver{})
	mustAppend(t, l, records(nowMs(), "v"), 20)
	if errors.Is(l.Corruption(), ErrProducerStateLost) != want {
		t.Errorf("damage: %v, want lost producer state: %t", l.Corruption(), want)
	}
	noError(t, s.Close())
}

func TestARemovedProducerSnapshotIsNotReportedAfterItsProducersHaveExpired(t *testing.T) {
	for idle, want := range map[time.Duration]bool{23 * time.Hour: true, 25 * time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openStore(t, mem)
			l, c := partlyTiered(t, s)
			noError(t, errors.Join(l.RestartAt(Restart{Offset: 20}), s.Close(), snapshotFiles{l}.removeAll()))
			time.Sleep(idle)
			wantLostProducers(t, mem, c, want)
			time.Sleep(20 * time.Hour)
			wantLostProducers(t, mem, c, want)
			time.Sleep(5 * time.Hour) // the appends to the first segment do not prolong the report
			wantLostProducers(t, mem, c, false)
		})
	}
}

func TestARemovedProducerSnapshotIsReportedOnceACorruptTransactionIndexNeedsIt(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	c := tiered(DefaultConfig(), -1)
	l := openLog(t, s, c, NopObserver{})
	noError(t, l.RestartAt(Restart{Offset: 20}))
	appendInTransaction(t, l, 7, 0)
	noError(t, l.EndTransaction(TransactionEnd{ProducerID: 7}, 0, &AppendInfo{}))
	noError(t, errors.Join(s.Close(), mem.Remove(snapshotFiles{l}.name(20))))
	noError(t, vfs.WriteFile(mem, transactionIndexes(t, mem)[0], bytes.Repeat([]byte("junk"), 20)))
	wantLostProducers(t, mem, c, true)
}

func TestLocalRetentionRebuildsTheSnapshotOfTheRecordsThatItDeletes(t *testing.T) {
	for name, lose := range map[string]func(*vfs.Mem, *Log) error{
		"all are missing": func(_ *vfs.Mem, l *Log) error { return snapshotFiles{l}.removeAll() },
		"one is missing":  func(mem *vfs.Mem, l *Log) error { return mem.Remove(snapshotFiles{l}.name(2)) },
		"one is torn":     func(mem *vfs.Mem, l *Log) error { return vfs.WriteFile(mem, snapshotFiles{l}.name(2), nil) },
	} {
		t.Run(name, func(t *testing.T) {
			mem, c := vfs.NewMem(), DefaultConfig()
			c.SegmentBytes = 200
			s := openStore(t, mem)
			l := openLog(t, s, c, NopObserver{})
			for sequence := range protocol.Sequence(4) {
				mustAppend(t, l, idempotent(sequence), 0)
			}
			noError(t, errors.Join(s.Close(), lose(mem, l)))

			c = tiered(c, -1)
			c.Tiering.LocalRetentionBytes = 0
			s = openStore(t, mem)
			noError(t, openLog(t, s, c, NopObserver{}).SetTierState(TierState{End: 2}))
			s.retain()

			l = openLog(t, openStore(t, mem.CrashClone(nil, 1)), c, NopObserver{})
			noError(t, errors.Join(l.Truncate(2), l.Corruption()))
			mustAppend(t, l, idempotent(1), 0) // a retry
			wantOffsets(t, l, 0, 2, 2)
			if first := l.Bases()[0]; first != 2 {
				t.Errorf("the first segment begins at offset %d, want 2", first)
			}
		})
	}
}

func TestARemovedProducerSnapshotIsReportedOnceATruncationNeedsIt(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l, c := partlyTiered(t, s)
	noError(t, errors.Join(s.Close(), mem.Remove(snapshotFiles{l}.name(10))))
	l = openLog(t, openStore(t, mem), c, NopObserver{})
	noError(t, errors.Join(l.ensureLoaded(), l.Corruption(), l.Truncate(10)))
	if !errors.Is(l.Corruption(), ErrProducerStateLost) {
		t.Errorf("damage: %v", l.Corruption())
	}
}

func TestLostProducerStateIsReportedUntilItWouldHaveExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := openStore(t, mem)
		l, c := partlyTiered(t, s)
		noError(t, errors.Join(s.Close(), vfs.WriteFile(mem, snapshotFiles{l}.name(10), []byte("junk"))))
		l = openLog(t, openStore(t, mem), c, NopObserver{})
		noError(t, l.Truncate(10))
		restart := func(mem *vfs.Mem, wantReport bool) (*vfs.Mem, *Log) {
			t.Helper()
			mem, owner := mem.CrashClone(nil, 0), &mender{}
			l := openLog(t, openStore(t, mem), c, owner)
			noError(t, l.ensureLoaded())
			if errors.Is(l.Corruption(), ErrProducerStateLost) != wantReport || (owner.told.Load() > 0) != wantReport {
				t.Errorf("the owner was told %d times, damage: %v", owner.told.Load(), l.Corruption())
			}
			return mem, l
		}

		time.Sleep(23 * time.Hour)
		clone, replaced := restart(mem, true)
		noError(t, replaced.RestartAt(Restart{Offset: 20}))
		noError(t, replaced.Corruption())
		restart(clone, false)

		time.Sleep(2 * time.Hour)
		noError(t, l.Corruption())
		restart(mem, false)
	})
}
