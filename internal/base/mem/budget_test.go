package mem

import (
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// withBudget runs a test with a budget of 800 bytes.
func withBudget(t *testing.T, test func(t *testing.T)) {
	SetLimit(1600)
	defer SetLimit(0)
	synctest.Test(t, test)
	if held := Use().Reserved; held != 0 {
		t.Errorf("%d bytes stay reserved", held)
	}
}

func TestCachesGiveWayBeforeWorkWaits(t *testing.T) {
	withBudget(t, func(t *testing.T) {
		var cache, work Account
		defer cache.Set(0)
		defer work.Set(0)
		for _, c := range []struct{ state, wantCache, wantWork int64 }{
			{0, 300, 400}, {100, 200, 400}, {200, 100, 400}, {300, 100, 400}, {400, 100, 300}, {5000, 100, 100},
		} {
			Measured(c.state + cache.Held() + work.Held())
			for range 3 { // both take all that they may
				cache.Set(ForCache(cache.Held(), 400))
				work.Set(work.Limit(400))
			}
			if cache.Held() != c.wantCache || work.Held() != c.wantWork {
				t.Errorf("%+v: the cache has %d bytes, and the work %d", c, cache.Held(), work.Held())
			}
		}
	})
}

func TestWorkWaitsForOtherUsersButCanAlwaysHoldOneItem(t *testing.T) {
	withBudget(t, func(t *testing.T) {
		var other Account
		other.Set(800)
		s, fixed := Semaphore{Max: 400}, Semaphore{Max: 400, Fixed: true}
		if !s.TryAcquire(200) || s.TryAcquire(1) || !fixed.TryAcquire(150) || !fixed.TryAcquire(250) {
			t.Fatalf("%d and %d bytes are in use", s.Used(), fixed.Used())
		}
		go s.Acquire(t.Context(), 200)
		time.Sleep(time.Minute)
		if s.Waiting() != 1 {
			t.Fatal("the second item has not waited")
		}
		other.Set(0)
		time.Sleep(2 * RecheckInterval)
		if s.Used() != 400 {
			t.Error("the second item still waits")
		}
		s.Release(400)
	})
}

func TestSpentBytesCountUntilTheyAreCollected(t *testing.T) {
	withBudget(t, func(t *testing.T) {
		if !Spend(400) || !Spend(300) || !Spend(200) || Spend(200) {
			t.Fatalf("%+v", Use())
		}
		Measured(0)
		if Shortage() != "" || !Spend(200) {
			t.Error("the burst outlasts the collection")
		}
		if Spend(1100) || Shortage() == "" {
			t.Error("what can never fit is not refused and reported")
		}
	})
}

func TestShortageIsReportedWhileItLasts(t *testing.T) {
	withBudget(t, func(t *testing.T) {
		expect := func(words string, exhausted bool) {
			t.Helper()
			got := Shortage()
			if !strings.Contains(got, words) || (got == "") != (words == "") || Exhausted() != exhausted {
				t.Errorf("got %q and %v, want %q and %v", got, Exhausted(), words, exhausted)
			}
		}
		SetLimit(512 << 20)
		for _, c := range []struct {
			mib   int64
			words string
		}{{250, ""}, {260, "half"}, {340, "half"}, {360, "nearly"}, {340, "nearly"}, {340, "half"}, {250, "half"}} {
			Measured(c.mib << 20)
			expect(c.words, c.words == "nearly")
			time.Sleep(holdTime / 2)
		}
		Measured(100)
		expect("", false)
		if err := TooLarge(io.EOF); !errors.Is(err, io.EOF) || !errors.Is(err, ErrTooLarge) {
			t.Error(err)
		}
		expect("stored records", false)
		time.Sleep(refusalShown)
		expect("", false)
	})
}

func TestTheBudgetKeepsNoCacheAlive(t *testing.T) {
	withBudget(t, func(t *testing.T) {
		kept, calls := new([64]byte), 0
		AfterMeasuring(kept, func(*[64]byte) { calls++ })
		AfterMeasuring(new([64]byte), func(*[64]byte) { t.Error("a dropped cache is still there") })
		runtime.GC()
		Measured(0)
		runtime.KeepAlive(kept)
		if calls != 1 || len(caches) != 1 {
			t.Errorf("%d calls, %d caches", calls, len(caches))
		}
	})
}
