package console

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"ottla/internal/admin"
	"ottla/internal/registry/search"
	"ottla/log/batch"
)

// exportFormat writes a file of records. columns are the names of the chosen fields.
type exportFormat struct {
	begin func(w io.Writer, columns []string) error
	write func(w io.Writer, row *exportedRecord, columns []string) error
}

var exportFormats = map[string]exportFormat{
	"csv": {beginCSV, writeCSV},
	"jsonl": {
		func(io.Writer, []string) error { return nil },
		func(w io.Writer, row *exportedRecord, _ []string) error { return writeJSONLine(w, row) },
	},
}

// exportedRecord is a line of a download. It shares the fetch's memory.
type exportedRecord struct {
	Partition        int32  `json:"partition"`
	Offset           int64  `json:"offset"`
	Timestamp        string `json:"timestamp"`
	*exportedContent        // nil if the search cannot tell whether the record matches
	Error            string `json:"error,omitempty"`
}

// exportedContent holds in each any nil, a string, or a json.RawMessage, which keeps numbers exact.
type exportedContent struct {
	Fields        map[string]any   `json:"fields,omitempty"`
	Key           any              `json:"key"`
	KeyEncoding   string           `json:"key_encoding,omitempty"`
	Value         any              `json:"value"`
	ValueEncoding string           `json:"value_encoding,omitempty"`
	Headers       []exportedHeader `json:"headers"`
}

type exportedHeader struct {
	Key           any    `json:"key"`
	KeyEncoding   string `json:"key_encoding,omitempty"`
	Value         any    `json:"value"`
	ValueEncoding string `json:"value_encoding,omitempty"`
}

// exported returns nil for a record that does not match.
func (s *recordScan) exported(p *partitionScan, stored *batch.Record, outcome admin.Outcome) *exportedRecord {
	r := new(clientRecord(p.partitionLayout, stored))
	matches := s.filter.accepts(r, s.decoder)
	undecoded := s.filter.undecoded.Swap(nil)
	if !matches && undecoded == nil {
		return nil
	}
	row := &exportedRecord{
		Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z"),
	}
	if !matches {
		row.Error = "the search cannot tell whether this record matches: " + *undecoded
		return row
	}
	key, value := s.decoder.key(r), s.decoder.value(r)
	row.exportedContent = &exportedContent{Headers: make([]exportedHeader, len(r.Headers))}
	row.Key, row.KeyEncoding = exportPart(key, s.decoder.keyFormat)
	row.Value, row.ValueEncoding = exportPart(value, s.decoder.valueFormat)
	row.Error = cmp.Or(value.Reason(), key.Reason())
	for i, h := range r.Headers {
		header := &row.Headers[i]
		header.Key, header.KeyEncoding = exportBytes([]byte(h.Key))
		header.Value, header.ValueEncoding = exportBytes(h.Value)
	}
	if all := stored.Headers.Len(); all > len(r.Headers) {
		row.Error = fmt.Sprintf("only the first %d of %d headers are included", len(r.Headers), all)
	}
	if outcome != "" && outcome != admin.Redriven {
		row.Error = strings.TrimSuffix(fmt.Sprintf("its transaction is %s; %s", outcome, row.Error), "; ")
	}
	if len(s.columns.chosen) > 0 {
		row.Fields = exportFields(search.FieldsOf(r, key.text, value.text), s.columns.chosen)
	}
	return row
}

func exportFields(fields search.Fields, names []string) map[string]any {
	values := map[string]any{}
	for _, name := range names {
		content, isJSON := fields.Get(name)
		switch value, encoding := exportBytes(content); {
		case encoding != "":
			values[name] = fmt.Sprint(encoding, ":", value)
		case isJSON:
			values[name] = json.RawMessage(content)
		default:
			values[name] = value
		}
	}
	return values
}

// exportPart takes plain bytes for JSON only if they are an object or an array: a key such as 12e4 is text.
func exportPart(d decoded, format string) (value any, encoding string) {
	isJSON := func(b []byte) bool { return json.Valid(b) && utf8.Valid(b) }
	switch {
	case isJSON(d.text):
		return json.RawMessage(d.text), ""
	case d.text != nil:
		return exportBytes(d.text)
	case d.raw != nil && format == "hex":
		return hex.EncodeToString(d.raw), "hex"
	case format != "text" && isJSON(d.raw) && bytes.ContainsAny(bytes.TrimSpace(d.raw)[:1], "{["):
		return json.RawMessage(d.raw), ""
	}
	return exportBytes(d.raw)
}

func exportBytes(b []byte) (value any, encoding string) {
	switch {
	case b == nil:
		return nil, ""
	case isBinary(b):
		return base64.StdEncoding.EncodeToString(b), "base64"
	}
	return string(b), ""
}

func writeJSONLine(w io.Writer, value any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}
