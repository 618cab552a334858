package restore

// The backup has no copy of the Iceberg tables, and a table cannot go back: its old files may be deleted, and a
// restore of a later moment needs its new ones.

import (
	"context"
	"encoding/json"
	"fmt"

	"ottla/internal/base/tableconfig"
	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol"
)

// fitTables forgets the tables that the store no longer has, and with --at those that have rows from after the
// moment. Their topics begin new tables.
func (p *plan) fitTables(ctx context.Context) error {
	for _, t := range p.image.Tables() {
		if t.Dropped || p.o.Drill {
			continue
		}
		stored, err := p.storedTable(ctx, t)
		switch {
		case table.Damaged(err):
			p.warn("table %s begins again from its topic's records: %v", t.Name(), err)
		case err != nil:
			return fmt.Errorf("read table %s: %w", t.Name(), err)
		case !p.isAhead(stored):
			p.unsetOutdatedRetention(t)
			continue
		case p.o.At.IsZero():
			p.warn("table %s keeps rows that its topic has lost, so a partition and offset can occur twice in it",
				t.Name())
			continue
		default:
			p.warn("table %s has rows from after the moment, so it begins again from its topic's records. The old "+
				"table stays unchanged in the store's directory %s", t.Name(), t.Directory)
		}
		if t.UpsertMode != "" {
			p.warn("the new upsert table %s lacks the keys whose records its topic has deleted by retention", t.Name())
		}
		p.edit(p.image.TableRemovalRecords(t.ID)...)
	}
	return nil
}

// unsetOutdatedRetention keeps the rows of a table without a topic if its retention has changed after the moment,
// because no command can change it in the new cluster. One that has not changed stays: the user wants those rows gone.
func (p *plan) unsetOutdatedRetention(t *state.Table) {
	unset := p.image.UnsetTableRetentionRecords(t.ID)
	if len(unset) == 0 || p.image.TableRetentionMs(t.ID) == p.last().Image.TableRetentionMs(t.ID) {
		return
	}
	p.warn("the rows of table %s no longer expire, because its topic is not restored, and %s has changed after the "+
		"moment. `ottla table drop %[1]s` deletes them", t.Name(), tableconfig.RetentionMs)
	p.edit(unset...)
}

// storedTable returns the state from which the new cluster would continue a table.
func (p *plan) storedTable(ctx context.Context, t *state.Table) (*state.Table, error) {
	store := table.Store{Bucket: p.o.Bucket, URL: p.o.URL}
	newer, err := table.Newer(ctx, store, t.Directory, t.Version)
	if err != nil {
		return nil, err
	}
	if newer == nil {
		_, err = table.Load(ctx, store, t.Main)
		return t, err
	}
	stored := new(state.Table)
	return stored, json.Unmarshal([]byte(newer.Property(table.StateProperty)), stored)
}

func (p *plan) isAhead(t *state.Table) bool {
	if p.image.TopicByID(t.ID) == nil { // the table has outlived its topic
		return false
	}
	for n, read := range t.Positions {
		at := p.backup.moment.Positions[protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}]
		if read.Offset > at.End || (at.LastEpoch >= 0 && read.Epoch > at.LastEpoch) {
			return true
		}
	}
	return false
}
