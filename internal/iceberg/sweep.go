package iceberg

// This file deletes the files of expired snapshots and of failed commits.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/iceberg/table"
)

const (
	// A sweep lists the whole table, so it comes after several commits, and more rarely for a large table.
	commitsPerSweep = 10
	pausePerFile    = 100 * time.Millisecond
	// idleSweep finds the uploads that have landed late, in a table that no longer changes.
	idleSweep = 24 * time.Hour
	// A failed check of the files is repeated after a multiple of the time that it has taken.
	recheckFactor                   = 30
	shortestRecheck, longestRecheck = 10 * time.Second, 10 * time.Minute
)

// sweeper runs one sweep and one check of a table at a time, beside its rounds.
type sweeper struct {
	version  int64 // of the last sweep
	began    time.Time
	busy     atomic.Bool
	checking atomic.Bool
	running  sync.WaitGroup
}

func (c *committer) sweepDue(v *version) bool {
	s, pause := &c.sweeper, idleSweep
	if v.Version != s.version || c.faults.sweep.failing() {
		pause = min(pause, max(commitsPerSweep*c.s.interval(), time.Duration(v.main.Summary().Files)*pausePerFile))
	}
	return !s.busy.Load() && time.Since(s.began) >= pause && !c.catalogHoldsFiles()
}

// catalogHoldsFiles reports whether the external catalog may point to an earlier snapshot that is still promised.
func (c *committer) catalogHoldsFiles() bool {
	f := c.faults.catalog.status()
	return f.Error != "" && f.FailingMs < c.s.policy().Retention.Milliseconds()
}

func (c *committer) startSweep(v *version) {
	s := &c.sweeper
	first := s.version == 0 || c.faults.sweep.failing()
	s.version, s.began = v.Version, time.Now()
	s.busy.Store(true)
	s.running.Go(func() {
		defer s.busy.Store(false)
		c.faults.sweep.record(c.ctx, c.sweep(c.ctx, v, first))
	})
	if !s.checking.Swap(true) {
		s.running.Go(func() {
			defer s.checking.Store(false)
			c.checkFiles(c.ctx, v)
		})
	}
}

// checkFiles reports missing and corrupt files, which otherwise only readers would notice, until they are back.
func (c *committer) checkFiles(ctx context.Context, v *version) {
	for c.s.sweeps.acquire(ctx) == nil {
		v = cmp.Or(c.loaded.Load(), v)
		began := time.Now()
		err := cmp.Or(v.main.Check(ctx), v.side.Check(ctx))
		c.s.sweeps.release()
		c.faults.check.record(ctx, err)
		pause := min(max(recheckFactor*time.Since(began), shortestRecheck), longestRecheck)
		if err == nil || !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// sweep deletes the files that neither v nor any later version can refer to, once readers have had their time.
func (c *committer) sweep(ctx context.Context, v *version, first bool) error {
	if v.main.Restarted(time.Now(), c.s.policy()) {
		return nil
	}
	directory := v.Directory
	keys, err := c.findGarbage(ctx, v, first)
	if err != nil || len(keys) == 0 {
		return err
	}
	for found := time.Now(); ; { // the setting may change meanwhile
		left := c.s.settings().Millis("ottla.storage.delete.delay.ms") - time.Since(found)
		if left <= 0 {
			break
		}
		if !retry.Sleep(ctx, min(left, 10*time.Second)) {
			return ctx.Err()
		}
	}
	if err := c.s.refresh(ctx); err != nil {
		return err
	}
	if t := c.s.image.Load().Table(c.id); t == nil || t.Directory != directory {
		return nil // what looked abandoned may be the topic's next table
	}
	keys, kept := c.withoutLastCopies(ctx, v, keys)
	if len(keys) == 0 {
		return kept
	}
	if _, err := c.s.o.Owner.Confirm(ctx); err != nil {
		return err
	}
	return cmp.Or(c.s.o.Bucket.Delete(ctx, keys), kept)
}

// withoutLastCopies leaves out the keys that may have the rows of a missing or corrupt file. Its error says why.
func (c *committer) withoutLastCopies(ctx context.Context, v *version, keys []string) ([]string, error) {
	if err := c.s.sweeps.acquire(ctx); err != nil {
		return nil, err
	}
	defer c.s.sweeps.release()
	v = cmp.Or(c.loaded.Load(), v)
	mainErr, sideErr := v.main.Check(ctx), v.side.Check(ctx)
	found := len(keys)
	keys = slices.DeleteFunc(keys, func(key string) bool {
		return table.MayRestore(key, mainErr) || table.MayRestore(key, sideErr)
	})
	if len(keys) < found {
		return keys, fmt.Errorf("check the table before deleting unused files: %w", cmp.Or(mainErr, sideErr))
	}
	return keys, nil
}

// findGarbage also looks for failed attempts to create the table, if first is set.
func (c *committer) findGarbage(ctx context.Context, v *version, first bool) (keys []string, err error) {
	if err := c.s.sweeps.acquire(ctx); err != nil {
		return nil, err
	}
	defer c.s.sweeps.release()
	if first {
		if keys, err = table.Abandoned(ctx, c.s.store, c.directoryPrefix(), v.Directory, v.SideDirectory()); err != nil {
			return nil, err
		}
	}
	for _, t := range []*table.Table{v.main, v.side} {
		unreferenced, err := t.Unreferenced(ctx, v.Version)
		if err != nil {
			return nil, err
		}
		keys = slices.Concat(keys, unreferenced)
	}
	return keys, nil
}
