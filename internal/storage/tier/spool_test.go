package tier

import (
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"ottla/log/vfs"
)

// scaled returns the default sizes, for shared objects of so many batches.
func scaled(batches int64) Settings {
	objectBytes := 8 * batches * batchBytes
	return Settings{ObjectBytes: objectBytes, UploadMemoryBytes: 3 * objectBytes}
}

// The load stands for 1 GiB at 100 MiB/s, in batches of 64 KiB.
func TestSustainedLoadReadsEachSharedObjectOnce(t *testing.T) {
	const objects, batches = 128, 128
	for name, c := range map[string]struct {
		partitions, busy int // the first partition has busy batches in each object, besides its share
		maxPuts          int64
		scratch          bool
	}{
		"10 partitions":       {partitions: 10, maxPuts: 96},
		"1,000 partitions":    {partitions: 1000, scratch: true},
		"1 busy and 999 slow": {partitions: 1000, busy: 100, maxPuts: 64, scratch: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := scaled(batches)
			run(t, s, func(w *world) {
				d, dice := w.disklessTopic(int32(c.partitions), tieredConfig()).lead(0), rand.New(rand.NewPCG(1, 2))
				var peakMemory, peakScratch int64
				for range objects {
					counts := make([]int, c.partitions)
					counts[0] = c.busy
					for range batches - c.busy {
						counts[dice.IntN(c.partitions)]++
					}
					d.share(counts...)
					pass(80 * time.Millisecond)
					memory, scratch := w.m.spool.Usage()
					peakMemory, peakScratch = max(peakMemory, memory), max(peakScratch, scratch)
				}
				pass(2 * time.Second)
				if gets, puts := d.gets.Load(), d.puts.Load(); gets != objects || puts > c.maxPuts {
					t.Errorf("%d GETs and %d PUTs", gets, puts)
				}
				if peakMemory > s.UploadMemoryBytes+batches*batchBytes || peakScratch > 0 != c.scratch {
					t.Errorf("up to %d bytes in memory and %d in files", peakMemory, peakScratch)
				}
				w.flush()
				if d.wantAllTiered(); d.gets.Load() != objects {
					t.Errorf("%d GETs after the flush", d.gets.Load())
				}
			})
		})
	}
}

// fill writes objects that have one batch for each partition.
func (d *disklessTopic) fill(objects int) {
	for range objects {
		d.share(slices.Repeat([]int{1}, len(d.partitions))...)
	}
}

func TestABacklogThatExceedsTheSpoolIsReadOnce(t *testing.T) {
	for name, limit := range map[string]func(*world){
		"small index":  func(*world) {},
		"small disk":   func(w *world) { w.disk.SetCapacity(300 << 10) },
		"failing disk": func(w *world) { w.faults.Set(vfs.Rule{Ops: vfs.OpWrite, Err: syscall.EIO}) },
	} {
		t.Run(name, func(t *testing.T) {
			s := scaled(20)
			s.SpoolRuns, s.MinFreeBytes = 1500, 100<<10
			run(t, s, func(w *world) {
				limit(w)
				d := w.disklessTopic(20, tieredConfig())
				d.fill(100)
				pass(minPassInterval / 4) // all leaderships begin between two passes
				d.lead(0).flush()
				if d.wantAllTiered(); d.gets.Load() != 100 || d.puts.Load() > 200 {
					t.Errorf("%d GETs and %d PUTs", d.gets.Load(), d.puts.Load())
				}
			})
		})
	}
}

func TestLosingTheScratchFilesOnlyCostsRequests(t *testing.T) {
	for name, lose := range map[string]func(*disklessTopic){
		"removed": func(d *disklessTopic) { d.must(d.disk.RemoveAll("scratch")) },
		"corrupt": func(d *disklessTopic) {
			for _, name := range d.scratchFiles() {
				f, err := d.disk.Open(name)
				d.must(err)
				_, err = f.WriteAt([]byte("rot"), 100)
				d.must(errors.Join(err, f.Close()))
			}
		},
		"disk fills up": func(d *disklessTopic) {
			d.disk.SetCapacity(1)
			if pass(2 * time.Second); len(d.scratchFiles()) > 0 {
				d.Error("the files are kept")
			}
		},
		"leader change": func(d *disklessTopic) {
			for _, b := range d.partitions {
				b.resign()
			}
			d.wantEmptySpool()
			d.lead(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, scaled(20), func(w *world) {
				d := w.disklessTopic(20, tieredConfig()).lead(0)
				d.fill(40)
				if pass(3 * time.Second); len(d.scratchFiles()) == 0 {
					t.Fatal("no scratch file")
				}
				lose(d)
				w.flush()
				if d.wantAllTiered(); d.gets.Load() > 400 {
					t.Errorf("%d GETs for 800 batches", d.gets.Load())
				}
			})
		})
	}
}

func TestTheSpoolOutlastsAnOutage(t *testing.T) {
	run(t, Settings{UploadInterval: time.Second}, func(w *world) {
		d := w.disklessTopic(5, tieredConfig()).lead(0)
		w.bucket.Fail(errInjected)
		d.fill(100)
		pass(time.Minute)
		if s := d.partitions[0].wantWait(WaitStore, true); s.LagBytes != 100*batchBytes || len(s.Damaged) > 0 {
			t.Errorf("status %+v", s)
		}
		w.bucket.Fail(nil)
		pass(30 * time.Second)
		if d.wantAllTiered(); d.gets.Load() > 300 {
			t.Errorf("%d GETs for 500 batches", d.gets.Load())
		}
	})
}
