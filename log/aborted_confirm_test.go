package log

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

func appendInTransaction(t *testing.T, l *Log, id protocol.ProducerID, sequence protocol.Sequence) protocol.Offset {
	t.Helper()
	b := batch.NewBuilder()
	b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, id, 0, sequence
	b.Add(nowMs(), nil, []byte("x"))
	var info AppendInfo
	noError(t, l.Append(b.Build(nil), AppendOptions{Unverified: true}, &info))
	return info.NextOffset - 1
}

// interleavedTransactions writes a closed log of several segments, and returns the offsets of its committed records.
func interleavedTransactions(t *testing.T, seed uint64) (mem *vfs.Mem, c Config, committed []protocol.Offset) {
	t.Helper()
	mem, c = vfs.NewMem(), DefaultConfig()
	c.SegmentBytes = 1200
	s := openStore(t, mem)
	l, rng := openLog(t, s, c, NopObserver{}), rand.New(rand.NewPCG(seed, 0))
	var (
		open      [3][]protocol.Offset
		sequences [3]protocol.Sequence
	)
	end := func(id protocol.ProducerID, commit bool) {
		noError(t, l.EndTransaction(TransactionEnd{ProducerID: id, Commit: commit}, 0, &AppendInfo{}))
		if commit {
			committed = append(committed, open[id]...)
		}
		open[id] = nil
	}
	for range 50 {
		id := protocol.ProducerID(rng.IntN(len(open)))
		if rng.IntN(3) == 0 {
			end(id, rng.IntN(2) == 0)
			continue
		}
		open[id] = append(open[id], appendInTransaction(t, l, id, sequences[id]))
		sequences[id]++
	}
	for id := range protocol.ProducerID(len(open)) {
		end(id, false)
	}
	noError(t, s.Close())
	slices.Sort(committed)
	return mem, c, committed
}

func transactionIndexes(t *testing.T, mem *vfs.Mem) (names []string) {
	t.Helper()
	entries, err := mem.ReadDir("d/t-0")
	noError(t, err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), segment.TxnIndexSuffix) {
			names = append(names, "d/t-0/"+e.Name())
		}
	}
	if len(names) == 0 {
		t.Fatal("the log has no transaction index")
	}
	slices.Sort(names)
	return names
}

// consumeCommitted returns the offsets in [from, to) that a Kafka consumer keeps.
func consumeCommitted(t *testing.T, l *Log, from, to protocol.Offset, maxBytes int) (kept []protocol.Offset) {
	t.Helper()
	for from < to {
		var r Range
		aborted, err := l.ReadCommitted(from, to, maxBytes, true, &r)
		noError(t, err)
		b := make([]byte, r.Size)
		_, err = r.Source.ReadAt(b, r.Position)
		r.Source.Release()
		noError(t, err)
		dropping := map[protocol.ProducerID]bool{}
		for len(b) > 0 {
			var h batch.Header
			noError(t, batch.ParseHeader(b, &h))
			for ; len(aborted) > 0 && aborted[0].FirstOffset <= h.LastOffset(); aborted = aborted[1:] {
				dropping[aborted[0].ProducerID] = true
			}
			if h.Attributes.Control() {
				m, _, err := batch.ParseMarker(b[:h.Size()], mib)
				noError(t, err)
				dropping[h.ProducerID] = dropping[h.ProducerID] && m.Type != batch.MarkerAbort
			} else if !dropping[h.ProducerID] {
				kept = append(kept, h.BaseOffset)
			}
			from, b = h.NextOffset(), b[h.Size():]
		}
	}
	return kept
}

func TestAConsumerGetsTheCommittedRecordsWhateverHappenedToATransactionIndex(t *testing.T) {
	for seed := range uint64(13) {
		mem, c, committed := interleavedTransactions(t, seed)
		rng := rand.New(rand.NewPCG(seed, 1))
		for _, name := range transactionIndexes(t, mem) {
			intact := bytesOf(t, mem, name)
			changes := [][]byte{nil, {}, intact[segment.AbortedEntrySize:], intact[:len(intact)-1]}
			for at := range intact {
				if isLowByte := at%segment.AbortedEntrySize%8 == 1; isLowByte {
					for bit := range 7 {
						flipped := slices.Clone(intact)
						flipped[at] ^= 1 << bit
						changes = append(changes, flipped)
					}
				}
			}
			for i, contents := range changes {
				changed := mem.CrashClone(nil, 0)
				noError(t, changed.Remove(name))
				if contents != nil {
					noError(t, vfs.WriteFile(changed, name, contents))
				}
				l := openLog(t, openStore(t, changed), c, NopObserver{})
				for _, from := range []protocol.Offset{protocol.Offset(rng.Int64N(53)), 0} {
					skipped, _ := slices.BinarySearch(committed, from)
					got := consumeCommitted(t, l, from, 53, rng.IntN(1200))
					if want := committed[skipped:]; !slices.Equal(got, want) {
						t.Fatalf("seed %d, %s, change %d, from %d: got %v, want %v", seed, name, i, from, got, want)
					}
				}
			}
		}
	}
}

