package server

import (
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/base/mem"
)

// TestLargeFramesShareTheBudget: twenty connections with frames that fit only one at a time are all served, small requests meanwhile too, and nothing stays held.
func TestLargeFramesShareTheBudget(t *testing.T) {
	networks(t, func(t *testing.T, start func(Options) *fixture) {
		f := start(Options{MemoryBudget: 5 << 20, Dispatcher: dispatcherFunc(echo)})
		// On a busy machine a client can be a second late, which would get its connection closed.
		s := f.Server
		for _, b := range []*mem.Semaphore{s.clients.frames, s.clients.large, s.clients.untrusted, s.clients.replies} {
			b.Reclaim = nil
			b.Add(0) // takes its lock, which publishes the change to the running server
		}
		body := strings.Repeat("b", 4<<20)
		var wg sync.WaitGroup
		for i := range int32(20) {
			c := f.dial()
			wg.Go(func() {
				defer c.Close()
				wg.Go(func() { _, _ = c.Write(request(keyBig, i, body)) })
				if got, b, err := readReply(c); got != i || string(b) != body || err != nil {
					t.Errorf("reply %d with %d bytes, %v", got, len(b), err)
				}
			})
		}
		small := f.dial()
		for i := range int32(50) {
			send(t, small, request(keyEcho, i, "small"))
			wantReply(t, small, i, "small")
		}
		small.Close()
		wg.Wait()
	})
}

// TestBudgetIsReleasedWhenFramesNeverComplete: clients that hang up or stall within a large frame, and one that waits for the budget when the server stops.
func TestBudgetIsReleasedWhenFramesNeverComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMem(t, Options{MemoryBudget: 5 << 20, FrameTimeout: 10 * time.Second, Dispatcher: dispatcherFunc(echo)})
		part := request(keyBig, 1, strings.Repeat("b", 4<<20))[:100_000]
		hangsUp, stalls, waits := f.dial(), f.dial(), f.dial()
		for _, c := range []net.Conn{hangsUp, stalls, waits} {
			send(t, c, part)
			synctest.Wait()
		}
		hangsUp.Close()
		synctest.Wait()
		held := func() (int64, int) {
			return f.clients.frames.Used(), f.clients.untrusted.Waiting()
		}
		if used, waiting := held(); used != 4<<20+1<<20 || waiting != 1 {
			t.Errorf("%d bytes held and %d waiting after one of three hung up", used, waiting)
		}
		time.Sleep(75 * time.Second) // 10 s and a second per 64 KiB
		if used, waiting := held(); used == 0 || waiting != 0 {
			t.Errorf("%d bytes held and %d waiting after one of two stalled", used, waiting)
		}
		again := f.dial()
		send(t, again, part)
		synctest.Wait()
		if _, waiting := held(); waiting != 1 {
			t.Errorf("%d waiting", waiting)
		}
		f.shutdown()
	})
}

func TestALargeFrameDoesNotShutOutSmallOnesDuringAShortage(t *testing.T) {
	mem.SetLimit(2)
	defer mem.SetLimit(0)
	s := New(Options{MemoryBudget: 64 << 20, Dispatcher: dispatcherFunc(echo)})
	for _, c := range []struct{ size, want int }{{16 << 20, 1}, {1 << 20, 16}} {
		claim, got := frameClaim{size: c.size, from: &s.clients}, 0
		for ; claim.tryAcquire(); got++ {
			defer claim.release()
		}
		if got != c.want {
			t.Errorf("%d frames of %d bytes fit, want %d", got, c.size, c.want)
		}
	}
}
