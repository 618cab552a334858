package external

// This file gets our field ids into a copy. A catalog numbers the fields of a new table itself, and keeps the
// field ids of a schema that is added later, but not its schema id.

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/table"
)

// initialSchema returns the columns up to the timestamp, which suffice for the first spec. They are primitive and
// numbered from 1, so every catalog gives them the ids that they have.
func initialSchema(m *table.Metadata) (object, error) {
	var fields []json.RawMessage
	if len(m.Schemas) == 0 || json.Unmarshal(m.Schemas[0].Fields, &fields) != nil ||
		len(fields) < datafile.TimestampID {
		return nil, errors.New("the table has no timestamp column")
	}
	return object{"type": "struct", "schema-id": 0, "fields": fields[:datafile.TimestampID]}, nil
}

// schemaUpdates add the schemas that t lacks.
func schemaUpdates(t *tableCopy, m *table.Metadata) (updates []object, err error) {
	_, missing, err := matchSchemas(t, m)
	var next int32
	for _, s := range t.Schemas {
		next = max(next, s.SchemaID+1)
	}
	for i, s := range missing {
		s.SchemaID = next + int32(i)
		updates = append(updates, object{
			"action": "add-schema", "schema": s, "last-column-id": max(m.LastColumnID, t.LastColumnID),
		})
	}
	return updates, err
}

// matchSchemas returns the catalog's schema ids by ours, and those of our schemas that have none.
func matchSchemas(t *tableCopy, m *table.Metadata) (ids map[int32]int32, missing []table.Schema, err error) {
	theirs := map[string]int32{}
	for _, s := range t.Schemas {
		key, err := canonical(s)
		if err != nil {
			return nil, nil, err
		}
		theirs[key] = s.SchemaID
	}
	ids = map[int32]int32{}
	for _, s := range m.Schemas {
		key, err := canonical(s)
		if err != nil {
			return nil, nil, err
		}
		if id, ok := theirs[key]; ok {
			ids[s.SchemaID] = id
		} else {
			missing = append(missing, s)
		}
	}
	return ids, missing, nil
}

// canonical returns a text that is equal for schemas with the same columns, however their JSON is spelled.
func canonical(s table.Schema) (string, error) {
	var fields any
	if err := json.Unmarshal(s.Fields, &fields); err != nil {
		return "", fmt.Errorf("decode schema %d: %w", s.SchemaID, err)
	}
	text, err := json.Marshal(normalize(fields))
	return string(text), err
}

// normalize changes a decoded type or list of fields in place, and returns it.
func normalize(node any) any {
	switch node := node.(type) {
	case string:
		return strings.ReplaceAll(node, " ", "") // decimal(9, 2)
	case []any:
		for _, field := range node {
			normalize(field)
		}
	case object:
		for key, value := range node {
			switch key {
			case "type", "fields", "element", "key", "value":
				node[key] = normalize(value)
			case "id", "name", "required", "element-id", "element-required", "key-id", "value-id", "value-required":
			default:
				delete(node, key)
			}
		}
	}
	return node
}
