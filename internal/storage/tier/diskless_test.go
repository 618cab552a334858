package tier

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/log"
	"ottla/protocol"
)

func TestNoSettingKeepsPointersAboveTheTieredEnd(t *testing.T) {
	for wait, hold := range map[Wait]func(*log.Config){
		WaitCopyDisabled: func(c *log.Config) { c.Tiering.CopyDisabled = true },
		WaitCopyLag:      func(c *log.Config) { c.Tiering.CopyLagMs = time.Hour.Milliseconds() },
	} {
		run(t, Settings{UploadInterval: 5 * time.Second}, func(w *world) {
			d := w.disklessTopic(1, tieredConfig()).lead(0)
			d.share(3)
			b := d.partitions[0]
			b.configure(func(c *log.Config) { c.Diskless.Enabled = false; hold(c) })
			b.produce(2)
			pass(20 * time.Second)
			b.wantTiered(values(0, 0, 3))
			b.wantWait(wait, false)
		})
	}
}

func TestAnInitialUploadWithPointersEndsAlthoughCopyingIsDisabled(t *testing.T) {
	run(t, Settings{CompactionOff: true}, func(w *world) {
		d := w.disklessTopic(1, compactedConfig())
		b := d.partitions[0]
		b.put("a=1")
		d.share(2)
		b.configure(func(c *log.Config) { c.Diskless.Enabled, c.Tiering.CopyDisabled = false, true })
		b.put("a=2")
		d.lead(0)
		if pass(5 * time.Second); b.log.TierState().End != 4 {
			t.Errorf("status %+v", b.status())
		}
	})
}

func TestOrdinaryRecordsBeforePointersAreDueAtOnce(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		d := w.disklessTopic(1, tieredConfig()).lead(0)
		b := d.partitions[0]
		for _, end := range []protocol.Offset{2, 7} {
			tiered := b.entry().End
			b.configure(func(c *log.Config) { c.Diskless.Enabled = false })
			pass(2 * time.Second)
			b.produce(2)
			pass(5 * time.Second)
			b.wantEntry(0, tiered)
			b.configure(func(c *log.Config) { c.Diskless.Enabled = true })
			pass(3 * time.Second)
			b.wantEntry(0, end)
			d.share(3)
			pass(5 * time.Second)
			b.wantTiered(values(0, 0, end))
		}
	})
}

func TestRetentionCountsOriginalSizes(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		c := tieredConfig()
		c.RetentionBytes = 10 * batchBytes
		d := w.disklessTopic(1, c).lead(0)
		d.share(5)
		w.flush()
		d.share(9)
		pass(3 * time.Second)
		d.partitions[0].wantEntry(0, 5)
		d.share(1)
		pass(3 * time.Second)
		d.partitions[0].wantEntry(5, 5)
	})
}

func (w *world) wantFinding(found []Finding, key string, base, next protocol.Offset) {
	w.Helper()
	if len(found) != 1 || found[0].Key != key || found[0].Base != base || found[0].Next != next {
		w.Fatalf("findings %+v, want %s from %d up to %d", found, key, base, next)
	}
}

func TestADamagedSharedObjectStopsOnlyThePartitionsThatNeedIt(t *testing.T) {
	for name, c := range map[string]struct {
		damage func([]byte) []byte
		others int // batches of the other partition in the object
		base   protocol.Offset
		deep   bool
	}{
		"missing":   {func([]byte) []byte { return nil }, 0, 2, false},
		"truncated": {func(b []byte) []byte { return b[:len(b)-1] }, 2, 3, false},
		"corrupt":   {func(b []byte) []byte { b[len(b)-9]++; return b }, 2, 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, Settings{UploadInterval: 5 * time.Second}, func(w *world) {
				d := w.disklessTopic(2, tieredConfig())
				other, b := d.partitions[0], d.partitions[1]
				d.share(2, 2)
				key := d.share(c.others, 2)
				d.share(2, 2)
				content := c.damage(w.bucket.Bytes(key))
				if w.bucket.Set(key, content); content == nil {
					w.bucket.Remove(key)
				}
				d.lead(0)
				pass(time.Minute)
				other.wantTiered(values(0, 0, other.log.LogEndOffset()))
				b.wantTiered(values(0, 0, c.base))
				w.wantFinding(b.wantWait(WaitDamaged, true).Damaged, key, c.base, 4)
				w.wantFinding(w.m.Verify(w.Context(), VerifyRequest{Deep: c.deep})[1].Findings, key, c.base, 4)
				w.wantFinding(b.status().Damaged, key, c.base, 4)
				if d.wantEmptySpool(); w.logged.count(string(WaitStore)) > 0 {
					t.Error("an outage was logged")
				}

				w.must(b.log.AdvanceLogStart(4))
				pass(20 * time.Second)
				b.wantTiered(values(0, 4, 6))
				if s := b.wantWait("", false); len(s.Damaged) > 0 {
					t.Errorf("status %+v", s)
				}
			})
		})
	}
}

