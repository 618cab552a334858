package rest

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"ottla/internal/registry/schema"
)

// Media types.
const (
	plainJSON   = "application/json"
	jsonLines   = "application/x-ndjson"
	octetStream = "application/octet-stream"
	eventStream = "text/event-stream"
	v2JSON      = "application/vnd.kafka.v2+json"
)

// format says how a key or a value is embedded in JSON.
type format string

const (
	binaryFormat format = "binary"
	jsonFormat   format = "json"
	stringFormat format = "string" // only in v3
)

// schemaTypes has the other formats.
var schemaTypes = map[format]schema.Type{"avro": schema.Avro, "protobuf": schema.Protobuf, "jsonschema": schema.JSON}

func (f format) hasSchema() bool { return schemaTypes[f] != "" }

func (f format) isOfV2() bool { return f == binaryFormat || f == jsonFormat || f.hasSchema() }

func (f format) mediaType() string { return "application/vnd.kafka." + string(f) + ".v2+json" }

// encode is for the formats without a schema.
func (f format) encode(data json.RawMessage) ([]byte, error) {
	if f == jsonFormat {
		var compact bytes.Buffer
		err := json.Compact(&compact, data)
		return compact.Bytes(), err
	}
	var text string
	if json.Unmarshal(data, &text) != nil {
		return nil, errorf(badRequest, "the format %s needs a string, not %.50s", f, data)
	}
	if f == stringFormat {
		return []byte(text), nil
	}
	decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=\r\n"))
	if err != nil {
		return nil, errorf(badRequest, "the format binary needs base64, not %.50s", data)
	}
	return decoded, nil
}

func isNull(data json.RawMessage) bool { return data == nil || string(data) == "null" }

// mediaTypes returns those in a header, without their parameters.
func (r *request) mediaTypes(header string) (types []string) {
	for item := range strings.SplitSeq(strings.Join(r.Header.Values(header), ","), ",") {
		name, _, _ := strings.Cut(item, ";")
		types = append(types, strings.ToLower(strings.TrimSpace(name)))
	}
	return types
}

func (r *request) contentType() string { return r.mediaTypes("Content-Type")[0] }

// formatOf returns the format that a media type of v1 or v2 names, which is "" for a general one.
func formatOf(mediaType string) (f format, ok bool) {
	switch mediaType {
	case "", "*/*", "application/*", plainJSON, octetStream:
		return "", true
	}
	rest, isVendors := strings.CutPrefix(mediaType, "application/vnd.kafka")
	rest, isJSON := strings.CutSuffix(rest, "+json")
	rest = strings.TrimSuffix(strings.TrimSuffix(rest, ".v2"), ".v1")
	f = format(strings.TrimPrefix(rest, "."))
	return f, isVendors && isJSON && (f == "" || f.isOfV2())
}

// accepts reports whether the client takes a response of v2 with records of a format, or with none for "".
func (r *request) accepts(f format) bool {
	return slices.ContainsFunc(r.mediaTypes("Accept"), func(mediaType string) bool {
		accepted, ok := formatOf(mediaType)
		return ok && (f == "" || accepted == "" || accepted == f)
	})
}

// v2 gives a route the media types of that API.
func v2(h handler) handler {
	return func(r *request) error {
		if !r.accepts("") {
			return errorf(notAcceptable, "This path answers only with %s.", v2JSON)
		}
		if r.mediaTypes("Accept")[0] != plainJSON {
			r.mediaType = v2JSON
		}
		return h(r)
	}
}
