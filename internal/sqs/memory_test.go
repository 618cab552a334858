package sqs

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestASlowTransferIsInterruptedOnlyIfOthersLackMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1 << 20
		m, interrupted := newMemory(size), make(chan time.Time, 100)
		m.tryAcquire(size)
		defer m.watchTransfer(uploadTime, func(at time.Time) error { interrupted <- at; return nil })()
		after := func(event string, want int) {
			time.Sleep(uploadTime + time.Millisecond)
			if len(interrupted) != want {
				t.Fatalf("after %s: %d interruptions, want %d", event, len(interrupted), want)
			}
		}
		after("a quiet period", 0)
		m.tryAcquire(size)
		after("a refusal", 1)
		after("another quiet period", 1)
		go m.acquire(t.Context(), size)
		after("a wait began", 2)
		after("it went on", 3)
	})
}
