package async

import (
	"context"
	"errors"
	"io"
	"testing"
)

func TestTheOutcomeReachesTheCaller(t *testing.T) {
	if n, err := Run(t.Context(), func() (int, error) { return 3, io.EOF }); n != 3 || !errors.Is(err, io.EOF) {
		t.Errorf("Run = %d, %v", n, err)
	}
	if err := AwaitError(t.Context(), func(done func(error)) { done(io.EOF) }); !errors.Is(err, io.EOF) {
		t.Errorf("AwaitError = %v", err)
	}
}

func TestACallbackMayOutliveItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var late func(int, error)
	if _, err := AwaitResult(ctx, func(done func(int, error)) { late = done }); !errors.Is(err, context.Canceled) {
		t.Errorf("AwaitResult = %v", err)
	}
	late(1, nil)
	if err := AwaitError(ctx, func(func(error)) {}); !errors.Is(err, context.Canceled) {
		t.Errorf("AwaitError = %v", err)
	}
}

func TestGatherFinishesOnceWithTheLastCall(t *testing.T) {
	for n := range 3 {
		calls, finishedAt := 0, []int(nil)
		one := Gather(n, func() { finishedAt = append(finishedAt, calls) })
		for range n {
			calls++
			one()
		}
		if len(finishedAt) != 1 || finishedAt[0] != n {
			t.Errorf("Gather(%d) finished at calls %v", n, finishedAt)
		}
	}
}

func TestSignalsMerge(t *testing.T) {
	c := make(chan struct{}, 1)
	Signal(c)
	Signal(c)
	if len(c) != 1 {
		t.Error("no signal is pending")
	}
}
