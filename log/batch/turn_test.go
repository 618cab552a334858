package batch

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"
)

// The buffer of one bomb is there for the next, but not for ever.
func TestTheBufferOfATurnIsKeptForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := new([]byte)
		*b = make([]byte, 0, 2*smallWhole)
		putWhole(b)
		time.Sleep(keepFor / 2)
		if takeWhole() != b {
			t.Error("the next bomb needs new memory")
		}
		putWhole(b)
		time.Sleep(keepFor)
		synctest.Wait()
		if lastWhole.Load() != nil {
			t.Error("the buffer is kept for ever")
		}
	})
}

func TestAReplacedBufferIsFreedAtOnce(t *testing.T) {
	b := new(make([]byte, smallWhole))
	replaced := weak.Make(&(*b)[0])
	putWhole(b)
	putWhole(new([]byte))
	runtime.GC()
	if replaced.Value() != nil {
		t.Error("the replaced buffer is still in memory")
	}
}

// Threads that inflate what is large take no room from others, and none is kept for them for ever.
func TestLargeBatchesHaveRoomOfTheirOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		usual := runtime.GOMAXPROCS(0)
		var r schedulerRoom
		for range 3 {
			r.widen()
			if got, want := runtime.GOMAXPROCS(0), usual+patientThreads(); got != want {
				t.Errorf("there is room for %d, want %d", got, want)
			}
			time.Sleep(keepFor / 2)
		}
		time.Sleep(keepFor)
		synctest.Wait()
		if got := runtime.GOMAXPROCS(0); got != usual {
			t.Errorf("afterwards there is room for %d, want %d", got, usual)
		}
	})
}