func TestAConsumerReadsAheadOnceForALongTransaction(t *testing.T) {
	const batches = 200
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	for i := range protocol.Sequence(batches) {
		appendInTransaction(t, l, 1, i)
	}
	noError(t, l.EndTransaction(TransactionEnd{ProducerID: 1, Commit: true}, 0, &AppendInfo{}))
	mustAppend(t, l, records(nowMs(), "later"), 0)
	noError(t, s.Close())

	l = openLog(t, openStore(t, mem), DefaultConfig(), NopObserver{})
	var r Range
	_, err := l.ReadCommitted(5, batches+2, 1, true, &r)
	noError(t, err)
	r.Source.Release()
	left, want := *l.transactions.unconfirmed.spans.Load(), []offsetSpan{{0, 5}, {batches + 1, batches + 2}}
	if !slices.Equal(left, want) {
		t.Errorf("the unconfirmed offsets are %v, want %v", left, want)
	}
}

func TestAnUnreadableMarkerLeavesAConsumerWithTheIndex(t *testing.T) {
	mem, c, committed := interleavedTransactions(t, 1)
	disk := vfs.NewFaulty(mem)
	l := openLog(t, openStore(t, disk), c, NopObserver{})
	noError(t, l.ensureLoaded())
	second := l.Bases()[1]
	disk.Set(vfs.Rule{Ops: vfs.OpRead, Glob: segment.Name(second, segment.LogSuffix), Err: syscall.EIO})
	n, _ := slices.BinarySearch(committed, second)
	if got := consumeCommitted(t, l, 0, second, 1); !slices.Equal(got, committed[:n]) {
		t.Errorf("got %v, want %v", got, committed[:n])
	}
	l.dir().store.scrubber.checkSuspects(t.Context())
	if l.Corruption() == nil {
		t.Error("the unreadable segment is not reported")
	}
}

func TestConsumersThatSeekLeaveFewUnconfirmedSpans(t *testing.T) {
	var u unconfirmedOffsets
	u.reset(offsetSpan{0, 1000})
	for at := protocol.Offset(1); at < 999; at += 2 {
		u.remove(offsetSpan{at, at + 1})
		if u.overlaps(offsetSpan{at, at + 1}) || len(*u.spans.Load()) > maxUnconfirmedSpans {
			t.Fatalf("after offset %d the spans are %v", at, *u.spans.Load())
		}
	}
	for at := protocol.Offset(0); at < 1000; at += 2 {
		if !u.overlaps(offsetSpan{at, at + 1}) {
			t.Fatalf("offset %d counts as confirmed", at)
		}
	}
}

func TestAScrubConfirmsALogWithoutAbortedTransactions(t *testing.T) {
	plain := vfs.NewMem()
	s := openStore(t, plain)
	mustAppend(t, openLog(t, s, DefaultConfig(), NopObserver{}), records(nowMs(), "v"), 0)
	noError(t, s.Close())
	transactional, c, _ := interleavedTransactions(t, 1)
	for mem, want := range map[*vfs.Mem]bool{plain: false, transactional: true} {
		l := openLog(t, openStore(t, mem), c, NopObserver{})
		noError(t, logScrub{l, unpaced}.run(t.Context()))
		if got := l.transactions.unconfirmed.overlaps(offsetSpan{0, 1}); got != want {
			t.Errorf("the first record is unconfirmed: %v, want %v", got, want)
		}
	}
}

// justRolled opens a log whose first segment lacks its transaction index, and is closed but not durable.
func justRolled(t *testing.T) (*vfs.Mem, *Log) {
	t.Helper()
	mem, l := withChangedTransactionIndex(t, func([]byte) []byte { return nil })
	mustAppend(t, l, records(nowMs(), "not durable"), 0)
	rollAtEnd(t, l)
	return mem, l
}

func rollAtEnd(t *testing.T, l *Log) {
	t.Helper()
	end := l.LogEndOffset()
	l.mu.Lock()
	defer l.mu.Unlock()
	_, err := l.roll(end, l.config.Load(), nowMs())
	noError(t, err)
}

func TestASuspectOffsetIsCheckedRightAfterARoll(t *testing.T) {
	mem, l := justRolled(t)
	l.MarkSuspect(0)
	l.dir().store.scrubber.checkSuspects(t.Context())
	wantAbortedProducers(t, mem, l, 0, 1, 2, 3)
}

