package iceberg

// This file turns a topic's configs into the columns, the partitioning and the rules of its table.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/tableconfig"
	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
	"ottla/protocol"
	"ottla/protocol/config"
)

// layout is what the operator wants of a table.
type layout struct {
	tableconfig.Settings
	mode   string
	level7 bool // brokers of that release may still write the table
	// followsJSON, in the mode schema, stands for the config's value json.
	followsJSON, mayWiden, marksGaps bool
	expiredBeforeMs                  int64 // set during a round
}

func layoutOf(img *image.Image, id protocol.TopicID) layout {
	var overrides map[string]string
	if t := img.TopicByID(id); t != nil {
		overrides = img.Config(config.Topic, t.Name)
	}
	l := layoutWith(img, overrides)
	l.RetentionMs = img.TableRetentionMs(id)
	return l
}

func layoutWith(img *image.Image, overrides map[string]string) layout {
	return layout{
		Settings: tableconfig.Of(overrides), mode: config.TableMode(overrides), level7: img.TablesKeepLegacyNames(),
		followsJSON: config.TableFollowsJSON(overrides), mayWiden: img.TablesMayWiden(),
		marksGaps: img.TablesMarkGaps(),
	}
}

func (l layout) rules() columns.Rules {
	return columns.Rules{
		Mode: l.mode, WithoutID: !l.level7, Upsert: l.Upsert, FollowsJSON: l.followsJSON,
		MarksGaps: l.marksGaps && l.Upsert,
	}
}

// baseColumns returns the schema that a table needs before it takes rows.
func (l layout) baseColumns(current typed.Type) typed.Type {
	next, changed := columns.ForMode(current, l.mode)
	if l.mode == config.TableSchema && !l.level7 && (changed || l.Upsert) {
		return columns.WithRecordType(next)
	}
	return next
}

// spec returns the partition spec for a schema. If the topic's config does not fit, that has no field.
func (l layout) spec(schema typed.Type) (datafile.Spec, error) {
	p := l.Partitioning
	if p.Transform == "" {
		return datafile.Spec{}, nil
	}
	at := slices.IndexFunc(schema.Fields, func(f typed.Field) bool { return f.Name == p.Column })
	if at < 0 {
		return datafile.Spec{}, fmt.Errorf("the table has no column %s", p.Column)
	}
	kinds := []typed.Kind{typed.Timestamp, typed.TimestampTZ}
	switch p.Transform {
	case "identity":
		kinds = []typed.Kind{typed.String, typed.Int, typed.Long, typed.Boolean, typed.Date}
	case "day", "month":
		kinds = append(kinds, typed.Date)
	}
	column := schema.Fields[at]
	if !slices.Contains(kinds, column.Type.Kind) {
		return datafile.Spec{}, fmt.Errorf("column %s has the type %s, and partitioning by %s needs one of %v",
			p.Column, column.Type.Kind, p.Transform, kinds)
	}
	return datafile.Spec{Transform: p.Transform, SourceID: column.ID}, nil
}

// prepare plans what base must change before it takes further rows, and reports whether there is any such change.
func (l layout) prepare(base, next *version, main *table.Change) (changed bool, _ error) {
	next.UpsertMode = l.UpsertMode(l.mode)
	if err := base.CheckUpsertMode(next.UpsertMode); err != nil {
		return false, err
	}
	next.history.Widens = base.history.Widens || l.followsJSON || (base.Version == 0 && l.mayWiden)
	current, _ := base.main.Schema()
	schema := l.baseColumns(current)
	if len(schema.Fields) > len(current.Fields) {
		main.Schema = &schema
	}
	known := schema
	if base.Version == 0 { // an external catalog creates its copy with these columns, and the first spec
		known.Fields = known.Fields[:datafile.TimestampID]
	}
	spec, _ := l.spec(known) // the column may be yet to come, and describe reports the error
	if !spec.HasFieldOf(base.main.Spec()) {
		main.Spec = &spec
	}
	hasNewRules := next.UpsertMode != base.UpsertMode || next.history.Widens != base.history.Widens
	return main.Schema != nil || main.Spec != nil || hasNewRules, nil
}

