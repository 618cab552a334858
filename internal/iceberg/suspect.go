package iceberg

// This file keeps the damage that a verification has found in the table's status, until the files are back.

import (
	"context"
	"errors"
	"strings"

	"ottla/internal/base/retry"
	"ottla/internal/iceberg/table"
	"ottla/internal/storage/status"
)

// Suspect implements status.SuspectTable. It returns once the status has the damage.
func (s *Service) Suspect(ctx context.Context, r status.Request) error {
	var errs []error
	for _, c := range s.committersOf(r.Topic) {
		err := s.findDamage(ctx, &r)
		if !table.Damaged(err) {
			errs = append(errs, err)
			continue
		}
		c.faults.verify.record(ctx, err)
		s.mu.Lock()
		if s.ctx.Err() == nil && !c.suspected.Swap(true) {
			s.running.Go(func() { c.awaitRepair(r) })
		}
		s.mu.Unlock()
	}
	return errors.Join(errs...)
}

// awaitRepair checks the first damaged file again and again, and once that is back the later ones.
func (c *committer) awaitRepair(r status.Request) {
	for retry.Sleep(c.ctx, shortestRecheck) {
		switch err := c.s.findDamage(c.ctx, &r); {
		case err == nil:
			c.suspected.Store(false)
			c.faults.verify.record(c.ctx, nil)
			return
		case table.Damaged(err): // a failure of the store leaves the last result in place
			c.faults.verify.record(c.ctx, err)
		}
	}
}

// findDamage returns the error of the first file after r.After that fails, and advances r.After up to it.
func (s *Service) findDamage(ctx context.Context, r *status.Request) error {
	for _, p := range s.partsOf(r.Topic) {
		if p.prefix < r.After && !strings.HasPrefix(r.After, p.prefix) {
			continue
		}
		t, err := table.Load(ctx, s.store, p.metadata)
		if err != nil {
			return err
		}
		for hasMore := true; hasMore; {
			files, err := t.FilesAfter(ctx, r.After, filesPerPage)
			if err != nil {
				return err
			}
			for _, file := range files {
				if err := s.store.VerifyData(ctx, file, r.Deep); err != nil {
					return err
				}
				r.After = file.Key
			}
			hasMore = len(files) == filesPerPage
		}
	}
	return nil
}
