package log

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// withChangedTransactionIndex opens a log in which producers 0 to 3 have each aborted one record.
// change returns the new contents of its transaction index, or nil to remove it.
func withChangedTransactionIndex(t *testing.T, change func([]byte) []byte) (*vfs.Mem, *Log) {
	t.Helper()
	const name = "d/t-0/00000000000000000000.txnindex"
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	for id := range protocol.ProducerID(4) {
		b := batch.NewBuilder()
		b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, id, 0, 0
		b.Add(nowMs(), nil, []byte("x"))
		var info AppendInfo
		err := l.Append(b.Build(nil), AppendOptions{Unverified: true}, &info)
		if err := errors.Join(err, l.EndTransaction(TransactionEnd{ProducerID: id}, 0, &info)); err != nil {
			t.Fatal(err)
		}
	}
	err := s.Close()
	if changed := change(bytesOf(t, mem, name)); changed == nil {
		err = errors.Join(err, mem.Remove(name))
	} else {
		err = errors.Join(err, vfs.WriteFile(mem, name, changed))
	}
	if err := errors.Join(err, mem.SyncDir("d/t-0")); err != nil {
		t.Fatal(err)
	}
	return mem, openLog(t, openStore(t, mem), DefaultConfig(), NopObserver{})
}

// wantAbortedProducers asks l, and the log that a power cut leaves.
func wantAbortedProducers(t *testing.T, mem *vfs.Mem, l *Log, want ...protocol.ProducerID) {
	t.Helper()
	restarted := openLog(t, openStore(t, mem.CrashClone(nil, 0)), DefaultConfig(), NopObserver{})
	for when, l := range map[string]*Log{"before": l, "after": restarted} {
		noError(t, l.TrustTransactionIndexes(l.LogEndOffset()))
		var r Range
		aborted, err := l.ReadCommitted(0, l.LogEndOffset(), mib, true, &r)
		if err != nil {
			t.Fatal(err)
		}
		r.Source.Release()
		var got []protocol.ProducerID
		for _, a := range aborted {
			got = append(got, a.ProducerID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s a power cut, the aborted producers are %v, want %v", when, got, want)
		}
	}
}

func zeroFirstEntry(b []byte) []byte {
	clear(b[:segment.AbortedEntrySize])
	return b
}

func TestTheScrubberRepairsATransactionIndex(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{
		"missing":         func([]byte) []byte { return nil },
		"empty":           func(b []byte) []byte { return b[:0] },
		"lacks its start": func(b []byte) []byte { return b[segment.AbortedEntrySize:] },
		"invalid entry":   zeroFirstEntry,
		"wrong producer":  func(b []byte) []byte { b[9] ^= 8; return b },
	} {
		t.Run(name, func(t *testing.T) {
			mem, l := withChangedTransactionIndex(t, change)
			if err := (logScrub{l, unpaced}).run(t.Context()); err != nil {
				t.Fatal(err)
			}
			wantAbortedProducers(t, mem, l, 0, 1, 2, 3)
		})
	}
}

func TestATruncationRebuildsACorruptTransactionIndex(t *testing.T) {
	mem, l := withChangedTransactionIndex(t, zeroFirstEntry)
	if err := l.Truncate(6); err != nil {
		t.Fatal(err)
	}
	wantAbortedProducers(t, mem, l, 0, 1, 2)
}

func TestATruncationDoesNotHideAWrongTransactionIndexFromTheScrubber(t *testing.T) {
	mem, l := withChangedTransactionIndex(t, func(b []byte) []byte { return b[segment.AbortedEntrySize:] })
	if err := errors.Join(l.Truncate(6), logScrub{l, unpaced}.run(t.Context())); err != nil {
		t.Fatal(err)
	}
	wantAbortedProducers(t, mem, l, 0, 1, 2)
}

func TestTheScrubberSavesAReadersRepairOfATransactionIndex(t *testing.T) {
	mem, l := withChangedTransactionIndex(t, func(b []byte) []byte { return b[:0] })
	if aborted, err := l.AbortedBetween(0, 8); err != nil || len(aborted) != 4 {
		t.Fatalf("aborted are %v, %v", aborted, err)
	}
	if err := (logScrub{l, unpaced}).run(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantAbortedProducers(t, mem, l, 0, 1, 2, 3)
}

func TestATransactionIndexThatCannotBeRebuiltFailsOnlyItsLog(t *testing.T) {
	mem, l := withChangedTransactionIndex(t, zeroFirstEntry)
	if l.LogEndOffset() != 8 {
		t.Fatal(l.Err())
	}
	f, err := mem.Open(segmentZero)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xff}, batch.HeaderSize+1); err != nil {
		t.Fatal(err)
	}
	if err := l.Truncate(6); err == nil || !errors.Is(l.Err(), ErrCorrupt) || l.dir().err() != nil {
		t.Errorf("the truncation's error is %v, the log's %v and the directory's %v", err, l.Err(), l.dir().err())
	}
}

