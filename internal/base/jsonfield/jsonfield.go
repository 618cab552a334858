// Package jsonfield names the field of a request whose JSON has the wrong type.
package jsonfield

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"strings"
)

// Read passes the next value to unmarshal, and adds the value's place to a type error. It is for UnmarshalJSONFrom
// methods, whose errors encoding/json returns unchanged.
func Read(d *jsontext.Decoder, unmarshal func(raw []byte) error) error {
	raw, err := d.ReadValue()
	if err != nil {
		return err
	}
	err = unmarshal(raw)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		mismatch.Field = strings.Trim(strings.ReplaceAll(string(d.StackPointer()), "/", ".")+"."+mismatch.Field, ".")
	}
	return err
}

// Name returns the innermost field of a mismatch. For an element of an array, that is the array's field.
func Name(mismatch *json.UnmarshalTypeError) (name string) {
	for step := range strings.SplitSeq(mismatch.Field, ".") {
		if strings.Trim(step, "0123456789") != "" {
			name = step
		}
	}
	return name
}