// request returns the part of an export.Request that all leaders get.
func (l layout) request(base *version) export.Request {
	r := export.Request{
		TopicID: base.ID, Topic: base.Topic, Rules: l.rules(),
		Main: base.main.Target(base.Version + 1), Side: base.side.Target(base.Version + 1),
	}
	r.Schema, _ = base.main.Schema()
	r.RawKeys, r.Widens, r.Fixed = base.history.Keys.Raw, base.history.Widens, base.history.Fixed
	if !l.level7 {
		age := time.Since(time.UnixMilli(base.CreatedMs))
		r.MainPartitioning, r.SidePartitioning = partitioningOf(base.main, age), partitioningOf(base.side, age)
	}
	if l.RetentionMs >= 0 {
		r.ExpiredBeforeMs = l.expiredBeforeMs
	}
	return r
}

// partitioningOf allows no further small partitions in a table that has too many files for its rows and its age.
// Otherwise a slow topic with scattered values would still get a file for each record.
func partitioningOf(t *table.Table, age time.Duration) *export.Partitioning {
	const smallPerJob, smallPerTable, rowsPerFile = 64, 512, 100
	s := t.Summary()
	allowed := smallPerTable + s.Rows/rowsPerFile + int64(age/time.Hour) - s.Files
	return &export.Partitioning{Spec: t.Spec(), Small: min(max(allowed, 0), smallPerJob)}
}

// CheckConfigs returns why a topic's records or schemas do not fit the overrides that it is to have. The topic need
// not exist. What it cannot find out now does not count: the side table and health then report it.
func (s *Service) CheckConfigs(ctx context.Context, topic string, overrides map[string]string) error {
	img := s.image.Load()
	was, wanted := layoutWith(img, img.Config(config.Topic, topic)), layoutWith(img, overrides)
	t := img.Topic(topic)
	var refusal, unknown error
	switch {
	case wanted.mode == config.TableDisabled || wanted.level7 || tableconfig.Check(overrides) != nil:
	case wanted.Upsert && t != nil && (!was.Upsert || was.mode == config.TableDisabled):
		refusal, unknown = s.checkKeys(ctx, t)
	case wanted.Partitioning != was.Partitioning || wanted.mode != was.mode:
		refusal, unknown = s.checkPartitioning(ctx, img, topic, wanted)
	}
	if unknown != nil {
		s.o.Logger.Warn("cannot check a table's configs against its topic", "topic", topic, "cause", unknown)
	}
	return refusal
}

func (s *Service) checkKeys(ctx context.Context, t *image.Topic) (refusal, unknown error) {
	byLeader := map[protocol.BrokerID][]export.Partition{}
	for i, p := range t.Partitions {
		byLeader[p.Leader] = append(byLeader[p.Leader], export.Partition{Partition: int32(i)})
	}
	for leader, partitions := range byLeader {
		resp, err := s.call(ctx, leader, export.Request{TopicID: t.ID, Partitions: partitions, SampleKeys: true})
		if resp.SawKey {
			return nil, nil
		}
		unknown = cmp.Or(unknown, err)
		if resp.SawRecord {
			refusal = errors.New(tableconfig.Upsert + " needs records with keys, and the topic's latest have none")
		}
	}
	return refusal, unknown
}

func (s *Service) checkPartitioning(
	ctx context.Context, img *image.Image, topic string, l layout,
) (refusal, unknown error) {
	var schema typed.Type
	if _, err := l.spec(l.baseColumns(schema)); err == nil && l.Partitioning.Column != "record_type" {
		return nil, nil
	}
	if t := img.Topic(topic); t != nil && img.Table(t.ID) != nil && !img.Table(t.ID).Dropped {
		loaded, err := table.Load(ctx, s.store, img.Table(t.ID).Main)
		if err != nil {
			return nil, err
		}
		schema, _ = loaded.Schema()
	}
	converter := columns.NewConverter(s.o.Schemas, topic, l.rules(), l.baseColumns(schema))
	if err := converter.ProposeLatest(ctx); err != nil {
		return nil, err
	}
	schema = converter.Proposal()
	isSource := func(f typed.Field) bool { return f.Name == l.Partitioning.Column }
	decides := func(f typed.Field) bool { return !columns.IsBase(f) || isSource(f) }
	_, err := l.spec(schema)
	mayCome := l.followsJSON && !slices.ContainsFunc(schema.Fields, isSource)
	if err == nil || mayCome || (l.mode == config.TableSchema && !slices.ContainsFunc(schema.Fields, decides)) {
		return nil, nil
	}
	return fmt.Errorf("%s does not fit: %w", tableconfig.PartitionBy, err), nil
}
