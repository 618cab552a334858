package main

import (
	"context"
	"errors"
	"os"
	"slices"
)

// sandbox owns the processes and files of a workload that starts its own.
type sandbox struct {
	dir   string
	stops []func() error
}

func runSandboxed(ctx context.Context, w workload, counted *report) (err error) {
	m := &sandbox{}
	if m.dir, err = os.MkdirTemp("", "ottla-bench"); err != nil {
		return err
	}
	err = runLoaded(ctx, w, counted, func(ctx context.Context) (tieredRound, error) { return w.sandboxed(ctx, m) })
	for _, stop := range slices.Backward(m.stops) {
		err = errors.Join(err, stop())
	}
	return errors.Join(err, os.RemoveAll(m.dir))
}

func (m *sandbox) onStop(f func()) {
	m.stops = append(m.stops, func() error { f(); return nil })
}