func TestAScrubThatPassesOverASegmentConfirmsNothing(t *testing.T) {
	_, l := justRolled(t)
	l.dir().store.Scrub()
	if got := consumeCommitted(t, l, 0, 8, mib); len(got) > 0 || l.corruption.scrubbedMs.Load() != 0 {
		t.Errorf("a consumer gets the aborted records %v, or the log is no longer due", got)
	}
}

func TestTheMissingIndexOfAPartlyCompactedSegmentIsRebuilt(t *testing.T) {
	_, l := withChangedTransactionIndex(t, func([]byte) []byte { return nil })
	noError(t, l.ensureLoaded())
	l.cleaning.offset.Store(2)
	if got := consumeCommitted(t, l, 2, 8, mib); len(got) > 0 {
		t.Errorf("a consumer gets the aborted records %v", got)
	}
}

func TestARollDuringAScanDoesNotDiscardIt(t *testing.T) {
	mem, c, _ := interleavedTransactions(t, 1)
	l := openLog(t, openStore(t, mem), c, NopObserver{})
	noError(t, l.ensureLoaded())
	before := *l.segments.Load()
	mustAppend(t, l, records(nowMs(), strings.Repeat("x", 1000)), 0)
	_, err := txnIndexes{l}.confirm(before, offsetSpan{0, 53}, 53)
	if err != nil || len(l.Bases()) == len(before) || l.transactions.unconfirmed.overlaps(offsetSpan{0, 53}) {
		t.Errorf("segments at %v, unconfirmed %v: %v", l.Bases(), *l.transactions.unconfirmed.spans.Load(), err)
	}
}

func TestAnUploadLearnsOfAnAbortFromALaterSegmentWithoutAnIndex(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	appendInTransaction(t, l, 1, 0)
	rollAtEnd(t, l)
	noError(t, l.EndTransaction(TransactionEnd{ProducerID: 1}, 0, &AppendInfo{}))
	noError(t, s.Close())
	noError(t, mem.Remove("d/t-0/"+segment.Name(1, segment.TxnIndexSuffix)))

	got, err := openLog(t, openStore(t, mem), DefaultConfig(), NopObserver{}).AbortedBetween(0, 1)
	if want := []segment.Aborted{{ProducerID: 1, First: 0, Last: 1, LastStable: 2}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v: %v", got, want, err)
	}
}

func TestAChangedIndexHidesNoRecordThatIsCommittedLater(t *testing.T) {
	for at := range 4 * segment.AbortedEntrySize {
		_, l := withChangedTransactionIndex(t, func(b []byte) []byte {
			b[at] ^= 0x10
			return b
		})
		committed := appendInTransaction(t, l, 3, 1)
		noError(t, l.EndTransaction(TransactionEnd{ProducerID: 3, Commit: true}, 0, &AppendInfo{}))
		appendInTransaction(t, l, 9, 0)
		noError(t, l.EndTransaction(TransactionEnd{ProducerID: 9}, 0, &AppendInfo{}))
		got := consumeCommitted(t, l, committed, l.LogEndOffset(), mib)
		if !slices.Equal(got, []protocol.Offset{committed}) {
			t.Errorf("with byte %d changed a consumer gets %v, want %d", at, got, committed)
		}
	}
}

func TestAScrubChecksASegmentThatMovesToAnotherDirectoryMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := twoDirectories(t, mem)
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		appendInTransaction(t, l, 1, 0)
		noError(t, l.EndTransaction(TransactionEnd{ProducerID: 1}, 0, &AppendInfo{}))
		rollAtEnd(t, l)
		mustAppend(t, l, records(nowMs(), "v"), 0)
		noError(t, s.Close())
		noError(t, mem.Remove(l.path()+"/"+segment.Name(0, segment.TxnIndexSuffix)))

		s = openStore(t, mem, "first", "second")
		defer closeStore(t, s)
		l = openLog(t, s, DefaultConfig(), NopObserver{})
		scrubbed := make(chan error)
		go func() { scrubbed <- logScrub{l, 1}.run(t.Context()) }()
		synctest.Wait()
		others := slices.DeleteFunc(s.Directories(), func(id protocol.DirectoryID) bool { return id == l.DirectoryID() })
		mustMove(t, s, l, others[0])
		noError(t, <-scrubbed)
		if got := consumeCommitted(t, l, 0, 2, mib); len(got) > 0 {
			t.Errorf("a consumer gets the aborted records %v", got)
		}
	})
}

