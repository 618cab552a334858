package infer

// This file guesses what kind of file the records came from, if they are not JSON.

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"unicode/utf8"
)

const (
	gzipped  = "they are compressed with gzip; produce the output of gunzip -c FILE"
	binary   = "they are binary, or text that is not UTF-8, such as UTF-16; decompress or convert the file first"
	oneArray = "they come from a file that is one array; produce the output of jq -c '.[]' FILE"
	indented = "they are the lines of pretty-printed JSON; produce the output of jq -c . FILE"
	broken   = "they begin like JSON, but are cut off, hold several documents, or have single quotes, NaN or the like"
	csv      = "they look like CSV; convert each row to a JSON object"
	text     = "they are plain text; each record must be one whole document, as jq -c prints it"
)

// causes counts the records by their causeOf.
type causes map[string]int

func (c causes) likeliest() string {
	most := slices.MaxFunc(slices.Sorted(maps.Keys(c)), func(a, b string) int { return c[a] - c[b] })
	switch { // only the first line of such a file shows what it is
	case c[gzipped] > 0:
		return gzipped
	case most == indented && c[oneArray] > 0:
		return oneArray
	}
	return most
}

// causeOf takes a record that is neither JSON nor blank.
func causeOf(record []byte) string {
	line := bytes.TrimSpace(record)
	element := bytes.Trim(line, "[], ")
	isProperty := line[0] == '"' && bytes.Contains(line, []byte(`":`))
	switch {
	case bytes.HasPrefix(record, []byte("\x1f\x8b")):
		return gzipped
	case !utf8.Valid(record) || bytes.IndexByte(record, 0) >= 0:
		return binary
	case record[0] == '[' && (len(element) == 0 || element[0] == '{'):
		return oneArray
	case len(element) > 2 && element[0] == '{' && json.Valid(element):
		return oneArray
	case isProperty || len(bytes.Trim(element, "{}")) == 0 || (record[0] <= ' ' && json.Valid(element)):
		return indented
	case line[0] == '{':
		return broken
	case bytes.ContainsAny(line, ",;\t"):
		return csv
	}
	return text
}

func isArrayOfObjects(record []byte) bool {
	rest, isArray := bytes.CutPrefix(bytes.TrimSpace(record), []byte("["))
	return isArray && bytes.HasPrefix(bytes.TrimSpace(rest), []byte("{"))
}
