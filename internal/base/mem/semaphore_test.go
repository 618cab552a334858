package mem

import (
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestSemaphoreIsFirstComeFirstServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := Semaphore{Max: 100}
		gone, stop := make(chan struct{}), make(chan struct{})
		if !b.AcquireUnless(60, gone, stop) {
			t.Fatal("not granted")
		}
		var order []int
		var mu sync.Mutex
		for i, n := range []int64{90, 10, 1000, 30} { // the small ones may not pass the large one; 1000 means all there is
			go func() {
				if b.AcquireUnless(n, gone, stop) {
					mu.Lock()
					order = append(order, i)
					mu.Unlock()
					time.Sleep(time.Second)
					b.Release(n)
				}
			}()
			synctest.Wait()
		}
		if b.TryAcquire(1) {
			t.Error("tryAcquire passed the queue")
		}
		b.Release(60)
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(order) != 4 || b.Used() != 0 {
			t.Fatalf("order %v, %d used", order, b.Used())
		}
		if order[0]+order[1] != 1 || order[2] != 2 || order[3] != 3 { // 90 and 10 fit together
			t.Errorf("order %v", order)
		}
	})
}

func TestSemaphoreGivesUp(t *testing.T) {
	for name, which := range map[string]int{"connection gone": 0, "server stops": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := Semaphore{Max: 100}
				ends := [2]chan struct{}{make(chan struct{}), make(chan struct{})}
				b.AcquireUnless(100, nil, nil)
				got, behind := make(chan bool, 1), make(chan bool, 1)
				go func() { got <- b.AcquireUnless(100, ends[0], ends[1]) }()
				synctest.Wait()
				go func() { behind <- b.AcquireUnless(50, nil, nil) }()
				synctest.Wait()
				b.Release(50)
				close(ends[which])
				if <-got || !<-behind {
					t.Error("granted to the one that gave up, or not to the one behind")
				}
				b.Release(50)
				b.Release(50)
				if b.Used() != 0 || len(b.waiters) != 0 {
					t.Errorf("%d used, %d wait", b.Used(), len(b.waiters))
				}
			})
		})
	}
}

// TestSemaphoreNeverExceeded has many goroutines take, give back and give up.
func TestSemaphoreNeverExceeded(t *testing.T) {
	b := Semaphore{Max: 1000}
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(7, uint64(i)))
			closed := make(chan struct{})
			close(closed)
			for range 2000 {
				n := 1 + r.Int64N(600)
				var gone chan struct{}
				if r.IntN(4) == 0 {
					gone = closed
				}
				if !b.AcquireUnless(n, gone, nil) {
					continue
				}
				b.mu.Lock()
				if b.Used() > b.Max || b.Used() < n {
					t.Errorf("%d used of %d", b.Used(), b.Max)
				}
				b.mu.Unlock()
				b.Release(n)
			}
		})
	}
	wg.Wait()
	if b.Used() != 0 || len(b.waiters) != 0 {
		t.Errorf("%d used, %d wait", b.Used(), len(b.waiters))
	}
}
