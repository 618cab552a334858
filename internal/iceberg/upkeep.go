package iceberg

// This file adds to a commit what does not come from the leaders: merges, expiry, and the deletes of upserts.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/table"
	"ottla/internal/iceberg/upsert"
)

// mergeWait is how long a commit waits for the merges of other tables, before it goes without its own.
const mergeWait = 5 * time.Second

// unknownAge is the oldest timestamp of a table whose manifests the committer has not read. No row has an
// earlier one.
const unknownAge = 0

// expiry lets rows stay an eighth longer, and a day at most, so that a file is not rewritten at every commit.
func (l layout) expiry() table.Expiry {
	if l.RetentionMs < 0 || l.expiredBeforeMs < 0 {
		return table.Expiry{}
	}
	beforeMs := l.expiredBeforeMs
	return table.Expiry{Before: 1000 * beforeMs, Due: 1000 * (beforeMs - min(l.RetentionMs/8, 24*time.Hour.Milliseconds()))}
}

// oldest has, for both tables, a time that is at most their lowest timestamp. It spares most rounds the manifests.
type oldest struct{ main, side int64 }

func (c *committer) upkeepBoth(ctx context.Context, l layout, d *draft) (err error) {
	if d.base.UpsertMode == "" {
		err = c.upkeep(ctx, l, d.base.main, &d.main, &d.next.oldest.main)
	}
	if c.retry != nil {
		d.next.oldest.side = unknownAge
		return err
	}
	return errors.Join(err, c.upkeep(ctx, l, d.base.side, &d.side, &d.next.oldest.side))
}

// expiresMore reports whether the draft expires rows, and leaves some that are due.
func (d *draft) expiresMore(l layout) bool {
	due := l.expiry().Due
	return (!d.main.Overwrite.Empty() && d.next.oldest.main < due) || (!d.side.Overwrite.Empty() && d.next.oldest.side < due)
}

// upkeep has a change expire rows, or else merge small files. The change is usable even if that fails. oldest is at
// most the lowest timestamp in t, and afterwards in its next version.
func (c *committer) upkeep(ctx context.Context, l layout, t *table.Table, change *table.Change, oldest *int64) (err error) {
	defer func() {
		for _, f := range change.Files {
			first, _ := f.Timestamps()
			*oldest = min(*oldest, first)
		}
	}()
	expiry := l.expiry()
	expires := *oldest < expiry.Due && !t.Moved()
	if c.faults.merge.backingOff() || (!expires && !t.WantsMerge(change.Now)) {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, mergeWait)
	defer cancel()
	if c.s.merges.acquire(waiting) != nil {
		return nil
	}
	defer c.s.merges.release()
	if expires {
		if change.Overwrite, *oldest, err = t.Expire(ctx, change.Version, expiry, change.Policy); err != nil {
			*oldest = unknownAge
		}
	}
	if !change.Overwrite.Empty() {
		return err
	}
	var mergeErr error
	change.Merged, mergeErr = t.Merge(ctx, change.Version, change.Now, change.Policy)
	return errors.Join(err, mergeErr)
}

// erasureInterval is the time between two erasures. A row is in no current file after the second that follows its
// deletion.
const erasureInterval = 3 * 24 * time.Hour

// erasure marks the end of the last pass that took deleted rows out of an upsert table's files. The next pass covers
// the files up to Version, so it ends however fast rows are deleted meanwhile.
type erasure struct {
	Ms      int64 `json:"ms"`
	Version int64 `json:"version"`
}

// erases reports whether an erasure is due, and the draft can take it.
func (d *draft) erases() bool {
	last := time.UnixMilli(cmp.Or(d.base.history.Erasure.Ms, d.base.CreatedMs))
	return !d.widens && d.base.main.Summary().DeletedRows > 0 && time.Since(last) >= erasureInterval
}

// needsUpsert reports whether an upsert table has work besides an erasure.
func (d *draft) needsUpsert() bool { return len(d.main.Files) > 0 || d.base.main.Moved() }

// upsert turns the new files of an upsert table into a change that also removes the rows that they replace.
func (c *committer) upsert(ctx context.Context, l layout, d *draft) error {
	if err := c.s.upserts.acquire(ctx); err != nil {
		return err
	}
	defer c.s.upserts.release()
	base, r := d.base, l.request(d.base)
	behind := func(p export.Progress) bool {
		isStuck := p.Held && p.Next == base.Position(p.Partition)
		return p.Error != "" || isStuck || p.Unfinished()
	}
	commit := upsert.Commit{
		Main: base.main, Side: base.side, Version: d.next.Version, Files: d.main.Files, SideFiles: d.side.Files,
		Retried: d.retries, CaughtUp: len(d.partitions) > 0 && !slices.ContainsFunc(d.partitions, behind),
		Converter: columns.NewConverter(c.s.o.Schemas, c.topic, r.Rules, r.Schema),
		FileBytes: c.s.o.FileBytes, Limit: upsert.DefaultLimit,
	}
	if !d.erases() {
		_, err := d.apply(ctx, commit)
		return err
	}
	erasing := commit
	erasing.EraseUpTo, erasing.Spare = base.history.Erasure.Version, math.MaxInt64
	if c.s.o.Spare != nil {
		erasing.Spare = c.s.o.Spare() / int64(c.s.o.Jobs) // so many tables can erase at once
	}
	erasesMore, err := d.apply(ctx, erasing)
	if err == nil {
		if !erasesMore {
			d.next.history.Erasure, d.moved = erasure{time.Now().UnixMilli(), d.next.Version}, true
		}
		return nil
	}
	// The round goes on without the erasure, because only a commit expires snapshots, and so frees space.
	d.skipped = fmt.Errorf("deleted rows are not erased: %w", err)
	if !d.needsUpsert() {
		return nil
	}
	_, err = d.apply(ctx, commit)
	return err
}

// apply gives the draft the result of upsert.Apply, and leaves it unchanged if that fails.
func (d *draft) apply(ctx context.Context, commit upsert.Commit) (erasesMore bool, _ error) {
	result, err := upsert.Apply(ctx, commit)
	if err != nil {
		return false, err
	}
	d.main.Files, d.main.Overwrite, d.skipped = nil, result.Overwrite, errors.Join(d.skipped, result.Skipped)
	d.next.history.Unavailable += result.Unavailable
	return result.ErasesMore, nil
}
