package external

// This file compares a copy with our metadata, and plans its update.

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/iceberg/table"
)

const (
	ownerProperty     = "ottla.table-uuid"
	publishedProperty = "ottla.published"
	mainBranch        = "main"
	adviceToDrop      = "drop the table there with purgeRequested=false (in Lakekeeper also force=true), " +
		"and ottla creates it again"
)

var errOtherSpecs = errors.New("another writer has changed the partitioning, or the catalog has not kept the ids of " +
	"our partition specs; " + adviceToDrop)

// tableCopy is the metadata of a table in the catalog, as far as it matters. Any writer may have made it.
type tableCopy struct {
	UUID               string                `json:"table-uuid"`
	Location           string                `json:"location"`
	FormatVersion      int                   `json:"format-version"`
	LastSequenceNumber int64                 `json:"last-sequence-number"`
	LastUpdatedMs      int64                 `json:"last-updated-ms"`
	LastColumnID       int32                 `json:"last-column-id"`
	CurrentSchemaID    int32                 `json:"current-schema-id"`
	Schemas            []table.Schema        `json:"schemas"`
	DefaultSpecID      int32                 `json:"default-spec-id"`
	PartitionSpecs     []table.PartitionSpec `json:"partition-specs"`
	Properties         map[string]string     `json:"properties"`
	Refs               map[string]table.Ref  `json:"refs"`
	Snapshots          []snapshotID          `json:"snapshots"`

	metadataFile string // the URL of the file that has all this
}

type snapshotID struct {
	ID int64 `json:"snapshot-id"`
}

// published is the value of publishedProperty. It is zero before the first version.
type published struct {
	SnapshotID     int64 `json:"snapshot"` // 0 if there is none
	SequenceNumber int64 `json:"sequence"`
	SchemaID       int32 `json:"schema"`  // the catalog's
	UpdatedMs      int64 `json:"updated"` // of our metadata
}

func (t *tableCopy) lastPublished() (last published, err error) {
	if text, ok := t.Properties[publishedProperty]; ok && json.Unmarshal([]byte(text), &last) != nil {
		err = fmt.Errorf("another writer has changed the property %s; %s", publishedProperty, adviceToDrop)
	}
	return last, err
}

func (t *tableCopy) isCopyOf(uuid string) bool {
	return uuid != "" && t.Properties[ownerProperty] == uuid
}

// compare returns an error unless t is an undisturbed copy of m's table, and reports whether it has a later version.
func (t *tableCopy) compare(m *table.Metadata) (ahead bool, err error) {
	switch {
	case t.Properties[ownerProperty] == "":
		return false, errors.New("the name belongs to a table that ottla has not created; rename that table")
	case !t.isCopyOf(m.TableUUID):
		return false, errors.New("the name belongs to the table of an earlier topic or of another cluster; " +
			"if that lasts, rename that table or give each cluster its own warehouse")
	case t.FormatVersion != m.FormatVersion:
		return false, fmt.Errorf("the table there has format version %d, not %d", t.FormatVersion, m.FormatVersion)
	}
	last, err := t.lastPublished()
	if err != nil {
		return false, err
	}
	if change := t.foreignChange(last); change != "" {
		return false, fmt.Errorf("another writer has %s, but only ottla may write; %s", change, adviceToDrop)
	}
	if m.LastSequenceNumber <= last.SequenceNumber {
		if m.CurrentSnapshotID != table.NoSnapshot && !slices.Contains(t.Snapshots, snapshotID{m.CurrentSnapshotID}) {
			return false, errors.New("its snapshots differ from the cluster's, as after a restore; " + adviceToDrop)
		}
		ahead = m.LastSequenceNumber < last.SequenceNumber || m.LastUpdatedMs < last.UpdatedMs
	}
	if !ahead && len(specsNotIn(m.PartitionSpecs, t.PartitionSpecs)) > 0 {
		return false, errOtherSpecs
	}
	return ahead, nil
}

// foreignChange describes what has happened to t since our last commit, or returns "".
func (t *tableCopy) foreignChange(last published) string {
	switch {
	case t.LastSequenceNumber > last.SequenceNumber:
		return "committed a snapshot"
	case t.Refs[mainBranch].SnapshotID != last.SnapshotID:
		return "changed the current snapshot"
	case len(t.Refs) > 1:
		return "added a branch or tag" // whose files our expiry would delete
	case last != published{} && t.CurrentSchemaID != last.SchemaID:
		return "changed the schema"
	}
	return ""
}

// requirements make a commit fail if the table is no longer t.
func (t *tableCopy) requirements() []object {
	var current *int64
	if ref, ok := t.Refs[mainBranch]; ok {
		current = &ref.SnapshotID
	}
	return []object{
		{"type": "assert-table-uuid", "uuid": t.UUID},
		{"type": "assert-ref-snapshot-id", "ref": mainBranch, "snapshot-id": current},
		{"type": "assert-current-schema-id", "current-schema-id": t.CurrentSchemaID},
		{"type": "assert-last-assigned-field-id", "last-assigned-field-id": t.LastColumnID},
	}
}

