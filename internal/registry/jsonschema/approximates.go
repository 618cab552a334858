package jsonschema

import (
	"bytes"
	"encoding/json/jsontext"
	"io"
	"strconv"

	"ottla/internal/registry/typed"
)

// scalar is a number or a time as a typed.Value holds it.
type scalar struct {
	kind typed.Kind
	bits int64
}

// Approximates reports whether v lacks a digit, a zone or a repeated name's value of the JSON document from which an
// encoder of another format has made it. It goes by value and not by place, so it may be true for an exact v.
func Approximates(document []byte, t typed.Type, v typed.Value) bool {
	nearest := map[scalar]bool{}
	decoder := jsontext.NewDecoder(bytes.NewBuffer(document))
	for {
		token, err := decoder.ReadToken()
		if err != nil { // the decoder refuses a repeated name
			return err != io.EOF || (len(nearest) > 0 && holdsAny(t, v, nearest))
		}
		if kind := token.Kind(); kind == '0' || kind == '"' { // Protobuf also takes numbers in quotes
			addNearest(nearest, token.String())
		}
	}
}

// addNearest adds what each kind that cannot hold a text's number or time has in its place.
func addNearest(nearest map[scalar]bool, text string) {
	if text == "" || (text[0] != '-' && (text[0] < '0' || text[0] > '9')) {
		return
	}
	if double, err := strconv.ParseFloat(text, 64); err == nil {
		_, fits := floatValue(text, 64)
		exceedsDouble := !fits || !readsBack(text, double)
		if exceedsDouble {
			nearest[scalar{typed.Double, typed.OfFloat(double).Int}] = true
		}
		single, _ := floatValue(text, 32)
		printed, _ := strconv.ParseFloat(strconv.FormatFloat(single.Float(), 'e', -1, 32), 64)
		if exceedsDouble || (double != printed && double != single.Float()) {
			nearest[scalar{typed.Float, single.Int}] = true
		}
	} else if len(text) >= len("2006-01-02T15:04") && text[4] == '-' {
		r := rowReader{arena: new(typed.Arena)}
		if at, err := r.timeValue(text); err == nil && r.arena.Inexact {
			nearest[scalar{typed.TimestampTZ, at.Int}] = true
		}
	}
}

func holdsAny(t typed.Type, v typed.Value, scalars map[scalar]bool) bool {
	for i, item := range v.Items {
		if holdsAny(t.Fields[i%len(t.Fields)].Type, item, scalars) {
			return true
		}
	}
	return v.Valid && scalars[scalar{t.Kind, v.Int}]
}
