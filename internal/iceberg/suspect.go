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

// suspicion is what is left to check after a verification has found damage.
type suspicion struct {
	lock    semaphore       // held during a check
	request *status.Request // nil unless awaitRepair is running
}

// Suspect implements status.SuspectTable. It returns once the status has the damage.
func (s *Service) Suspect(ctx context.Context, r status.Request) error {
	var errs []error
	for _, c := range s.committersOf(r.Topic) {
		errs = append(errs, c.suspect(ctx, r))
	}
	return errors.Join(errs...)
}

func (c *committer) suspect(ctx context.Context, r status.Request) error {
	if err := c.suspicion.lock.acquire(ctx); err != nil {
		return err
	}
	defer c.suspicion.lock.release()
	if pending := c.suspicion.request; pending != nil {
		pending.After, pending.Deep = min(pending.After, r.After), pending.Deep || r.Deep
		return nil
	}
	err := c.s.findDamage(ctx, &r)
	if !table.Damaged(err) {
		return err
	}
	c.faults.verify.record(c.ctx, err)
	c.suspicion.request = &r
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if c.s.ctx.Err() == nil {
		c.s.running.Go(c.awaitRepair)
	}
	return nil
}

// awaitRepair checks the first damaged file again and again, and once that is back the later ones.
func (c *committer) awaitRepair() {
	for isRepaired := false; !isRepaired; {
		if !retry.Sleep(c.ctx, shortestRecheck) || c.suspicion.lock.acquire(c.ctx) != nil {
			return
		}
		err := c.s.findDamage(c.ctx, c.suspicion.request)
		isRepaired = err == nil
		if isRepaired || table.Damaged(err) { // a failure of the store leaves the last result in place
			c.faults.verify.record(c.ctx, err)
		}
		if isRepaired {
			c.suspicion.request = nil
		}
		c.suspicion.lock.release()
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
