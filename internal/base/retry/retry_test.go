package retry

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestASleepEndsWithTheFirstOfItsTimeContextAndSignal(t *testing.T) {
	for name, c := range map[string]struct {
		sleep, timeout, wake, took time.Duration
		alive                      bool
	}{
		"time":                   {1, 2, 3, 1, true},
		"context":                {3, 1, 2, 1, false},
		"signal":                 {2, 3, 1, 1, true},
		"no time":                {-1, 2, 3, 0, true},
		"no time, ended context": {0, 0, 3, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			wake, began := make(chan struct{}), time.Now()
			defer time.AfterFunc(c.wake, func() { close(wake) }).Stop()
			if alive := SleepOrWake(ctx, c.sleep, wake); alive != c.alive || time.Since(began) != c.took {
				t.Errorf("%s: %v after %v, want %v after %v", name, alive, time.Since(began), c.alive, c.took)
			}
		})
	}
}

func TestABackoffDoublesUpToItsLimitAndStartsAgain(t *testing.T) {
	for b, pauses := range map[Backoff][]time.Duration{
		{First: 1, Max: 5}: {1, 2, 4, 5, 5},
		{First: 9, Max: 5}: {9, 5, 5},
		{First: 3}:         {3, 6, 12},
		{First: 1 << 61}:   {1 << 61, 1 << 62, 1 << 62},
	} {
		for range 2 {
			for i, want := range pauses {
				if got := b.Next(); got != want {
					t.Errorf("%+v: pause %d is %v, want %v", b, i, got, want)
				}
			}
			b.Reset()
		}
	}
}

func TestABackoffWaitsUntilItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		b, waits := Backoff{First: time.Second}, 0
		for b.Wait(ctx) {
			waits++
		}
		if waits != 3 {
			t.Errorf("%d waits ended in 10 s, want those of 1, 2 and 4 s", waits)
		}
	})
}
