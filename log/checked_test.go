package log

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// placedBatch is a batch of an intact log.
type placedBatch struct {
	file     string
	position int64
	header   batch.Header
}

// flipLog is an intact log on a disk of which each test case corrupts a copy.
type flipLog struct {
	t       *testing.T
	mem     *vfs.Mem
	config  Config
	batches []placedBatch
}

// newFlipLog closes the store after fill has appended to its log.
func newFlipLog(t *testing.T, c Config, fill func(l *Log)) *flipLog {
	t.Helper()
	f := &flipLog{t: t, mem: vfs.NewMem(), config: c}
	store := openStore(t, f.mem)
	l := openLog(t, store, c, NopObserver{})
	fill(l)
	for _, s := range *l.segments.Load() {
		_, err := walkSegment(s, 0, 0, func(c *segment.Cursor) (bool, error) {
			f.batches = append(f.batches, placedBatch{s.Name(), c.Position, c.Header})
			return true, nil
		})
		f.must(err)
	}
	f.must(store.Close())
	return f
}

func (f *flipLog) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// flipped opens a copy of the log with one bit flipped, before it is loaded or after.
func (f *flipLog) flipped(file string, at int64, bit int, loaded bool) *Log {
	f.t.Helper()
	mem := f.mem.CrashClone(nil, 1)
	l := openLog(f.t, openStore(f.t, mem), f.config, NopObserver{})
	if loaded {
		f.must(l.ensureLoaded())
	}
	b := bytesOf(f.t, mem, file)
	h, err := mem.Open(file)
	f.must(err)
	_, err = h.WriteAt([]byte{b[at] ^ 1<<bit}, at)
	f.must(errors.Join(err, h.Close()))
	return l
}

// eachFlip flips, in every batch, a seeded bit of each header byte and of the last byte, and every
// bit of the base offset's low byte, which moves a batch onto its neighbors.
func (f *flipLog) eachFlip(check func(name string, b placedBatch, l *Log)) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for _, b := range f.batches {
		for at := range int64(batch.HeaderSize + 1) {
			bits := []int{rnd.IntN(8)}
			if at == baseOffsetLowByte {
				bits = []int{0, 1, 2, 3, 4, 5, 6, 7}
			} else if at == batch.HeaderSize {
				at = int64(b.header.Size() - 1)
			}
			for _, bit := range bits {
				loaded := rnd.IntN(4) > 0
				name := fmt.Sprintf("batch %d, byte %d, bit %d, loaded %v", b.header.BaseOffset, at, bit, loaded)
				check(name, b, f.flipped(b.file, b.position+at, bit, loaded))
			}
		}
	}
}

// readChecked lists the batches from an offset on as a queue does: an empty read is the end.
func readChecked(l *Log, from, end protocol.Offset, maxBytes int) (got []batch.Header, err error) {
	for from < end {
		var found ReadResult
		o := ReadOptions{From: from, MaxBytes: maxBytes, AtLeastOne: true, Checked: true}
		if err := l.Fetch(o, end, &found); err != nil {
			return got, err
		}
		b, err := found.AppendBatches(nil)
		if err != nil || len(b) == 0 {
			return got, err
		}
		for len(b) > 0 {
			var h batch.Header
			if err := batch.ParseHeader(b, &h); err != nil {
				return got, err
			}
			got, from, b = append(got, h), h.NextOffset(), b[h.Size():]
		}
	}
	return got, nil
}

const flipEpoch = 1_700_000_000_000 // the timestamp of offset 0; each offset is a millisecond later

