package rewrite

import (
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

func inBubble(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) { test(newFixture(t)) })
}

func TestUnchangedObjectsAreNotUploadedAgain(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.upload(nil, keyed(0, "a", "1"))
		f.upload(nil, keyed(1, "b", "1", "c", "1"))
		f.upload(nil, keyed(3, "b", "2"))
		f.settle()
		f.expect("a=1 c=1 b=2 ")
		if puts := f.bucket.Count(bucket.OpPut); puts != 4 || f.entry.Cleaned != 4 {
			f.t.Fatalf("%d uploads, cleaned up to %d", puts, f.entry.Cleaned)
		}
	})
}

func TestIdleTopicLosesTombstonesAndMarkersInTwoSteps(t *testing.T) {
	inBubble(t, func(f *fixture) {
		b := batch.NewBuilder()
		b.BaseOffset, b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = 1, 9, 0, 0, true
		b.Add(1, []byte("b"), []byte("aborted"))
		data := b.Build(nil)
		b.Reset()
		b.BaseOffset, b.Control = 2, true
		b.AddMarker(1, batch.Marker{Type: batch.MarkerAbort})
		aborted := []segment.Aborted{{ProducerID: 9, First: 1, Last: 2}}
		f.upload(aborted, keyed(0, "a", "1"), data)
		f.upload(aborted, b.Build(nil), keyed(3, "a", "", "b", "1"))
		retention := time.Duration(f.config.DeleteRetentionMs) * time.Millisecond
		f.settle()
		time.Sleep(retention - time.Millisecond)
		f.settle()
		f.expect("a= b=1 ")
		time.Sleep(time.Millisecond)
		f.settle()
		f.expect("b=1 ")
		if markers := f.read().markers; markers != 1 {
			f.t.Fatalf("%d markers before their horizon", markers)
		}
		time.Sleep(retention)
		f.settle()
		if c := f.read(); c.markers != 0 || len(c.footer.Aborted) != 0 || c.footer.TombstonesDueMs != 0 {
			f.t.Fatalf("%d markers and footer %+v", c.markers, c.footer)
		}
	})
}

func TestCompactionSpansBlocksAndDistantOffsets(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.options.FS, f.options.ScratchDir = vfs.OS{}, f.t.TempDir()
		large, far := strings.Repeat("x", 3<<20), protocol.Offset(math.MaxInt32)
		f.upload(nil, keyed(0, "a", large), keyed(1, "b", large),
			keyed(far, "c", "1", "a", "2"), keyed(3*far, "b", "2"))
		f.settle()
		f.expect("c=1 a=2 b=2 ")
	})
}

func TestTombstoneBehindAnUncompactableBatchIsPostponed(t *testing.T) {
	inBubble(t, func(f *fixture) {
		b := batch.NewBuilder()
		b.Codec = batch.LZ4
		b.Add(1, []byte("a"), make([]byte, 65<<20))
		f.upload(nil, b.Build(nil))
		f.upload(nil, keyed(1, "a", ""))
		f.config.DeleteRetentionMs = 0
		f.settle()
		if r := f.entry.Ranges[1]; r.TombstonesDueMs != time.Now().UnixMilli()+postponeMs {
			f.t.Fatalf("the tombstone's object is %+v", r)
		}
	})
}

func TestFullKeyMapDoesNotShortenATombstonesLife(t *testing.T) {
	inBubble(t, func(f *fixture) {
		// The map fills up in the middle of a batch of tombstones.
		for i := range 6 {
			var pairs []string
			for j := range 3 {
				pairs = append(pairs, fmt.Sprint(i, j), "")
			}
			f.upload(nil, keyed(f.entry.End, pairs...))
		}
		f.options.MapBytes, f.config.MinCleanableRatio = 3000, 0
		_, err := f.step()
		must(f.t, err)
		if cleaned := f.entry.Cleaned; cleaned == 0 || cleaned == f.entry.End || cleaned%3 != 0 {
			f.t.Fatalf("cleaned up to offset %d, want the end of a batch in the middle", cleaned)
		}
	})
}