func TestSweptPointersAreReportedAfterTheCatalogHasLostRecords(t *testing.T) {
	run(t, Settings{UploadInterval: time.Second}, func(w *world) {
		d := w.disklessTopic(1, tieredConfig()).lead(0)
		b := d.partitions[0]
		d.share(2)
		w.flush()
		kept, swept := b.entry(), []string{d.share(2), d.share(2)}
		w.flush()
		w.must(w.bucket.Delete(w.Context(), swept))
		w.catalog.mu.Lock()
		w.catalog.entries[b.id] = kept
		w.catalog.mu.Unlock()
		d.share(2)
		pass(time.Minute)
		if s := b.wantWait(WaitDamaged, true); s.End != 2 || !strings.Contains(s.Err.Error(), "unclean election") {
			t.Errorf("status %+v", s)
		}
		found := w.m.Verify(w.Context(), VerifyRequest{})[0].Findings
		if w.wantFinding(found, swept[0], 2, 6); strings.Count(found[0].Err.Error(), swept[1]) != 1 {
			t.Errorf("the second object is not named once: %v", found[0].Err)
		}
		w.must(b.log.AdvanceLogStart(6))
		w.flush()
		b.wantTiered(values(0, 6, 8))
	})
}

func TestThePagesOfAVerificationReadEachSharedObjectOnce(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		d := w.disklessTopic(3, tieredConfig()).lead(0)
		d.fill(20)
		pass(2 * time.Second)
		d.gets.Store(0)
		if r := w.m.Verify(w.Context(), VerifyRequest{})[0]; r.Objects != 20 || r.Err != nil || d.gets.Load() > 0 {
			t.Errorf("%+v after %d GETs", r, d.gets.Load())
		}
		r, pages := VerifyRequest{Deep: true, Page: time.Millisecond}, 1
		for ; ; pages++ {
			results := w.m.Verify(w.Context(), r)
			i := slices.IndexFunc(results, func(r VerifyResult) bool { return r.Paused })
			if i < 0 {
				break
			}
			r.Partition, r.Offset = results[i].Name.Partition, results[i].Next
		}
		if pages < 3 || d.gets.Load() != 20 {
			t.Errorf("%d pages and %d GETs", pages, d.gets.Load())
		}
	})
}

func TestTheTieredEndPassesDeletedPointersAlthoughCopyingIsDisabled(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		d := w.disklessTopic(1, tieredConfig()).lead(0)
		d.share(3)
		pass(2 * time.Second)
		b := d.partitions[0]
		b.configure(func(c *log.Config) { c.Diskless.Enabled, c.Tiering.CopyDisabled = false, true })
		b.produce(1)
		w.must(b.log.AdvanceLogStart(3))
		d.wantEmptySpool()
		if oldest, err := b.log.OldestPointer(); oldest != log.NoPointer || err != nil || d.puts.Load() > 0 {
			t.Errorf("the oldest storage epoch is %d (%v) after %d PUTs", oldest, err, d.puts.Load())
		}
	})
}

func TestALeaderWithSweptPointersRestartsAtTheTieredEnd(t *testing.T) {
	run(t, Settings{}, func(w *world) {
		d := w.disklessTopic(1, tieredConfig())
		behind := d.partitions[0]
		w.bucket.Remove(d.share(2))
		d.partitions[0] = w.broker(0, behind.log.Config()).lead(0, false)
		d.share(5)
		w.flush()
		d.partitions[0].resign()

		d.partitions[0] = behind.lead(1, true)
		pass(time.Second)
		d.share(2)
		w.flush()
		behind.wantTiered(values(0, 0, 7))
	})
}
