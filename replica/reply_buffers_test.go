package replica

import (
	"testing"
	"time"
)

func TestReplyBuffersShrinkToTheNeedAfterABurst(t *testing.T) {
	var r replyBuffers
	var now time.Time
	var burst [][]byte
	for range maxInFlightRequests + 1 {
		burst = append(burst, r.take(maxResponseBytes))
	}
	for _, b := range burst {
		r.put(b, now)
	}
	if len(r.free) != maxInFlightRequests {
		t.Fatalf("%d buffers are kept after a burst, want %d", len(r.free), maxInFlightRequests)
	}

	allocations := testing.AllocsPerRun(int(maxBufferIdle/time.Second), func() {
		now = now.Add(time.Second)
		r.put(r.take(maxResponseBytes)[:100], now)
	})
	if allocations != 0 || len(r.free) != 1 {
		t.Fatalf("one reply at a time makes %v allocations and keeps %d buffers, want 0 and 1", allocations, len(r.free))
	}

	r.put(make([]byte, 10), now.Add(maxBufferIdle))
	if len(r.free) != 0 {
		t.Fatalf("%d buffers are kept although all replies are small", len(r.free))
	}
}

func TestAnOversizedReplyGetsItsOwnBuffer(t *testing.T) {
	var r replyBuffers
	r.put(r.take(maxResponseBytes), time.Time{})
	b := r.take(replyBufferSize + 1)
	r.put(b, time.Time{})
	if len(b) != replyBufferSize+1 || len(r.free) != 1 {
		t.Fatalf("the buffer has %d bytes, and %d buffers are kept", len(b), len(r.free))
	}
}
