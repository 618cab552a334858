package table

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"ottla/internal/registry/typed"
)

// identitiesProperty holds the identities of the current schema's fields by field id, as JSON.
const identitiesProperty = "ottla.field-identities"

const decimalPattern = "decimal(%d, %d)"

type jsonField struct {
	ID       int32    `json:"id"`
	Name     string   `json:"name"`
	Required bool     `json:"required"`
	Type     jsonType `json:"type"`
	Doc      string   `json:"doc,omitempty"`
}

// jsonNested is a struct, a list or a map.
type jsonNested struct {
	Type            string      `json:"type"`
	Fields          []jsonField `json:"fields,omitempty"`
	ElementID       int32       `json:"element-id,omitempty"`
	Element         jsonType    `json:"element,omitzero"`
	ElementRequired *bool       `json:"element-required,omitempty"`
	KeyID           int32       `json:"key-id,omitempty"`
	Key             jsonType    `json:"key,omitzero"`
	ValueID         int32       `json:"value-id,omitempty"`
	Value           jsonType    `json:"value,omitzero"`
	ValueRequired   *bool       `json:"value-required,omitempty"`
}

// jsonType gives a type Iceberg's form in JSON.
type jsonType typed.Type

func (t jsonType) MarshalJSON() ([]byte, error) {
	n, f := jsonNested{Type: t.Kind.String()}, jsonFields(t.Fields)
	switch t.Kind {
	case typed.Struct:
		n.Fields = f
	case typed.List:
		n.ElementID, n.Element, n.ElementRequired = f[0].ID, f[0].Type, &f[0].Required
	case typed.Map:
		n.KeyID, n.Key = f[0].ID, f[0].Type
		n.ValueID, n.Value, n.ValueRequired = f[1].ID, f[1].Type, &f[1].Required
	case typed.Decimal:
		return json.Marshal(fmt.Sprintf(decimalPattern, t.Precision, t.Scale))
	default:
		return json.Marshal(n.Type)
	}
	return json.Marshal(n)
}

func (t *jsonType) UnmarshalJSON(text []byte) error {
	n := jsonNested{ElementRequired: new(bool), ValueRequired: new(bool)}
	var into any = &n
	if text[0] == '"' {
		into = &n.Type
	}
	if err := json.Unmarshal(text, into); err != nil {
		return err
	}
	switch t.Kind = kindNamed(n.Type); t.Kind {
	case typed.List:
		n.Fields = []jsonField{{ID: n.ElementID, Name: "element", Type: n.Element, Required: *n.ElementRequired}}
	case typed.Map:
		n.Fields = []jsonField{{ID: n.KeyID, Name: "key", Type: n.Key, Required: true},
			{ID: n.ValueID, Name: "value", Type: n.Value, Required: *n.ValueRequired}}
	case 0:
		t.Kind = typed.Decimal
		if _, err := fmt.Sscanf(n.Type, decimalPattern, &t.Precision, &t.Scale); err != nil {
			return fmt.Errorf("unknown type %q", n.Type)
		}
	}
	t.Fields = typedFields(n.Fields)
	return nil
}

func kindNamed(name string) typed.Kind {
	for k := typed.Boolean; k <= typed.Map; k++ {
		if k.String() == name {
			return k
		}
	}
	return 0
}

func jsonFields(fields []typed.Field) (out []jsonField) {
	for _, f := range fields {
		out = append(out, jsonField{ID: f.ID, Name: f.Name, Required: f.Required, Type: jsonType(f.Type), Doc: f.Doc})
	}
	return out
}

func typedFields(fields []jsonField) (out []typed.Field) {
	for _, f := range fields {
		out = append(out, typed.Field{ID: f.ID, Name: f.Name, Required: f.Required, Type: typed.Type(f.Type), Doc: f.Doc})
	}
	return out
}

func walkFields(t typed.Type, visit func(*typed.Field)) {
	for i := range t.Fields {
		visit(&t.Fields[i])
		walkFields(t.Fields[i].Type, visit)
	}
}

func (m *Metadata) schemaIndex(id int32) int {
	return slices.IndexFunc(m.Schemas, func(s Schema) bool { return s.SchemaID == id })
}

// decodeSchema returns a schema with the identities that its fields have in the current one.
func (m *Metadata) decodeSchema(id int32) (typed.Type, error) {
	i := m.schemaIndex(id)
	if i < 0 {
		return typed.Type{}, fmt.Errorf("the table has no schema %d", id)
	}
	var fields []jsonField
	if err := json.Unmarshal(m.Schemas[i].Fields, &fields); err != nil {
		return typed.Type{}, fmt.Errorf("decode schema %d: %w", id, err)
	}
	var identities map[int32][]string
	if err := json.Unmarshal([]byte(m.Properties[identitiesProperty]), &identities); err != nil {
		return typed.Type{}, fmt.Errorf("decode the property %s: %w", identitiesProperty, err)
	}
	schema := typed.Type{Kind: typed.Struct, Fields: typedFields(fields)}
	walkFields(schema, func(f *typed.Field) { f.Identities = identities[f.ID] })
	return schema, nil
}

// setSchema makes a schema the current one. The id stays if only identities have changed.
func (m *Metadata) setSchema(schema typed.Type) error {
	identities := map[int32][]string{}
	walkFields(schema, func(f *typed.Field) {
		m.LastColumnID = max(m.LastColumnID, f.ID)
		if len(f.Identities) > 0 {
			identities[f.ID] = f.Identities
		}
	})
	property, err := json.Marshal(identities)
	if err != nil {
		return err
	}
	m.Properties[identitiesProperty] = string(property)
	fields, err := json.Marshal(jsonFields(schema.Fields))
	if err != nil {
		return err
	}
	if i := m.schemaIndex(m.CurrentSchemaID); i >= 0 {
		if bytes.Equal(fields, m.Schemas[i].Fields) {
			return nil
		}
		m.CurrentSchemaID++
	}
	m.Schemas = append(m.Schemas, Schema{Type: "struct", SchemaID: m.CurrentSchemaID, Fields: fields})
	return nil
}
