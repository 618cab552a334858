package log

import (
	"testing"
	"time"
)

// modelRun feeds a diskModel the flushes of a volume with a round trip of 1 ms.
type modelRun struct {
	diskModel
	now time.Duration
}

func newModelRun() *modelRun {
	r := &modelRun{diskModel: newDiskModel(), now: time.Second}
	r.probed(time.Millisecond)
	return r
}

// flushes is a load under one way of writing, with a flush every 10 ms.
type flushes struct {
	mbPerSecond int64
	took        time.Duration
}

const queued, prompt = 10 * time.Millisecond, 1500 * time.Microsecond

// play returns the share of the time in which the redo log was bypassed.
func (r *modelRun) play(span time.Duration, withRedo, without flushes) float64 {
	const every = 10 * time.Millisecond
	var bypassed time.Duration
	for range span / every {
		r.now += every
		bytes := withRedo.mbPerSecond * 10_000
		sample := flushSample{took: withRedo.took, trips: 1, records: bytes, written: 2 * bytes}
		if r.scarce {
			bypassed += every
			bytes = without.mbPerSecond * 10_000
			sample = flushSample{took: without.took, trips: syncTrips, records: bytes, written: bytes * 6 / 5}
		}
		r.flushed(sample, r.now)
	}
	return float64(bypassed) / float64(span)
}

func TestTheWayOfWritingFollowsTheLoadAndTheVolume(t *testing.T) {
	r := newModelRun()
	for _, phase := range []struct {
		name              string
		withRedo, without flushes
		least, most       float64
	}{
		{"a load that the redo log carries", flushes{40, prompt}, flushes{40, queued}, 0, 0},
		{"bandwidth is short", flushes{62, queued}, flushes{104, queued}, 0.98, 1},
		{"the load falls", flushes{40, prompt}, flushes{40, queued}, 0, 0.02},
		{"requests are short", flushes{50, queued}, flushes{20, queued}, 0.001, 0.03},
		{"a pause", flushes{1, prompt}, flushes{1, prompt}, 0, 0},
		{"the volume has lost its burst credit", flushes{20, queued}, flushes{33, queued}, 0.9, 1},
	} {
		if share := r.play(time.Minute, phase.withRedo, phase.without); share < phase.least || share > phase.most {
			t.Errorf("%s: the redo log is bypassed for %.3f of the time", phase.name, share)
		}
	}
}

// Waits for a CPU look like congestion.
func TestTheRedoLogStaysIfBypassingItCarriesLess(t *testing.T) {
	for name, earlier := range map[string]flushes{"a new directory": {1, prompt}, "a low bandwidth": {45, queued}} {
		r := newModelRun()
		r.play(time.Minute, earlier, flushes{20, queued})
		r.play(time.Second, flushes{1, prompt}, flushes{1, prompt})
		if share := r.play(5*time.Minute, flushes{65, queued}, flushes{55, queued}); share == 0 || share > 0.05 {
			t.Errorf("%s: the redo log is bypassed for %.3f of the time", name, share)
		}
	}
}

func TestAStalledFlushDoesNotChangeTheWayOfWriting(t *testing.T) {
	r := newModelRun()
	r.play(5050*time.Millisecond, flushes{40, prompt}, flushes{})
	r.now += 60 * time.Millisecond
	r.flushed(flushSample{took: 60 * time.Millisecond, trips: 1, records: 2e6, written: 2e6}, r.now)
	if r.scarce {
		t.Error("the redo log is bypassed")
	}
}

func TestTheRedoLogIsTriedAgainAfterPassingCongestion(t *testing.T) {
	r := newModelRun()
	r.play(leastScarceHold/2, flushes{60, queued}, flushes{60, queued})
	if !r.scarce {
		t.Fatal("a congested directory keeps the redo log")
	}
	r.play(leastScarceHold, flushes{60, prompt}, flushes{60, queued})
	if r.scarce {
		t.Error("the redo log is still bypassed")
	}
}