func TestTheFirstScrubAfterAStartRepairsATransactionIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, _ := withChangedTransactionIndex(t, func(b []byte) []byte { return b[:0] })
		mem = mem.CrashClone(nil, 0)
		s, err := OpenStore(StoreOptions{FS: mem, Dirs: []string{"d"}, Logger: quiet, Scrub: Scrub{BytesPerSecond: mib}})
		noError(t, err)
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		ctx, cancel := context.WithTimeout(t.Context(), 2*scrubDelay)
		defer cancel()
		s.scrubber.run(ctx)
		wantAbortedProducers(t, mem, l, 0, 1, 2, 3)
		noError(t, s.Close())
	})
}

func TestTheScrubberReportsATransactionIndexUntilItCanBeRebuilt(t *testing.T) {
	mem, _ := withChangedTransactionIndex(t, func(b []byte) []byte { return b })
	mem = mem.CrashClone(nil, 0)
	disk := vfs.NewFaulty(mem)
	l := openLog(t, openStore(t, disk), DefaultConfig(), NopObserver{})
	noError(t, l.ensureLoaded())

	badIndex := vfs.Rule{Ops: vfs.OpRead, Glob: "*.txnindex", Err: syscall.EIO}
	thenBadDisk := badIndex
	thenBadDisk.Before = func() { disk.Set(vfs.Rule{Ops: vfs.OpRead, Err: syscall.EIO}) }
	disk.Set(thenBadDisk)
	err := logScrub{l, unpaced}.run(t.Context())
	if !errors.Is(err, syscall.EIO) || !errors.Is(l.Corruption(), syscall.EIO) {
		t.Errorf("the scrub's error is %v, and the log reports %v", err, l.Corruption())
	}
	disk.Set(badIndex)
	noError(t, logScrub{l, unpaced}.run(t.Context()))
	noError(t, l.Corruption())
	wantAbortedProducers(t, mem, l, 0, 1, 2, 3)
}

func TestASegmentThatCannotBeReadDoesNotKeepTheScrubberFromTheOthers(t *testing.T) {
	mem, c, _ := interleavedTransactions(t, 1)
	indexes := transactionIndexes(t, mem)
	last := indexes[len(indexes)-1]
	want := bytesOf(t, mem, last)
	noError(t, mem.Remove(last))
	disk := vfs.NewFaulty(mem)
	l := openLog(t, openStore(t, disk), c, NopObserver{})
	noError(t, l.ensureLoaded())

	disk.Set(vfs.Rule{Ops: vfs.OpRead, Glob: segment.Name(0, segment.LogSuffix), Err: syscall.EIO})
	err := logScrub{l, unpaced}.run(t.Context())
	if !errors.Is(err, syscall.EIO) || l.Corruption() == nil || l.corruption.scrubbedMs.Load() != 0 {
		t.Errorf("the scrub's error is %v, the log reports %v, and it must stay due", err, l.Corruption())
	}
	if !slices.Equal(bytesOf(t, mem, last), want) {
		t.Error("the last index was not repaired")
	}
}