// specUpdates add the partition specs that t, which has m's schemas, lacks.
func specUpdates(t *tableCopy, m *table.Metadata) ([]object, error) {
	missing := specsNotIn(t.PartitionSpecs, m.PartitionSpecs)
	if len(missing) == 0 {
		return nil, nil
	}
	ids, updates, err := selectSchema(t, m) // a catalog looks for a spec's column in the current schema
	if err != nil {
		return nil, err
	}
	for _, spec := range missing {
		updates = append(updates, object{"action": "add-spec", "spec": spec})
	}
	last, err := t.lastPublished()
	if err != nil {
		return nil, err
	}
	last.SchemaID, last.UpdatedMs = ids[m.CurrentSchemaID], m.LastUpdatedMs // or this would pass for a foreign change
	mark, err := json.Marshal(last)
	return append(updates, object{"action": "set-properties", "updates": object{publishedProperty: string(mark)}}), err
}

// specsNotIn returns those of specs that known does not have with the same ids. Catalogs list specs in any order.
func specsNotIn(known, specs []table.PartitionSpec) []table.PartitionSpec {
	return slices.DeleteFunc(slices.Clone(specs), func(s table.PartitionSpec) bool {
		return slices.ContainsFunc(known, func(k table.PartitionSpec) bool {
			return k.SpecID == s.SpecID && slices.Equal(k.Fields, s.Fields)
		})
	})
}

// selectSchema returns the catalog's schema ids by ours, and the update, if any, to m's current schema.
func selectSchema(t *tableCopy, m *table.Metadata) (ids map[int32]int32, updates []object, err error) {
	ids, missing, err := matchSchemas(t, m)
	if err != nil {
		return nil, nil, err
	}
	if len(missing) > 0 {
		return nil, nil, fmt.Errorf("the catalog has not kept the columns and field ids of schema %d", missing[0].SchemaID)
	}
	if id := ids[m.CurrentSchemaID]; id != t.CurrentSchemaID {
		updates = []object{{"action": "set-current-schema", "schema-id": id}}
	}
	return ids, updates, nil
}

// versionUpdates make t, which has m's schemas and specs, a copy of m.
func versionUpdates(t *tableCopy, m *table.Metadata) ([]object, error) {
	if len(specsNotIn(t.PartitionSpecs, m.PartitionSpecs)) > 0 { // our manifests name specs by their ids
		return nil, errOtherSpecs
	}
	ids, updates, err := selectSchema(t, m)
	if err != nil {
		return nil, err
	}
	if t.DefaultSpecID != m.DefaultSpecID {
		updates = append(updates, object{"action": "set-default-spec", "spec-id": m.DefaultSpecID})
	}
	updates = append(updates, snapshotUpdates(t, m, ids)...)

	schemaID := ids[m.CurrentSchemaID]
	mark, err := json.Marshal(published{m.Refs[mainBranch].SnapshotID, m.LastSequenceNumber, schemaID, m.LastUpdatedMs})
	if err != nil {
		return nil, err
	}
	changed := propertiesOf(m)
	changed[publishedProperty] = string(mark)
	maps.DeleteFunc(changed, func(name, value string) bool { return t.Properties[name] == value })
	if len(changed) > 0 {
		updates = append(updates, object{"action": "set-properties", "updates": changed})
	}
	return updates, nil
}

func snapshotUpdates(t *tableCopy, m *table.Metadata, schemaIDs map[int32]int32) (updates []object) {
	live := make(map[int64]bool, len(m.Snapshots))
	for _, s := range m.Snapshots {
		live[s.SnapshotID] = true
		if s.SequenceNumber > t.LastSequenceNumber {
			// Catalogs refuse a snapshot that is much older than their last change, such as the table's creation.
			s.SchemaID, s.TimestampMs = schemaIDs[s.SchemaID], max(s.TimestampMs, t.LastUpdatedMs)
			updates = append(updates, object{"action": "add-snapshot", "snapshot": s})
		}
	}
	if len(updates) > 0 {
		updates = append(updates, object{
			"action": "set-snapshot-ref", "ref-name": mainBranch, "type": "branch", "snapshot-id": m.CurrentSnapshotID,
		})
	}
	for _, s := range t.Snapshots {
		if !live[s.ID] { // one at a time, because older Java catalogs accept no more
			updates = append(updates, object{"action": "remove-snapshots", "snapshot-ids": []int64{s.ID}})
		}
	}
	return updates
}

func initialProperties(m *table.Metadata) map[string]string {
	properties := propertiesOf(m)
	properties["write.metadata.delete-after-commit.enabled"] = "true" // of the catalog's own metadata files
	return properties
}

// propertiesOf returns the properties of a copy. Our own bookkeeping is left out, because it can be large.
func propertiesOf(m *table.Metadata) map[string]string {
	properties := map[string]string{ownerProperty: m.TableUUID}
	for name, value := range m.Properties {
		if !strings.HasPrefix(name, "ottla.") {
			properties[name] = value
		}
	}
	properties["gc.enabled"] = "false"
	return properties
}
