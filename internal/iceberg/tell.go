package iceberg

// This file tells the readers that do not use our catalog of a committed version.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/internal/iceberg/external"
	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
)

// publishTimeout is how long a slow external catalog can delay the next round.
const publishTimeout = 20 * time.Second

// recheckInterval is how long a drop or purge of an idle table's copy can go unnoticed.
const recheckInterval = 3 * time.Minute

// told has, by namespace, what version-hint.text and the external catalog are known to point to.
type told struct {
	name                 string
	announced, published map[string]state.Object
	rechecked            time.Time
}

// tell returns no error of the external catalog, because neither commits nor retention wait for that. Only the
// sweep does: it starts when all readers can find v.
func (c *committer) tell(ctx context.Context, v *version) error {
	name, sweep := c.name(), c.sweepDue(v)
	if sweep || name != c.told.name { // a deposed committer may have told them of an older version since
		c.told = told{name, map[string]state.Object{}, map[string]state.Object{}, c.told.rechecked}
	}
	if err := c.recheck(ctx, v); err != nil {
		return fmt.Errorf("cannot read the current metadata file: %w", err)
	}
	announce := func(_ string, t *table.Table) error { return t.Announce(ctx) }
	if err := forEachNew(v, c.told.announced, announce); err != nil {
		return fmt.Errorf("cannot update version-hint.text: %w", err)
	}
	if err := c.deleteLegacyFiles(ctx, v); err != nil {
		return fmt.Errorf("cannot delete the metadata files of an earlier release: %w", err)
	}
	if c.s.o.External != nil && !c.faults.catalog.backingOff() {
		c.s.rounds.without(func() { c.faults.catalog.record(ctx, c.publish(ctx, v, name)) })
	}
	if sweep && ctx.Err() == nil && !c.catalogHoldsFiles() {
		c.startSweep(v)
	}
	return nil
}

// recheck has v published again now and then, because a user of the external catalog may have dropped the copy. It
// fails if that drop has purged our files.
func (c *committer) recheck(ctx context.Context, v *version) error {
	if c.recheckWanted.Swap(false) {
		c.told.rechecked = time.Time{}
	}
	if c.s.o.External == nil || time.Since(c.told.rechecked) < recheckInterval {
		return nil
	}
	if err := c.probe(ctx, v); err != nil {
		return err
	}
	clear(c.told.published)
	c.told.rechecked = time.Now()
	return nil
}

// deleteLegacyFiles does not wait for a sweep, because ClickHouse cannot read the directory until they are gone.
// Readers that use the directory open the announced copies, and those of a catalog get the content from it.
func (c *committer) deleteLegacyFiles(ctx context.Context, v *version) error {
	if !c.hasLegacy || table.HasLegacyName(v.Main) || table.HasLegacyName(v.Side) {
		return nil
	}
	if _, err := c.s.o.Owner.Confirm(ctx); err != nil {
		return err
	}
	for _, t := range v.byNamespace() {
		keys, err := t.LegacyFiles(ctx)
		if err == nil && len(keys) > 0 {
			err = c.s.o.Bucket.Delete(ctx, keys)
		}
		if err != nil {
			return err
		}
	}
	c.hasLegacy = false
	return nil
}

func (c *committer) publish(ctx context.Context, v *version, name string) error {
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	if v.Side.Key == "" { // a dropped table may have had one
		c.notices.Delete(state.SideNamespace)
	}
	return forEachNew(v, c.told.published, func(namespace string, t *table.Table) error {
		if c.s.publications.acquire(ctx) != nil {
			return errors.New("the external catalog is too slow for all tables")
		}
		defer c.s.publications.release()
		if name != c.topic { // a new topic has taken the name
			if err := c.s.o.External.Remove(ctx, namespace, c.topic, t.Metadata().TableUUID); err != nil {
				return err
			}
		}
		switch err := c.s.o.External.Publish(ctx, namespace, name, t.Metadata()); {
		case errors.Is(err, external.ErrMisplaced), errors.Is(err, external.ErrUnprotected):
			c.notices.Store(namespace, err)
		case err != nil:
			return err
		default:
			c.notices.Delete(namespace)
		}
		return nil
	})
}

// notice returns what the external catalog's client has reported of the given kind, or "".
func (c *committer) notice(kind error) string {
	for _, namespace := range []string{state.Namespace, state.SideNamespace} {
		stored, _ := c.notices.Load(namespace)
		if cause, ok := stored.(error); ok && errors.Is(cause, kind) {
			return cause.Error()
		}
	}
	return ""
}

// forEachNew calls f for the tables of v that are not in done, and adds them.
func forEachNew(v *version, done map[string]state.Object, f func(namespace string, t *table.Table) error) error {
	for namespace, t := range v.byNamespace() {
		if done[namespace] != t.Object() {
			if err := f(namespace, t); err != nil {
				return err
			}
			done[namespace] = t.Object()
		}
	}
	return nil
}

// name returns the table's name in the catalogs.
func (c *committer) name() string {
	if t := c.s.image.Load().Table(c.id); t != nil {
		return t.Name()
	}
	return c.topic
}
