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
	"ottla/protocol/config"
)

// mergeWait is how long a commit waits for the merges of other tables, before it goes without its own.
const mergeWait = 5 * time.Second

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
		err = fmt.Errorf("%w; put the file back, or disable the mode and run `ottla storage drop-table %s`", err, t.Name())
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

// advance commits the version after base, unless nothing would change.
func (c *committer) advance(ctx context.Context, img *image.Image, base *version) outcome {
	next := *base
	next.Version++
	var got export.Response
	if mode := modeOf(img, c.id); mode != config.TableDisabled {
		schema, _ := base.main.Schema()
		if wanted, changed := columns.ForMode(schema, mode); changed {
			got.Proposal = &wanted
		} else {
			c.s.rounds.without(func() { got = c.gather(ctx, img.TopicByID(c.id), mode, base) })
		}
	}
	moved := next.move(got.Partitions)
	main, mainErr := c.plan(ctx, base.main, next.Version, got.Main)
	side, sideErr := c.plan(ctx, base.side, next.Version, got.Side)
	if !c.faults.merge.backingOff() {
		c.faults.merge.record(ctx, errors.Join(mainErr, sideErr))
	}
	main.Schema = got.Proposal
	if !changes(base.side, side) {
		side = nil
	} else if base.Side.Key == "" {
		side.Schema = new(columns.Side())
	}
	result := outcome{partitions: got.Partitions, err: firstError(got.Partitions)}
	if !moved && side == nil && !changes(base.main, main) {
		return result
	}
	if err := c.commit(ctx, base, &next, main, side); err != nil {
		return outcome{err: err}
	}
	c.logCommit(base, &next, got)
	result.again = got.Proposal != nil || slices.ContainsFunc(got.Partitions, export.Progress.Unfinished)
	return result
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

// plan returns a change that adds files, and merges small ones. It is usable even if merging fails.
func (c *committer) plan(
	ctx context.Context, t *table.Table, version int64, files []datafile.File,
) (change *table.Change, err error) {
	change = &table.Change{Version: version, Now: time.Now(), Files: files, Policy: c.s.policy()}
	if !t.WantsMerge(change.Now) || c.faults.merge.backingOff() {
		return change, nil
	}
	waiting, cancel := context.WithTimeout(ctx, mergeWait)
	defer cancel()
	if c.s.merges.acquire(waiting) == nil {
		defer c.s.merges.release()
		change.Merged, err = t.Merge(ctx, version, change.Now, change.Policy)
	}
	return change, err
}

func changes(t *table.Table, c *table.Change) bool {
	return len(c.Files) > 0 || c.Schema != nil || !c.Merged.Empty() || t.Due(c.Now, c.Policy)
}

// logCommit logs what is unusual about a commit.
func (c *committer) logCommit(base, next *version, got export.Response) {
	if base.Version == 0 {
		c.logger.Info("created an Iceberg table", "location", next.main.Metadata().Location)
	}
	if base.Side.Key == "" && next.Side.Key != "" {
		c.logger.Warn("records that do not decode go to the side table", "table", state.SideNamespace+"."+c.topic)
	}
	if got.Proposal != nil {
		old, _ := base.main.Schema()
		known := columns.Conflicts(old)
		for _, conflict := range columns.Conflicts(*got.Proposal) {
			if !slices.Contains(known, conflict) {
				c.logger.Warn("Iceberg cannot express a schema change", "detail", conflict)
			}
		}
	}
	for _, p := range got.Partitions {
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
