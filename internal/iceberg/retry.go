package iceberg

// This file tries the records of a side table again. One commit takes them out of that and puts them into either
// table, so a retry may stop or be repeated at any point.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/table"
	"ottla/internal/iceberg/upsert"
	"ottla/internal/storage/status"
)

// maxRetriedFiles bounds one commit of a retry, beside their size.
const maxRetriedFiles = 256

// sideRetry is a retry in progress. Meanwhile no file of the side table is merged, which would give it a new version.
type sideRetry struct {
	upTo    int64 // the last version whose files it takes
	hasTurn bool  // rounds alternate between it and the topic's new records
	done    chan struct{}
	err     error // valid after done
}

// Retry tries the rejected records of a topic again, if this broker is in charge of its table. The retry goes on when
// ctx ends. With resume, the call waits for one that is in progress, and otherwise that begins again.
func (s *Service) Retry(ctx context.Context, topic string, resume bool) ([]status.FlushedTable, error) {
	return s.forEachTable(ctx, topic, func(ctx context.Context, c *committer) error {
		if c.task().level7 {
			return errors.New("a retry needs level 8 of ottla.metadata, so finalize the upgrade first")
		}
		r, err := c.beginRetry(ctx, resume)
		if err != nil {
			return err
		}
		c.hurry()
		if err := c.awaitRetry(ctx, r); err != nil {
			return err
		}
		if _, err := c.catchUp(ctx); ctx.Err() == nil {
			return err
		}
		// The retry is complete, and a caller that resumed would begin it again. Health reports commits that fail.
		return nil
	})
}

// awaitRetry gives up like a flush while commits fail.
func (c *committer) awaitRetry(ctx context.Context, r *sideRetry) error {
	for {
		select {
		case <-r.done:
			return r.err
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(flushPatience):
			if f := c.faults.commit.status(); f.FailingMs > flushPatience.Milliseconds()/2 {
				return errors.New(f.Error)
			}
		}
	}
}

func (c *committer) beginRetry(ctx context.Context, resume bool) (*sideRetry, error) {
	if err := c.lock.acquire(ctx); err != nil {
		return nil, err
	}
	defer c.lock.release()
	if c.retry != nil && resume {
		return c.retry, nil
	}
	if c.retry == nil {
		c.retry = &sideRetry{hasTurn: true, done: make(chan struct{})}
	}
	if t := c.s.image.Load().Table(c.id); t != nil {
		c.retry.upTo = t.Version
	}
	return c.retry, nil
}

func (c *committer) endRetry(err error) {
	if c.retry != nil {
		c.retry.err = err
		close(c.retry.done)
		c.retry = nil
	}
}

// takesRetryTurn reports whether this round belongs to a retry.
func (c *committer) takesRetryTurn(base *version) bool {
	if c.retry == nil || base.main.Moved() || base.side.Moved() {
		return false
	}
	c.retry.hasTurn = !c.retry.hasTurn
	return !c.retry.hasTurn
}

// planRetry adds the oldest files of the retry to a draft. It ends the retry if there are none, or if they fail.
func (c *committer) planRetry(ctx context.Context, l layout, d *draft) {
	d.retries = true
	files, err := c.nextRetried(ctx, d.base.side)
	if err == nil && len(files) == 0 {
		c.endRetry(nil)
		return
	}
	var got export.Response
	if err == nil {
		c.s.rounds.without(func() { got, err = c.s.exporter.Retry(ctx, l.request(d.base), files) })
	}
	switch {
	case err != nil && ctx.Err() != nil:
	case err != nil:
		c.endRetry(fmt.Errorf("cannot retry the rejected records: %w", err))
	case got.Proposal != nil:
		d.main.Schema, c.retry.hasTurn = got.Proposal, true
	default:
		d.main.Files, d.side.Overwrite = got.Main, table.Overwrite{Removed: files, Added: got.Side}
		d.next.history.add(&got)
	}
}

func (c *committer) nextRetried(ctx context.Context, side *table.Table) (files []table.Listed, err error) {
	keepOldest := func() {
		slices.SortStableFunc(files, func(a, b table.Listed) int { return cmp.Compare(a.Version, b.Version) })
		files = files[:min(len(files), maxRetriedFiles)]
	}
	err = side.EachFile(ctx, func(f table.Listed) {
		if f.Version <= c.retry.upTo {
			files = append(files, f)
		}
		if len(files) > 2*maxRetriedFiles {
			keepOldest()
		}
	})
	keepOldest()
	var bytes int64
	for i, f := range files {
		bytes += upsert.MemoryFor(f.File)
		if i > 0 && bytes > c.s.o.FileBytes {
			return files[:i], err
		}
	}
	return files, err
}