func TestSlowSyncsOfFewBytesKeepTheRedoLog(t *testing.T) {
	if share := newModelRun().play(time.Minute, flushes{2, queued}, flushes{2, queued}); share > 0 {
		t.Errorf("the redo log is bypassed for %.3f of the time", share)
	}
}

func TestADiskIsLocalUntilSeveralProbesAreSlow(t *testing.T) {
	var m diskModel
	m.probed(100 * time.Microsecond)
	for range m.probes {
		if !m.isLocal() {
			t.Fatalf("the disk is remote after %v", m.probes)
		}
		m.probed(time.Millisecond)
	}
	if m.isLocal() {
		t.Error("the disk stays local")
	}
}

func TestPiecesAreSmallOnlyBesideSmallFlushes(t *testing.T) {
	r := newModelRun()
	r.play(time.Second, flushes{10, prompt}, flushes{})
	if beside, alone := r.piece(r.now), r.piece(r.now+time.Minute); beside != leastPiece || alone != largestPiece {
		t.Errorf("pieces have %d bytes beside producers, and %d without", beside, alone)
	}
	r.play(time.Second, flushes{62, queued}, flushes{110, queued})
	if piece := r.piece(r.now); piece != 1<<20 {
		t.Errorf("pieces have %d bytes beside flushes of 1.1 MB", piece)
	}
}

func TestARateBeyondTheRedoLogIsRecognizedBeforeItCongestsTheDisk(t *testing.T) {
	const busy = 3400 * time.Microsecond
	r := newModelRun()
	r.play(3*sampleTime, flushes{70, busy}, flushes{100, queued})
	if !r.scarce {
		t.Fatal("the redo log takes more than half of the bandwidth")
	}
	r.play(time.Second, flushes{200, busy}, flushes{200, queued})
	if share := r.play(time.Minute, flushes{200, busy}, flushes{200, queued}); share > 0 {
		t.Errorf("the redo log is bypassed for %.3f of the time, on a volume that is faster than assumed", share)
	}
}

func TestAWrongPredictionIsNotRepeatedForEachBurst(t *testing.T) {
	r, burst := newModelRun(), flushes{60, 3400 * time.Microsecond}
	first := r.play(2*leastScarceHold, burst, burst)
	r.play(time.Second, flushes{1, prompt}, flushes{1, prompt})
	if second := r.play(time.Minute, burst, burst); first == 0 || second > 0 {
		t.Errorf("the redo log is bypassed for %.2f of the first burst, and %.2f of the second", first, second)
	}
}

func TestTheWriteBackIsSpreadOutButOutrunsTheProducers(t *testing.T) {
	r := newModelRun()
	for _, mbPerSecond := range []int64{10, 40, 400} {
		r.play(2*time.Second, flushes{mbPerSecond, prompt}, flushes{})
		rate := int64(leastPiece / 1e6 / r.spacing(leastPiece, r.now).Seconds())
		if rate < 3*mbPerSecond || rate > 5*mbPerSecond {
			t.Errorf("the write-back may take %d MB/s beside %d", rate, mbPerSecond)
		}
	}
	if spacing := r.spacing(leastPiece, r.now+time.Minute); spacing != 0 {
		t.Errorf("pieces are %v apart without producers", spacing)
	}
}

func TestALocalDiskIsIdleSoonerThanAVolume(t *testing.T) {
	for roundTrip, isBusyLater := range map[time.Duration]bool{50 * time.Microsecond: false, time.Millisecond: true} {
		m := newDiskModel()
		m.probed(roundTrip)
		m.flushed(flushSample{}, time.Second)
		for ms, want := range map[int]bool{50: true, 500: isBusyLater, 1500: false} {
			if got := m.hasProducers(time.Second + time.Duration(ms)*time.Millisecond); got != want {
				t.Errorf("round trip %s, %d ms after a flush: producers %v, want %v", roundTrip, ms, got, want)
			}
		}
		if m.scarce = true; !m.hasProducers(1500 * time.Millisecond) {
			t.Errorf("round trip %s: a disk that is short of bandwidth is idle after 500 ms", roundTrip)
		}
	}
}