func TestAFetchLeavesTheWaitForUnconfirmedRecordsToItsCaller(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		l, _ := openMeasuredLog(t, vfs.OS{}, dir)
		defer closeStore(t, l.dir().store)
		for range 16 {
			mustAppend(t, l, records(nowMs(), strings.Repeat("v", 500_000)), 0)
		}
		mustFlush(t, l)
		l.transactions.unconfirmed.reset(offsetSpan{0, 16})
		s := l.active()
		file, err := vfs.OS{}.OpenReadOnly(s.Name())
		noError(t, err)
		defer file.Close()
		if s.Uncache(s.Size()); vfs.Cached(file, 0) {
			t.Skip("this build or file system does not evict files from the page cache")
		}

		var cold, warm ReadResult
		o := ReadOptions{MaxBytes: mib, Isolation: 1, Prefetch: true}
		noError(t, l.Fetch(o, 16, &cold))
		defer cold.Range.Source.Release()
		if cold.Prefetched == nil || !l.transactions.unconfirmed.overlaps(offsetSpan{0, 1}) {
			t.Fatal("the fetch of evicted records has waited for the disk itself")
		}
		<-cold.Prefetched
		o.Prefetch = false
		noError(t, l.Fetch(o, 16, &warm))
		defer warm.Range.Source.Release()
		if warm.Range.Next != 2 || l.transactions.unconfirmed.overlaps(offsetSpan{0, 2}) {
			t.Errorf("the second fetch ends at %d, and %v is unconfirmed", warm.Range.Next, *l.transactions.unconfirmed.spans.Load())
		}
		synctest.Wait()
	})
}

func TestAWrongIndexIsRebuiltAfterTheCorruptRecordsOfItsSegmentAreTrimmed(t *testing.T) {
	for seed := range uint64(5) {
		mem, c, committed := interleavedTransactions(t, seed)
		index := transactionIndexes(t, mem)[0]
		name := strings.TrimSuffix(index, segment.TxnIndexSuffix) + segment.LogSuffix
		intact := bytesOf(t, mem, name)
		for at := 0; at < len(intact); {
			var h batch.Header
			noError(t, batch.ParseHeader(intact[at:], &h))
			at += h.Size()
			for _, contents := range [][]byte{{}, []byte(strings.Repeat("junk", 20)), bytesOf(t, mem, index)} {
				changed, corrupt := mem.CrashClone(nil, 0), slices.Clone(intact)
				corrupt[at-1] ^= 1
				noError(t, vfs.WriteFile(changed, name, corrupt))
				noError(t, vfs.WriteFile(changed, index, contents))
				l := openLog(t, openStore(t, changed), c, NopObserver{})
				noError(t, logScrub{l, unpaced}.run(t.Context()))
				noError(t, l.AdvanceLogStart(h.NextOffset()))
				skipped, _ := slices.BinarySearch(committed, h.NextOffset())
				got := consumeCommitted(t, l, h.NextOffset(), 53, 300)
				if want := committed[skipped:]; !slices.Equal(got, want) {
					t.Fatalf("seed %d, offset %d, index %x: got %v, want %v", seed, h.BaseOffset, contents, got, want)
				}
			}
		}
	}
}

func TestTransactionsBelowCorruptTieredRecordsAreListedCorrectlyOrNotAtAll(t *testing.T) {
	var listed, refused int
	for seed := range uint64(3) {
		mem, c, _ := interleavedTransactions(t, seed)
		c = tiered(c, -1)
		reference := openLog(t, openStore(t, mem.CrashClone(nil, 0)), c, NopObserver{})
		index := transactionIndexes(t, mem)[0]
		name := strings.TrimSuffix(index, segment.TxnIndexSuffix) + segment.LogSuffix
		intact := bytesOf(t, mem, name)
		for at := 0; at < len(intact); {
			var h batch.Header
			noError(t, batch.ParseHeader(intact[at:], &h))
			at += h.Size()
			changed, corrupt := mem.CrashClone(nil, 0), slices.Clone(intact)
			corrupt[at-1] ^= 1
			noError(t, errors.Join(vfs.WriteFile(changed, name, corrupt), vfs.WriteFile(changed, index, nil)))
			l := openLog(t, openStore(t, changed), c, NopObserver{})
			noError(t, logScrub{l, unpaced}.run(t.Context()))
			noError(t, l.SetTierState(TierState{End: h.NextOffset(), Cleaned: h.NextOffset()}))
			for to := protocol.Offset(1); to <= h.BaseOffset; to++ {
				want, err := reference.AbortedBetween(0, to)
				noError(t, err)
				got, err := l.AbortedBetween(0, to)
				if errors.Is(err, ErrCorrupt) {
					refused++
					continue
				}
				listed++
				if err != nil || !slices.Equal(got, want) {
					t.Fatalf("seed %d, corrupt offset %d, up to %d: got %v, %v, want %v",
						seed, h.BaseOffset, to, got, err, want)
				}
			}
		}
	}
	if listed == 0 || refused == 0 {
		t.Errorf("%d ranges were listed and %d refused, want some of each", listed, refused)
	}
}
