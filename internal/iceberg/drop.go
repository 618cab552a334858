package iceberg

import (
	"context"
	"fmt"
	"time"

	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol/config"
)

// dropPatience is how long a failing external catalog keeps a dropped table's files, and holds up its successor.
const dropPatience = 2 * time.Minute

// Drop removes a table from the catalog. Its committer then deletes the files.
func (s *Service) Drop(ctx context.Context, name string) error {
	if err := s.refresh(ctx); err != nil {
		return err
	}
	img := s.image.Load()
	t := img.TableNamed(name)
	if t == nil {
		return fmt.Errorf("there is no table %.300s; `ottla table list` shows the tables", name)
	}
	if modeOf(img, t.ID) != config.TableDisabled {
		return fmt.Errorf("topic %s still writes to the table: set its ottla.iceberg.mode to disabled first", t.Topic)
	}
	for directory := t.Directory; t != nil && t.Directory == directory && !t.Dropped; {
		next := *t
		next.Version, next.Dropped = t.Version+1, true
		err, tried := s.swap(ctx, t, &next), t
		if t = s.image.Load().Table(t.ID); t == tried { // otherwise this swap or a commit has succeeded
			return err
		}
	}
	return nil
}

// purge deletes the files of a dropped table, and then has the metadata forget it.
func (c *committer) purge(ctx context.Context, t *state.Table) error {
	if _, err := c.s.o.Owner.Confirm(ctx); err != nil {
		return err
	}
	if c.dropping.IsZero() {
		c.dropping = time.Now()
	}
	var err error
	if c.s.rounds.without(func() { err = c.unpublish(ctx, t) }); err != nil {
		if ctx.Err() != nil || !table.Damaged(err) && time.Since(c.dropping) < dropPatience {
			return err
		}
		c.logger.Warn("the external catalog may still list a dropped Iceberg table; drop it there", "cause", err)
	}
	for _, directory := range []string{t.Directory, t.SideDirectory()} {
		if err := table.Purge(ctx, c.s.store, directory); err != nil {
			return err
		}
	}
	c.logger.Info("deleted the files of a dropped Iceberg table", "directory", t.Directory)
	return c.s.swap(ctx, t, nil)
}

func (c *committer) unpublish(ctx context.Context, t *state.Table) (err error) {
	if c.s.o.External == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	v := c.loaded.Load()
	if v == nil || v.Main != t.Main {
		if v, err = c.load(ctx, t); err != nil {
			return err
		}
	}
	for namespace, dropped := range v.byNamespace() {
		for _, name := range []string{c.topic, c.name()} {
			if err := c.s.o.External.Remove(ctx, namespace, name, dropped.Metadata().TableUUID); err != nil {
				return err
			}
		}
	}
	return nil
}
