package connect

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strconv"

	"ottla/internal/registry/typed"
)

const (
	placeholder       = "__debezium_unavailable_value"
	placeholderBase64 = "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="
	placeholderHex    = "5f5f646562657a69756d5f756e617661696c61626c655f76616c7565"
	placeholderUUID   = "b68a35a7-17ad-35b3-af2a-ae46edb4545a" // of version 3, from that text; only in arrays

	maxPlaceholderBytes = 256 // of any form as JSON text
)

// traces has a part of each form of the placeholder as JSON text. Text without any of them needs no parsing.
var traces = [][]byte{
	[]byte(placeholder), []byte(placeholderBase64), []byte(placeholderHex), []byte(placeholderUUID),
	[]byte("95,95,100,"), []byte("95, 95, 100,"), []byte("95.0,"),
}

func hasTrace(text []byte) bool {
	return slices.ContainsFunc(traces, func(trace []byte) bool { return bytes.Contains(text, trace) })
}

// IsUnavailable reports whether v is Debezium's default placeholder for a value that an update has not changed.
// PostgreSQL leaves large ones out of its log. The placeholder has the type of its column: text, bytes, an array of
// itself or of its bytes, or an hstore. Without a schema, each of these may also be in a column as JSON text.
func IsUnavailable(v *typed.Value) bool {
	if len(v.Items) == 0 {
		return isPlaceholderText(v.Bytes)
	}
	if slices.EqualFunc(v.Items, []byte(placeholder), isByte) {
		return true
	}
	found := false
	for i := range v.Items { // of a list, a map, or an hstore that has become a struct
		item := &v.Items[i]
		if !item.Valid {
			continue
		}
		if !isPlaceholderText(item.Bytes) && string(bytes.Trim(item.Bytes, `"`)) != placeholderUUID {
			return false
		}
		found = true
	}
	return found
}

// isByte takes an integer, a double, or a decimal of any scale: unscaled, in base64, as text or in a struct.
func isByte(v typed.Value, b byte) bool {
	if v.Int == int64(b) || v.Float() == float64(b) {
		return true
	}
	if len(v.Bytes) == 0 || len(v.Bytes) > maxPlaceholderBytes {
		return slices.ContainsFunc(v.Items, func(item typed.Value) bool { return isByte(item, b) })
	}
	isScaled := func(digits []byte) bool {
		zeros, ok := bytes.CutPrefix(digits, []byte(strconv.Itoa(int(b))))
		return ok && len(bytes.Trim(zeros, ".0")) == 0
	}
	if isScaled(v.Bytes) || isScaled(typed.AppendDigits(nil, v.Bytes)) {
		return true
	}
	unscaled, err := base64.StdEncoding.AppendDecode(nil, v.Bytes)
	return err == nil && len(unscaled) > 0 && isScaled(typed.AppendDigits(nil, unscaled))
}

func isPlaceholderText(text []byte) bool {
	if len(text) < len(placeholder) || len(text) > maxPlaceholderBytes {
		return false
	}
	switch text[0] {
	case '"', '[', '{':
		var parsed any
		return hasTrace(text) && json.Unmarshal(text, &parsed) == nil && IsUnavailable(new(valueOfJSON(parsed)))
	}
	return string(text) == placeholder || string(text) == placeholderBase64 || string(text) == placeholderHex
}

func valueOfJSON(parsed any) typed.Value {
	v := typed.Value{Valid: true}
	switch parsed := parsed.(type) {
	case string:
		v.Bytes = []byte(parsed)
	case float64:
		v.SetFloat(parsed)
	case []any:
		for _, item := range parsed {
			v.Items = append(v.Items, valueOfJSON(item))
		}
	case map[string]any:
		for name, item := range parsed {
			v.Items = append(v.Items, valueOfJSON(name), valueOfJSON(item))
		}
	}
	return v
}

// Member is a property of a JSON object.
type Member struct {
	Name    string
	Written []byte // the name and the value
	Value   json.RawMessage
}

// IsUnavailable reports whether the member's value is the placeholder.
func (m Member) IsUnavailable() bool { return isPlaceholderText(m.Value) }

// Members returns copies of the properties of an object in a table's column, which is valid JSON or empty.
func Members(object []byte) (members []Member) {
	decoder := json.NewDecoder(bytes.NewReader(object))
	if opening, err := decoder.Token(); err != nil || opening != json.Delim('{') {
		return nil
	}
	for decoder.More() {
		var m Member
		start := decoder.InputOffset()
		name, err := decoder.Token()
		if err != nil || decoder.Decode(&m.Value) != nil {
			break
		}
		m.Name, _ = name.(string)
		m.Written = bytes.Clone(bytes.TrimLeft(object[start:decoder.InputOffset()], ", \t\r\n"))
		members = append(members, m)
	}
	return members
}

// HasUnavailableMember reports whether a property of a JSON object is the placeholder.
func HasUnavailableMember(object []byte) bool {
	return hasTrace(object) && slices.ContainsFunc(Members(object), Member.IsUnavailable)
}
