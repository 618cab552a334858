package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
	"ottla/protocol/config"
)

// outcome is the result of a round.
type outcome struct {
	partitions []export.Progress // as committed: all of the topic's, or none
	again      bool              // the round has made progress, and has left work
	err        error
}

// round commits at most one version, and tells readers of the current one.
func (c *committer) round(ctx context.Context) outcome {
	if c.faults.commit.failing() { // the last swap may have succeeded, and without a controller files are wasted
		if err := c.s.refresh(ctx); err != nil {
			return outcome{err: err}
		}
	}
	if _, err := c.s.o.Owner.Generation(ctx); err != nil {
		return outcome{err: err}
	}
	img := c.s.image.Load()
	t := img.Table(c.id)
	if t == nil {
		return c.advance(ctx, img, c.empty())
	}
	c.directory = ""
	if t.Dropped {
		return outcome{err: c.purge(ctx, t)}
	}
	base, err := c.current(ctx, t)
	if table.Damaged(err) {
		err = fmt.Errorf("%w; put the file back, or disable the mode and run `ottla table drop %s`", err, t.Name())
	}
	if err != nil {
		return outcome{err: err}
	}
	c.hasLegacy = c.hasLegacy || table.HasLegacyName(base.Main) || table.HasLegacyName(base.Side)
	result := c.advance(ctx, img, base)
	if v := c.loaded.Load(); v != nil {
		result.err = cmp.Or(result.err, c.tell(ctx, v))
	}
	return result
}

// draft is the version after base while a round plans it. next has the tables of base so far.
type draft struct {
	base, next *version
	main, side table.Change
	partitions []export.Progress
	moved      bool  // next differs from base, even without a change to its tables
	retries    bool  // the round belongs to a retry
	widens     bool  // main has a widening, and nothing else
	skipped    error // why the compaction of an upsert table has left work out
}

// discard deletes the data files of a draft that no swap has named.
func (d *draft) discard(ctx context.Context, b bucket.Bucket) {
	for _, c := range []*table.Change{&d.main, &d.side} {
		datafile.Discard(ctx, b, c.Files, c.Merged.Files, c.Overwrite.Added)
	}
}

// advance commits the version after base, unless nothing would change.
func (c *committer) advance(ctx context.Context, img *image.Image, base *version) outcome {
	d := &draft{base: base, next: new(*base)}
	d.next.Version++
	result := c.planAndCommit(ctx, img, d)
	if d.retries && result.err != nil && ctx.Err() == nil { // the rounds in between would hide that it keeps failing
		c.endRetry(result.err)
	}
	return result
}

func (c *committer) planAndCommit(ctx context.Context, img *image.Image, d *draft) outcome {
	base := d.base
	l := layoutOf(img, c.id)
	l.expiredBeforeMs = c.s.o.Downtime.ExpiredBeforeMs(time.Now().UnixMilli(), l.RetentionMs)
	err := c.collect(ctx, img, l, d)
	if err == nil {
		err = c.widenIfProposed(ctx, d)
	}
	if err == nil && base.UpsertMode != "" && (d.needsUpsert() || d.erases()) {
		c.s.rounds.without(func() { err = c.upsert(ctx, l, d) })
	}
	if err != nil {
		d.discard(ctx, c.s.o.Bucket)
		return outcome{err: err}
	}
	for _, change := range []*table.Change{&d.main, &d.side} {
		change.Version, change.Now, change.Policy = d.next.Version, time.Now(), c.s.policy()
	}
	if !d.widens {
		err = errors.Join(d.skipped, c.upkeepBoth(ctx, l, d))
		if !c.faults.merge.backingOff() {
			c.faults.merge.record(ctx, err)
		}
	}
	result := outcome{partitions: d.partitions, err: firstError(d.partitions), again: d.retries || c.retry != nil}
	if !d.moved && !changes(base.side, &d.side) && !changes(base.main, &d.main) {
		unchanged := *base
		unchanged.oldest = d.next.oldest
		c.loaded.CompareAndSwap(base, &unchanged)
		return result
	}
	if err := c.commit(ctx, d); err != nil {
		return outcome{err: err}
	}
	c.logCommit(d)
	prepared := d.main.Schema != nil || (d.moved && len(d.partitions) == 0)
	result.again = result.again || prepared || d.expiresMore(l) ||
		slices.ContainsFunc(d.partitions, export.Progress.Unfinished)
	return result
}

// collect gives a draft the changes that its layout needs, or else rows.
func (c *committer) collect(ctx context.Context, img *image.Image, l layout, d *draft) (err error) {
	if l.mode == config.TableDisabled {
		c.endRetry(errSwitchedOff)
		return nil
	}
	if d.moved, err = l.prepare(d.base, d.next, &d.main); d.moved || err != nil {
		return err
	}
	if c.takesRetryTurn(d.base) {
		c.planRetry(ctx, l, d)
		return nil
	}
	var got export.Response
	c.s.rounds.without(func() { got = c.gather(ctx, img.TopicByID(c.id), l, d.base) })
	d.main.Schema, d.main.Files, d.side.Files = got.Proposal, got.Main, got.Side
	d.partitions, d.moved = got.Partitions, d.next.move(got.Partitions)
	d.next.history.add(&got)
	return nil
}

// move takes the new positions, and reports whether any has changed.
func (v *version) move(partitions []export.Progress) (moved bool) {
	v.Positions = slices.Clone(v.Positions)
	v.history.Epochs = maps.Collect(maps.All(v.history.Epochs))
	for _, p := range partitions {
		for int(p.Partition) >= len(v.Positions) {
			v.Positions = append(v.Positions, state.Start)
		}
		moved = moved || v.Positions[p.Partition] != p.Next
		v.Positions[p.Partition] = p.Next
		v.Skipped += p.Skipped
		v.history.Epochs[p.Partition] = export.TrimEpochs(p.Epochs, len(partitions))
		v.history.Rewound += p.Lost
	}
	return moved
}

func changes(t *table.Table, c *table.Change) bool {
	return len(c.Files) > 0 || c.Schema != nil || !c.Merged.Empty() || !c.Overwrite.Empty() || t.Due(c.Now, c.Policy)
}

// logCommit logs what is unusual about a commit.
func (c *committer) logCommit(d *draft) {
	base, next := d.base, d.next
	if base.Version == 0 {
		c.logger.Info("created an Iceberg table", "location", next.main.Metadata().Location)
	}
	if base.Side.Key == "" && next.Side.Key != "" {
		c.logger.Warn("records that do not decode go to the side table", "table", state.SideNamespace+"."+c.topic)
	}
	if d.main.Schema != nil {
		old, _ := base.main.Schema()
		known := columns.Conflicts(old)
		for _, conflict := range columns.Conflicts(*d.main.Schema) {
			if !slices.Contains(known, conflict) {
				c.logger.Warn("Iceberg cannot express a schema change", "detail", conflict)
			}
		}
	}
	for _, p := range d.partitions {
		if p.Skipped > 0 {
			c.logger.Warn("records were deleted before the Iceberg table had them",
				"partition", p.Partition, "offsets", p.Skipped)
		}
		if p.Lost > 0 {
			c.logger.Warn("the log has lost records that the Iceberg table keeps, so offsets will repeat there",
				"partition", p.Partition, "offsets", p.Lost, "below", base.Position(p.Partition).Offset)
		}
	}
}