// fillForFlips appends batches of one to three records at the given base offsets, as a follower does.
func fillForFlips(t *testing.T, bases ...protocol.Offset) func(*Log) {
	return func(l *Log) {
		for i, base := range bases {
			b := records(flipEpoch+int64(base), []string{"a", "b", "c"}[:i%3+1]...)
			batch.Place(b, base, 0)
			var info AppendInfo
			if err := l.Append(b, AppendOptions{Origin: Replica}, &info); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// flipLayouts have several segments with several index entries each. No single bit moves a batch into
// one of the gaps, which nothing could notice.
func flipLayouts(t *testing.T) map[string]*flipLog {
	plain := DefaultConfig()
	plain.SegmentBytes, plain.IndexIntervalBytes = 400, 100
	compact := plain
	compact.Compact = true
	return map[string]*flipLog{
		"contiguous":           newFlipLog(t, plain, fillForFlips(t, 0, 1, 3, 6, 7, 9, 12, 13, 15, 18, 19, 21)),
		"gap in a segment":     newFlipLog(t, compact, fillForFlips(t, 0, 1, 4, 7, 8, 10, 13)),
		"gap between segments": newFlipLog(t, compact, fillForFlips(t, 0, 1, 3, 6, 7, 10, 13)),
	}
}

// readAsConsumer lists the batches that a consumer is sent from an offset on. It checks their CRCs, as librdkafka does not.
func readAsConsumer(l *Log, from, end protocol.Offset, maxBytes int) (got []batch.Header, err error) {
	for from < end {
		var found ReadResult
		o := ReadOptions{From: from, MaxBytes: maxBytes, AtLeastOne: true, OmitEmpty: true}
		if err := l.Fetch(o, end, &found); err != nil || found.Range.Source == nil {
			return got, err
		}
		b := make([]byte, found.Range.Size)
		_, err := found.Range.Source.ReadAt(b, found.Range.Position)
		found.Range.Source.Release()
		for at := found.Range.Position; err == nil && len(b) > 0; {
			var h batch.Header
			if batch.ParseHeader(b, &h) != nil || h.Size() > len(b) || !batch.CheckCRC(b[:h.Size()]) {
				return got, errors.New("a corrupt batch was sent")
			}
			if !found.omits(at) {
				got = append(got, h)
			}
			from, at, b = h.NextOffset(), at+int64(h.Size()), b[h.Size():]
		}
		if err != nil {
			return got, err
		}
	}
	return got, nil
}

func TestCheckedReadNeverPassesOverACorruptBatch(t *testing.T) { readFlippedLogs(t, readChecked) }

func TestConsumerNeitherGetsNorPassesOverACorruptBatch(t *testing.T) {
	readFlippedLogs(t, readAsConsumer)
}

func TestConsumerReadsAnIntactLogFromAnyOffsetThatWasLookedUp(t *testing.T) {
	for layout, f := range flipLayouts(t) {
		end := f.batches[len(f.batches)-1].header.NextOffset()
		config := f.config
		config.Compact = false
		l := openLog(t, openStore(t, f.mem.CrashClone(nil, 1)), config, NopObserver{})
		for from := range end {
			_, err := l.BytesBetween(from, end) // as after a trim, which may end inside a batch
			f.must(err)
			got, err := readAsConsumer(l, from, end, mib)
			if err != nil || len(got) == 0 || got[len(got)-1].NextOffset() != end || l.Corruption() != nil {
				t.Fatalf("%s: a read from %d returns %v, %v", layout, from, got, err)
			}
		}
	}
}

func TestConsumersReadReportsABadSectorThatFailsOnce(t *testing.T) {
	for layout, f := range flipLayouts(t) {
		end := f.batches[len(f.batches)-1].header.NextOffset()
		config := f.config
		config.Compact = false
		for nth, struck := 1, true; struck; nth++ {
			disk := vfs.NewFaulty(f.mem.CrashClone(nil, 1))
			l := openLog(t, openStore(t, disk), config, NopObserver{})
			_, err := readAsConsumer(l, 0, end, 1)
			f.must(err)
			struck = false
			disk.Set(vfs.Rule{Ops: vfs.OpRead, Glob: "*.log", Nth: nth, Err: syscall.EIO, Before: func() { struck = true }})
			_, err = readAsConsumer(l, 0, end, 1)
			disk.Set()
			if struck && err == nil && l.Corruption() == nil && l.Err() == nil {
				t.Errorf("%s: read %d has failed, and nothing reports it", layout, nth)
			}
			if nth == 1 && !struck {
				t.Fatalf("%s: the consumer reads no file", layout)
			}
		}
	}
}

type reading func(l *Log, from, end protocol.Offset, maxBytes int) ([]batch.Header, error)

func readFlippedLogs(t *testing.T, read reading) {
	for layout, f := range flipLayouts(t) {
		end := f.batches[len(f.batches)-1].header.NextOffset()
		f.eachFlip(func(name string, bad placedBatch, l *Log) {
			failed := false
			for from := range end {
				var want []batch.Header
				for _, b := range f.batches {
					if b.header.LastOffset() >= from {
						want = append(want, b.header)
					}
				}
				got, err := read(l, from, end, []int{1, 200, mib}[from%3])
				for i := range got {
					got[i].LeaderEpoch = 0 // a compacted log cannot check it
				}
				if len(got) > len(want) || !slices.Equal(got, want[:len(got)]) || err == nil && len(got) < len(want) {
					t.Fatalf("%s: %s: a read from %d returns %v, %v", layout, name, from, got, err)
				}
				if failed = failed || err != nil; err != nil && !errors.Is(err, kerr.KafkaStorageError) {
					t.Fatalf("%s: %s: %v", layout, name, err)
				}
			}
			if failed && l.Corruption() == nil && l.corruption.suspect.Load() == 0 {
				t.Fatalf("%s: %s: reads fail, and no repair has started", layout, name)
			}
		})
	}
}

func TestCheckedReadOfAnIntactLogWithACorruptIndex(t *testing.T) {
	for layout, f := range flipLayouts(t) {
		end := f.batches[len(f.batches)-1].header.NextOffset()
		index := "d/t-0/" + segment.Name(0, ".index")
		for at := range 8 * len(bytesOf(t, f.mem, index)) {
			l := f.flipped(index, int64(at/8), at%8, true)
			for _, b := range slices.Backward(f.batches) {
				for _, read := range []reading{readAsConsumer, readChecked} {
					got, err := read(l, b.header.LastOffset(), end, 200)
					if err != nil || len(got) == 0 || got[0] != b.header || l.Corruption() != nil {
						t.Fatalf("%s: bit %d: a read from %d returns %v, %v", layout, at, b.header.LastOffset(), got, err)
					}
				}
			}
		}
	}
}

func TestSearchByTimeNeverAnswersFromACorruptBatch(t *testing.T) {
	for layout, f := range flipLayouts(t) {
		end := f.batches[len(f.batches)-1].header.NextOffset()
		f.eachFlip(func(name string, _ placedBatch, l *Log) {
			for _, b := range f.batches {
				want := b.header.LastOffset()
				got, ok, err := l.OffsetForTimestamp(flipEpoch+int64(want), end)
				if err == nil && (!ok || got.Offset != want) || err != nil && l.Corruption() == nil {
					t.Fatalf("%s: %s: the search for offset %d returns %+v, %v", layout, name, want, got, err)
				}
			}
			if got, ok, err := l.MaxTimestamp(end); err == nil && (!ok || got.Offset != end-1) {
				t.Fatalf("%s: %s: the newest record is %+v", layout, name, got)
			}
		})
	}
}

func TestRetentionIgnoresACorruptTimestamp(t *testing.T) {
	c := DefaultConfig()
	c.SegmentBytes = 100
	f := newFlipLog(t, c, func(l *Log) {
		for range 3 {
			mustAppend(t, l, records(nowMs(), "a"), 0)
		}
	})
	f.eachFlip(func(name string, _ placedBatch, l *Log) {
		if old, _ := (retention{l}).advance(); len(old) > 0 { // an error deletes nothing
			t.Fatalf("%s: retention deletes %d new segments", name, len(old))
		}
	})
	const maxTimestampAt, yearsBit = 35, 40 // this bit is set in every timestamp from 2004 to 2039
	l := f.flipped(f.batches[0].file, maxTimestampAt+7-yearsBit/8, yearsBit%8, false)
	if old, err := (retention{l}).advance(); len(old) > 0 || err != nil {
		t.Fatalf("retention deletes %d new segments, %v", len(old), err)
	}
}

// transactionsForFlips appends five transactions of one key each, of which the second and the fourth abort.
func transactionsForFlips(t *testing.T) func(*Log) {
	return func(l *Log) {
		for i := range int32(5) {
			var info AppendInfo
			b := batch.NewBuilder()
			b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, 8, 0, protocol.Sequence(i)
			b.Add(nowMs(), fmt.Append(nil, "k", i/2), fmt.Append(nil, "v", i))
			err := errors.Join(l.Append(b.Build(nil), AppendOptions{Unverified: true}, &info),
				l.EndTransaction(TransactionEnd{ProducerID: 8, Commit: i%2 == 0}, 0, &info))
			if err != nil {
				t.Fatal(err)
			}
		}
		mustAppend(t, l, records(nowMs(), string(make([]byte, 600))), 0) // rolls the segment
	}
}

func TestCorruptTransactionIndexChangesNoOutcome(t *testing.T) {
	c := compacted()
	c.SegmentBytes = 1000
	f := newFlipLog(t, c, transactionsForFlips(t))
	index := "d/t-0/" + segment.Name(0, segment.TxnIndexSuffix)
	want := []protocol.AbortedTransaction{{ProducerID: 8, FirstOffset: 2}, {ProducerID: 8, FirstOffset: 6}}
	bits := 8 * len(bytesOf(t, f.mem, index))
	open := func(at int) *Log {
		if at < bits {
			return f.flipped(index, int64(at/8), at%8, at%2 == 0)
		}
		mem := f.mem.CrashClone(nil, 1) // the last case has no index at all
		f.must(mem.Remove(index))
		return openLog(t, openStore(t, mem), c, NopObserver{})
	}
	for at := range bits + 1 {
		l := open(at)
		for _, checked := range []bool{true, false} { // the first read repairs the index for consumers too
			var found ReadResult
			f.must(l.Fetch(ReadOptions{MaxBytes: mib, Isolation: 1, Checked: checked}, 10, &found))
			found.Range.Source.Release()
			if !slices.Equal(found.Aborted, want) {
				t.Fatalf("bit %d: the aborted transactions are %v", at, found.Aborted)
			}
		}

		l = open(at)
		f.must(l.ensureLoaded())
		cleanNow(t, l.dir().store)
		kept := slices.DeleteFunc(readAll(t, l, 0, 10, mib), func(b string) bool { return b[len(b)-2] != 'v' })
		if !slices.Equal(kept, []string{"0@0 v0", "4@0 v2", "8@0 v4"}) {
			t.Fatalf("bit %d: compaction keeps %q", at, kept)
		}
	}
}

func TestCompactionKeepsACorruptLogAndStartsItsRepair(t *testing.T) {
	c := compacted()
	c.SegmentBytes = 300
	f := newFlipLog(t, c, func(l *Log) {
		for i := range 5 {
			mustAppend(t, l, keyedBatch(nowMs(), fmt.Sprint("k", i%2), "v"), 0)
		}
	})
	f.eachFlip(func(name string, b placedBatch, l *Log) {
		if b.file != segmentZero || l.ensureLoaded() != nil {
			return
		}
		size := l.Size()
		if cleanNow(t, l.dir().store); l.Size() == size {
			if l.corruption.suspect.Load() == 0 {
				t.Fatalf("%s: compaction fails, and no repair has started", name)
			}
		} else if got := readAll(t, l, 0, 4, mib); len(got) != 2 || got[0][0] != '2' || got[1][0] != '3' {
			t.Fatalf("%s: compaction keeps %q", name, got) // only a leader epoch can be wrong
		}
	})
}

func TestProducerStateIsNeverRebuiltFromACorruptHeader(t *testing.T) {
	f := newFlipLog(t, DefaultConfig(), func(l *Log) {
		mustAppend(t, l, records(nowMs(), string(make([]byte, maxRebuildBytes))), 0)
		for sequence := range int32(3) {
			mustAppend(t, l, sequenced(sequence, nowMs()), 0)
		}
	})
	f.must(f.mem.Remove("d/t-0/" + segment.Name(4, segment.SnapshotSuffix)))
	f.batches = f.batches[2:]
	f.eachFlip(func(name string, _ placedBatch, l *Log) {
		producers, _ := l.Producers() // an offline log has none
		for _, p := range producers {
			intact := f.batches[0].header
			if p.ID != intact.ProducerID || p.Epoch != intact.ProducerEpoch || p.LastSequence > 2 {
				t.Fatalf("%s: the log knows producer %+v", name, p)
			}
		}
	})
}

// A history that is rebuilt from such a batch would make followers truncate committed records.
func TestCorruptLeaderEpochDoesNotReplaceTheEpochHistory(t *testing.T) {
	f := newFlipLog(t, DefaultConfig(), func(l *Log) {
		for _, epoch := range []protocol.LeaderEpoch{1, 2, 3, 3} {
			mustAppend(t, l, records(nowMs(), "a"), epoch)
		}
	})
	const leaderEpochLowByte = 15
	l := f.flipped(segmentZero, f.batches[3].position+leaderEpochLowByte, 1, false)
	if epoch, end := l.EpochEnd(2); epoch != 2 || end != 2 || !errors.Is(l.Corruption(), ErrCorrupt) {
		t.Errorf("epoch %d ends at %d, and the log reports %v", epoch, end, l.Corruption())
	}
}

func TestCheckedReadFindsACorruptLeaderEpoch(t *testing.T) {
	f := newFlipLog(t, DefaultConfig(), func(l *Log) {
		for _, epoch := range []protocol.LeaderEpoch{2, 2, 3, 3} {
			mustAppend(t, l, records(nowMs(), "a"), epoch)
		}
	})
	const leaderEpochLowByte = 15
	for i, b := range f.batches { // 2 becomes 3 and 3 becomes 2, so the order alone does not always tell
		l := f.flipped(b.file, b.position+leaderEpochLowByte, 0, true)
		if got, err := readChecked(l, 0, 4, mib); len(got) != i || !errors.Is(err, ErrCorrupt) || l.Corruption() == nil {
			t.Errorf("batch %d: the read returns %d batches, %v", i, len(got), err)
		}
	}
}

func TestRetentionDeletesACorruptSegmentWhenItIsDue(t *testing.T) {
	c := DefaultConfig()
	c.SegmentBytes, c.RetentionBytes = 100, 1
	f := newFlipLog(t, c, func(l *Log) {
		for range 4 {
			mustAppend(t, l, records(nowMs(), "a"), 0)
		}
	})
	const magicAt = 16
	l := f.flipped(f.batches[1].file, magicAt, 0, true)
	if old, err := (retention{l}).advance(); len(old) != 3 || err != nil {
		t.Errorf("retention deletes %d of 3 segments, %v", len(old), err)
	}
}

func TestSearchByTimeWorksAfterCorruptRecordsAreDeleted(t *testing.T) {
	f := flipLayouts(t)["contiguous"]
	end := f.batches[len(f.batches)-1].header.NextOffset()
	const magicAt, crcAt = 16, 18
	for _, b := range f.batches[:6] {
		for _, at := range []int64{magicAt, crcAt} {
			l := f.flipped(b.file, b.position+at, 0, true)
			f.must((logScrub{l, unpaced}).run(t.Context()))
			start := l.corruption.ranges()[0].To
			f.must(l.AdvanceLogStart(start))
			if got, ok, err := l.OffsetForTimestamp(0, end); !ok || got.Offset != start || l.Corruption() != nil {
				t.Errorf("batch %d, byte %d: the search returns %+v, %v", b.header.BaseOffset, at, got, err)
			}
		}
	}
}
