// Package connect reads what Kafka Connect and Debezium add to the registry's formats: records that carry their own
// schema, and the names of logical types.
package connect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"ottla/internal/registry/schema"
)

// Embedded is a record of Connect's JsonConverter with schemas.enable=true, which is its default:
//
//	{"schema": SCHEMA, "payload": PAYLOAD}
type Embedded struct {
	Prefix []byte // all before the payload, which is equal for records of one schema and producer
	Schema []byte
}

// Cut reports whether data begins like such a record.
func Cut(data []byte) (e Embedded, ok bool) {
	rest, ok := cutTokens(data, "{", `"schema"`, ":")
	if !ok {
		return e, false
	}
	var head struct {
		Type     string
		Optional *bool
	}
	decoder := json.NewDecoder(bytes.NewReader(rest[:min(len(rest), schema.MaxTextBytes)]))
	if decoder.Decode(&head) != nil || (head.Type != "struct" && head.Optional == nil) || jsonTypes[head.Type] == "" {
		return e, false
	}
	e.Schema = rest[:decoder.InputOffset()]
	rest, ok = cutTokens(rest[len(e.Schema):], ",", `"payload"`, ":")
	e.Prefix = data[:len(data)-len(rest)]
	return e, ok
}

func cutTokens(b []byte, tokens ...string) (rest []byte, ok bool) {
	for _, token := range tokens {
		if b, ok = bytes.CutPrefix(bytes.TrimLeft(b, " \t\r\n"), []byte(token)); !ok {
			return nil, false
		}
	}
	return b, true
}

// Payload returns the payload of a record whose Prefix has that length. It checks only the closing brace.
func Payload(data []byte, prefixBytes int) []byte {
	payload, closed := bytes.CutSuffix(bytes.TrimSpace(data[prefixBytes:]), []byte("}"))
	if !closed {
		return nil
	}
	return bytes.TrimSpace(payload)
}

// node is a schema of Connect.
type node struct {
	Type, Name, Field, Doc string
	Parameters             map[string]string
	Fields                 []*node
	Items, Keys, Values    *node
}

var jsonTypes = map[string]string{
	"int8": "integer", "int16": "integer", "int32": "integer", "int64": "integer", "float": "number",
	"double": "number", "boolean": "boolean", "string": "string", "bytes": "string", "array": "array",
	"map": "object", "struct": "object",
}

// JSONSchema translates the schema, with the annotations that Confluent's converter writes. It is good for
// Codec.Typed and not for validation: it leaves out which fields may be null.
func (e Embedded) JSONSchema() (string, error) {
	var root node
	if err := json.Unmarshal(e.Schema, &root); err != nil {
		return "", err
	}
	text, err := root.translate(0)
	return string(text), err
}

func (n *node) translate(depth int) (_ json.RawMessage, err error) {
	switch {
	case n == nil:
		return nil, errors.New("a field, an array or a map has no schema")
	case jsonTypes[n.Type] == "":
		return nil, fmt.Errorf("the type %.50q is unknown", n.Type)
	case depth > schema.MaxDepth:
		return nil, fmt.Errorf("it is nested more than %d deep", schema.MaxDepth)
	}
	out := map[string]any{"type": jsonTypes[n.Type], "title": n.Name, "description": n.Doc, "connect.type": n.Type}
	switch {
	case n.Name == decimalName:
		out["type"], out["connect.parameters"] = "number", n.Parameters
	case n.Type == "float":
		out["connect.type"] = "float32"
	case n.Type == "double":
		out["connect.type"] = "float64"
	case n.Type == "array":
		out["items"], err = n.Items.translate(depth + 1)
	case n.Type == "map" && n.Keys != nil && n.Keys.Type == "string":
		out["additionalProperties"], err = n.Values.translate(depth + 1)
	case n.Type == "map": // a list of pairs, which stays JSON text
		delete(out, "type")
	case n.Type == "struct":
		out["additionalProperties"] = false
		out["properties"], err = n.properties(depth + 1)
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

// properties keeps the order of the fields, which becomes that of the columns.
func (n *node) properties(depth int) (json.RawMessage, error) {
	var members [][]byte
	for _, f := range n.Fields {
		translated, err := f.translate(depth)
		if err != nil {
			return nil, err
		}
		name, err := json.Marshal(f.Field)
		if err != nil {
			return nil, err
		}
		members = append(members, fmt.Appendf(name, ":%s", translated))
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(members, []byte(","))), nil
}