func TestCorruptObjectStopsTheJob(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.upload(nil, keyed(0, "a", "1"))
		f.upload(nil, keyed(1, "a", "2"))
		key, before := object.Key(f.options.Partition, f.last.ID, f.last.Base), slices.Clone(f.entry.Ranges)
		raw := f.bucket.Bytes(key)
		raw[7] ^= 2
		f.bucket.Set(key, raw)
		_, err := f.step()
		if !errors.Is(err, object.ErrCorrupt) || !strings.Contains(err.Error(), key) ||
			!slices.Equal(f.entry.Ranges, before) {
			f.t.Fatalf("%v, with ranges %+v", err, f.entry.Ranges)
		}
	})
}

func TestScratchOfADeadProcessIsRemoved(t *testing.T) {
	fs := newFixture(t).options.FS
	must(t, RemoveScratch(fs, scratchDir))
	s, err := newScratch(fs, scratchDir)
	must(t, err)
	must(t, RemoveScratch(fs, scratchDir))
	if _, err := fs.Stat(s.dir); err == nil {
		t.Fatal("the directory is still there")
	}
}

func TestOnlyScratchFilesAreRemoved(t *testing.T) {
	fs := newFixture(t).options.FS
	isOwn := map[string]bool{
		"7/00000000000000000000.log": true, "7/00000000000000000000.log.cleaned": true, "spool/12": true,
		"notes.txt": false, "2026": false, "7/notes.txt": false, "spool/12.bak": false,
		"orders-0/00000000000000000000.log": false,
	}
	for name := range isOwn {
		must(t, fs.MkdirAll(path.Dir(path.Join(scratchDir, name))))
		must(t, vfs.WriteFile(fs, path.Join(scratchDir, name), nil))
	}
	must(t, RemoveScratch(fs, scratchDir))
	for name, own := range isOwn {
		if _, err := fs.Stat(path.Join(scratchDir, name)); (err != nil) != own {
			t.Errorf("%s: the node's own: %t, but Stat returns %v", name, own, err)
		}
	}
}

func TestCompactionIsDue(t *testing.T) {
	const nowMs = 1_000_000
	ranges := []object.Range{
		{Base: 0, Next: 10, DataSize: 600, ArrivedMs: nowMs - 3000, UploadedMs: nowMs},
		{Base: 10, Next: 20, DataSize: 200, ArrivedMs: nowMs - 2000, UploadedMs: nowMs},
		{Base: 20, Next: 30, DataSize: 200, ArrivedMs: nowMs - 1000, UploadedMs: nowMs},
	}
	type (
		entry  = catalog.Entry
		config = log.Config
	)
	for name, test := range map[string]struct {
		change  func(*entry, *config)
		objects int
	}{
		"below the ratio":  {func(*entry, *config) {}, 0},
		"above the ratio":  {func(_ *entry, c *config) { c.MinCleanableRatio = 0.39 }, 3},
		"not compacted":    {func(e *entry, c *config) { e.Cleaned, c.Compact = 0, false }, 0},
		"initial upload":   {func(e *entry, _ *config) { e.Cleaned, e.InitialEnd = 0, 31 }, 0},
		"within max lag":   {func(_ *entry, c *config) { c.MaxCompactionLagMs = 2000 }, 0},
		"beyond max lag":   {func(_ *entry, c *config) { c.MaxCompactionLagMs = 1999 }, 3},
		"within min lag":   {func(e *entry, c *config) { e.Cleaned, c.MinCompactionLagMs = 0, 1500 }, 2},
		"tombstones due":   {func(e *entry, _ *config) { e.Ranges[0].TombstonesDueMs = nowMs }, 3},
		"tombstones later": {func(e *entry, _ *config) { e.Ranges[0].TombstonesDueMs = nowMs + 1 }, 0},
	} {
		e, c := entry{End: 30, Cleaned: 10, Ranges: slices.Clone(ranges)}, log.DefaultConfig()
		c.Compact = true
		test.change(&e, &c)
		p, ok := Due(e, c, log.NotHeld, 1<<20, time.UnixMilli(nowMs))
		if len(p.Ranges) != test.objects || ok != p.Compact {
			t.Errorf("%s: %d objects, want %d", name, len(p.Ranges), test.objects)
		}
	}
}

