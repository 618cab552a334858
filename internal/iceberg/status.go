package iceberg

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ottla/internal/base/lazy"
	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/external"
	"ottla/internal/iceberg/upsert"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/status"
	"ottla/protocol/config"
)

// Status describes the tables that this broker commits, and the partitions that it leads. An empty topic stands
// for all. It does not use the store.
func (s *Service) Status(topic string) (tables []status.Table, partitions []status.TablePartition) {
	for _, c := range s.committersOf(topic) {
		tables = append(tables, c.describe(false))
	}
	other := func(p status.TablePartition) bool { return topic != "" && p.Topic != topic }
	return tables, slices.DeleteFunc(s.measureLag(), other)
}

func (s *Service) committersOf(topic string) (found []*committer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.committers {
		if topic == "" || c.topic == topic || c.name() == topic {
			found = append(found, c)
		}
	}
	slices.SortFunc(found, func(a, b *committer) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), slices.Compare(a.id[:], b.id[:]))
	})
	return found
}

// describe takes whether the caller may read the table's records. Health and the metrics serve callers that may not.
func (c *committer) describe(mayRead bool) status.Table {
	img := c.s.image.Load()
	d := status.Table{
		Name: c.name(), Topic: c.topic, TopicDeleted: img.TopicByID(c.id) == nil, Mode: config.TableDisabled,
		Commit: c.faults.commit.status(), Catalog: c.faults.catalog.status(),
		Maintenance: cmp.Or(c.faults.check.status(), c.faults.verify.status(),
			c.faults.merge.status(), c.faults.sweep.status()),
	}
	if t := img.TopicByID(c.id); t != nil {
		d.Mode = config.TableModeAsSet(img.Config(config.Topic, t.Name))
	}
	if c.s.o.External != nil {
		d.ExternalName = c.s.o.External.NameOf(d.Name)
		d.Misplaced, d.Unprotected = c.notice(external.ErrMisplaced), c.notice(external.ErrUnprotected)
	}
	if t := img.Table(c.id); t != nil {
		d.Dropping, d.Skipped = t.Dropped, t.Skipped
	}
	if v := c.loaded.Load(); v != nil {
		main, side := v.main.Summary(), v.side.Summary()
		schema, _ := v.main.Schema()
		d.Loaded, d.Location, d.Conflicts = true, v.main.Metadata().Location, columns.Conflicts(schema)
		d.Renames, d.Incomplete = columns.Renames(schema), columns.HasIncompleteRows(schema)
		d.Upsert, d.Cleared = v.UpsertMode != "", v.history.Cleared
		d.ColumnNotes = c.columnNotes(v, d.Mode == config.TableJSON, mayRead)
		if _, err := layoutOf(img, c.id).spec(schema); err != nil && main.Rows > 0 {
			d.Unpartitioned = err.Error()
		}
		if d.Upsert {
			d.LimitPercent, d.Unavailable = upsert.DefaultLimit.Percent(main), v.history.Unavailable
		}
		if forms := v.history.Keys.Forms; forms.Changed() {
			d.KeysChanged = fmt.Sprintf("the keys have had the forms %q", forms)
		}
		d.Rows, d.Rejected, d.Bytes, d.Files = main.Rows, side.Rows, main.Bytes+side.Bytes, main.Files+side.Files
		d.Manifests, d.Snapshots, d.Rewound = main.Manifests, main.Snapshots, v.history.Rewound
		d.CommitAgeMs = max(time.Since(main.Committed).Milliseconds(), 0)
		if !mayRead {
			hideRecordText(&d, schema, len(v.history.Keys.Forms))
		}
	}
	return d
}

// hideRecordText removes what stems from records: the names and types of columns, and the forms of keys.
func hideRecordText(d *status.Table, schema typed.Type, keyForms int) {
	const hint = "With Read on the topic, `ottla table describe` has the details."
	d.Conflicts = slices.Repeat([]string{"A field has a second column. " + hint}, len(d.Conflicts))
	d.Renames = slices.Repeat([]string{"A column takes fields of several names. " + hint}, len(d.Renames))
	if d.KeysChanged != "" {
		d.KeysChanged = fmt.Sprintf("the keys have had %d forms, which `ottla table describe` shows", keyForms)
	}
	if d.Unpartitioned != "" {
		d.Unpartitioned = "the table has no such column of a suitable type"
	}
	d.Catalog.Error = word().ReplaceAllStringFunc(d.Catalog.Error, func(name string) string {
		if hasFieldColumn(schema, name) { // the external catalog may quote the schema that it refuses
			return "***"
		}
		return name
	})
}

// word matches the characters of a column's name.
var word = lazy.Regexp(`[\pL\p{Nd}_]+`)

func hasFieldColumn(t typed.Type, name string) bool {
	return slices.ContainsFunc(t.Fields, func(f typed.Field) bool {
		return (f.Name == name && !columns.IsBase(f)) || hasFieldColumn(f.Type, name)
	})
}
