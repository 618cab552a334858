// Package connect reads what Kafka Connect and Debezium add to the registry's formats: records that carry their own
// schema, and the names of logical types.
package connect

import (
	"bytes"
	"cmp"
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
	Name   string // of the schema
}

// Cut reports whether data begins like such a record.
func Cut(data []byte) (e Embedded, ok bool) {
	rest, ok := cutTokens(data, "{", `"schema"`, ":")
	if !ok {
		return e, false
	}
	var head struct {
		Type     string
		Name     any
		Optional *bool
	}
	decoder := json.NewDecoder(bytes.NewReader(rest[:min(len(rest), schema.MaxTextBytes)]))
	if decoder.Decode(&head) != nil || (head.Type != "struct" && head.Optional == nil) || jsonTypes[head.Type] == "" {
		return e, false
	}
	e.Name, _ = head.Name.(string)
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

// nullSchema begins what the converter writes for a value without a schema.
const nullSchema = `{"schema":null,"payload":`

// WithoutNullSchema returns the payload of such a record, and any other record as it is.
func WithoutNullSchema(data []byte) []byte {
	if bytes.HasPrefix(data, []byte(nullSchema)) {
		return Payload(data, len(nullSchema))
	}
	return data
}

// IsNull reports whether data is what old versions of the converter write in place of a tombstone.
func IsNull(data []byte) bool { return string(data) == nullSchema+"null}" }

// node is a schema of Connect.
type node struct {
	Type, Name, Field, Doc string
	Parameters             map[string]string
	Default                any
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
	var t translator
	t.schema(&root, 0)
	return t.out.String(), t.err
}

// translator keeps the order of the fields, which becomes that of the columns. It stops at its first error.
type translator struct {
	out bytes.Buffer
	err error
}

// write appends text, and then a value as JSON.
func (t *translator) write(text string, value any) {
	t.out.WriteString(text)
	if t.err == nil {
		t.err = json.NewEncoder(&t.out).Encode(value)
	}
}

func (t *translator) schema(n *node, depth int) {
	switch {
	case t.err != nil:
	case n == nil || jsonTypes[n.Type] == "":
		t.err = errors.New("a field, an array or a map has none of Kafka Connect's types")
	case depth > schema.MaxDepth || t.out.Len() > schema.MaxTextBytes:
		t.err = fmt.Errorf("it is nested more than %d deep, or larger than %d bytes", schema.MaxDepth, schema.MaxTextBytes)
	case n.Type == "map" && (n.Keys == nil || n.Keys.Type != "string"):
		t.out.WriteString("{}") // a list of pairs, which stays JSON text
	default:
		t.write(`{"title":`, n.Name)
		t.write(`,"description":`, fmt.Sprintf("%.200s", n.Doc))
		t.typeOf(n, depth+1)
		t.out.WriteByte('}')
	}
}

func (t *translator) typeOf(n *node, depth int) {
	if n.Name == decimalName {
		t.write(`,"type":"number","connect.parameters":`, n.Parameters)
		return
	}
	t.write(`,"type":`, jsonTypes[n.Type])
	switch n.Type {
	case "float":
		t.write(`,"connect.type":`, "float32")
	case "double":
		t.write(`,"connect.type":`, "float64")
	case "array":
		t.out.WriteString(`,"items":`)
		t.schema(n.Items, depth)
	case "map":
		t.out.WriteString(`,"additionalProperties":`)
		t.schema(n.Values, depth)
	case "struct":
		t.out.WriteString(`,"additionalProperties":false,"properties":{`)
		separator := ""
		for _, f := range n.Fields {
			t.write(separator, cmp.Or(f, new(node)).Field)
			t.out.WriteByte(':')
			t.schema(f, depth)
			separator = ","
		}
		t.out.WriteByte('}')
	default:
		t.write(`,"connect.type":`, n.Type)
		if bits, ok := n.Default.(string); ok && n.Name == BitsName {
			t.write(`,"default":`, bits)
		}
	}
}