// trickle uploads an object of 20 kB every 15 minutes for 30 days, and merges on paper. It returns the
// objects, the time of each one's oldest record, and the bytes copied for each byte uploaded.
func trickle(c log.Config) (e catalog.Entry, oldestMs map[protocol.Offset]int64, amplification float64) {
	const uploads, size, intervalMs = 30 * 96, 20_000, 15 * 60 * 1000
	oldestMs = map[protocol.Offset]int64{}
	for i := range protocol.Offset(uploads) {
		nowMs := int64(i) * intervalMs
		e.Ranges = append(e.Ranges, object.Range{Base: i, Next: i + 1, DataSize: size, MaxTimestamp: nowMs})
		oldestMs[i] = nowMs
		for {
			p, ok := Due(e, c, log.NotHeld, 64<<20, time.UnixMilli(nowMs))
			if !ok {
				break
			}
			merged, at := object.Range{Base: p.Ranges[0].Base}, slices.Index(e.Ranges, p.Ranges[0])
			for _, r := range p.Ranges {
				merged.Next, merged.MaxTimestamp, merged.DataSize = r.Next, r.MaxTimestamp, merged.DataSize+r.DataSize
			}
			e.Ranges = slices.Replace(e.Ranges, at, at+len(p.Ranges), merged)
			amplification += float64(merged.DataSize) / (uploads * size)
		}
	}
	return e, oldestMs, amplification
}

func TestMergingIsCheapAndHardlyDelaysRetention(t *testing.T) {
	c := log.DefaultConfig()
	c.RetentionMs = -1
	if e, _, amplification := trickle(c); len(e.Ranges) > 30 || amplification > 5 {
		t.Errorf("without retention: %d objects, each byte copied %.1f times", len(e.Ranges), amplification)
	}
	c.RetentionMs = (30 * 24 * time.Hour).Milliseconds()
	e, oldestMs, amplification := trickle(c)
	if len(e.Ranges) > 150 || amplification > 3 {
		t.Errorf("with retention: %d objects, each byte copied %.1f times", len(e.Ranges), amplification)
	}
	for _, r := range e.Ranges {
		if delayMs := r.MaxTimestamp - oldestMs[r.Base]; delayMs > c.RetentionMs/10 {
			t.Fatalf("%+v delays retention by %d ms", r, delayMs)
		}
	}
	c.RetentionMs, c.RetentionBytes = -1, 10<<20
	e, _, _ = trickle(c)
	if slices.ContainsFunc(e.Ranges, func(r object.Range) bool { return r.DataSize > 1<<20 }) {
		t.Error("an object has more than a tenth of retention.bytes")
	}
}

func TestMergeKeepsEveryRecordOfAPlainTopic(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.config = log.DefaultConfig()
		for i := range protocol.Offset(minMerged) {
			f.upload(nil, keyed(i, "a", "1"))
		}
		f.settle()
		f.expect(strings.Repeat("a=1 ", minMerged))
		if len(f.entry.Ranges) != 1 || f.entry.Cleaned != 0 || !slices.Equal(f.read().footer.Epochs, f.last.Epochs) {
			f.t.Fatalf("entry %+v", f.entry)
		}
	})
}

func TestARewriteKeepsHowLateTheBatchesArrived(t *testing.T) {
	for _, compact := range []bool{false, true} {
		inBubble(t, func(f *fixture) {
			f.config.Compact = compact
			for i := range protocol.Offset(minMerged) {
				f.upload(nil, keyed(2*i, "a", "1", strconv.Itoa(int(i)), "1"))
				f.entry.Ranges[i].ArrivedMs = time.Now().UnixMilli()
			}
			first := f.entry.Ranges[0].ID
			f.entry.Ranges[0].LateMs = 7000
			f.settle()
			if r := f.entry.Ranges[0]; r.ID == first || r.LateMs != 7000 {
				f.t.Fatalf("compact=%t: %+v", compact, r)
			}
		})
	}
}
