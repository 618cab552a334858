package api

// Confluent's registry converts between JSON's strings, numbers and booleans, and handwritten requests rely on it.

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"fmt"
	"strconv"

	"ottla/internal/base/jsonfield"
)

// Number is an id or a version in a request, with or without quotes.
type Number int32

// UnmarshalJSON implements json.Unmarshaler.
func (n *Number) UnmarshalJSON(b []byte) error {
	parsed, err := strconv.ParseInt(string(bytes.Trim(b, `"`)), 10, 32)
	if err != nil && string(b) != "null" {
		return fmt.Errorf("the id or version %.40s is not a 32-bit integer", b)
	}
	*n = Number(parsed)
	return nil
}

// UnmarshalJSONFrom reads the version as a Number.
func (r *Reference) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonfield.Read(d, r.unmarshal)
}

func (r *Reference) unmarshal(b []byte) error {
	var sent struct {
		Name    string `json:"name"`
		Subject string `json:"subject"`
		Version Number `json:"version"`
	}
	err := json.Unmarshal(b, &sent)
	*r = Reference{sent.Name, sent.Subject, int32(sent.Version)}
	return err
}

// Properties are named strings.
type Properties map[string]string

// UnmarshalJSONFrom takes a number or a boolean as its text.
func (p *Properties) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonfield.Read(d, p.unmarshal)
}

func (p *Properties) unmarshal(b []byte) error {
	var sent map[string]any
	decoder := json.NewDecoder(bytes.NewReader(b))
	decoder.UseNumber()
	if err := decoder.Decode(&sent); err != nil || sent == nil {
		return err
	}
	*p = make(Properties, len(sent))
	for name, value := range sent {
		switch value.(type) {
		case nil:
		case string, json.Number, bool:
			(*p)[name] = fmt.Sprint(value)
		default:
			return fmt.Errorf("the value of %.100q must be a string", name)
		}
	}
	return nil
}
