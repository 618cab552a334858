package rest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"ottla/internal/base/lazy"
	"ottla/internal/httpserver"
	"ottla/internal/rest/kafka"
	"ottla/log/batch"
)

// parameters returns the query of a plain route, where a misspelled parameter must not be ignored.
func (r *request) parameters(known ...string) (url.Values, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, errorf(badRequest, "The query is invalid: %v.", err)
	}
	for name, values := range query {
		if !slices.Contains(known, name) || len(values) > 1 {
			return nil, errorf(badRequest, "The parameter %.50q is unknown or repeated. This path takes: %s.",
				name, strings.Join(known, ", "))
		}
	}
	return query, nil
}

// plainBody is what a request to the plain route has to store.
type plainBody struct {
	values      []json.RawMessage
	separators  [][]byte // of an array that may be signed; see separatorsOf
	keys        [][]byte // one for each value; like the rest, only of CloudEvents
	attributes  []batch.RecordHeader
	contentType string
}

func producePlain(r *request) error {
	query, queryErr := r.parameters("key", "partition", "schema", "headers", "form", "split")
	partition, err := parsePartition(query.Get("partition"))
	headers, headersErr := r.keptHeaders(query.Get("headers"))
	if err := cmp.Or(queryErr, err, headersErr, r.mayWrite()); err != nil {
		return err
	}
	body, err := r.readPlainBody(query)
	if err != nil {
		return err
	}
	if len(body.values) == 0 { // an empty array is valid
		return r.ok(produceResponse{Offsets: []producedOffset{}})
	}
	if body.contentType != "" && !query.Has("schema") { // a schema changes the value's format
		headers = withHeader(headers, "content-type", body.contentType)
	}
	headers = append(headers, body.attributes...)
	if err := r.checkStoredSize(body.values, headers); err != nil {
		return err
	}
	defer r.beginOperation()()
	value := part{name: "value"}
	if query.Has("schema") {
		if query.Get("schema") != "latest" {
			return errorf(badRequest, "The parameter schema can only be latest.")
		}
		value.encoder, err = r.encoder(schemaChoice{subject: r.PathValue("topic") + "-value", readable: true})
		if err != nil {
			return err
		}
	}
	t, err := r.topicToWrite()
	if err != nil {
		return err
	}
	var key []byte
	if query.Has("key") {
		key = []byte(query.Get("key"))
	}
	values := body.values
	records := make([]*kafka.Record, len(values))
	for i := range values {
		if body.keys != nil && !query.Has("key") {
			key = body.keys[i]
		}
		records[i], err = newRecord(t, partition)
		if err == nil && value.encoder != nil {
			values[i], err = r.encode(value, values[i])
		}
		own := body.headersOf(i, headers)
		if err := cmp.Or(err, r.charge(len(key)+headerBytes(own))); err != nil {
			return inRecord(i, err)
		}
		records[i].Key, records[i].Value, records[i].Headers = key, values[i], own
	}
	return r.produce(t, records, produceResponse{ValueSchemaID: value.schemaID()})
}

// checkStoredSize applies the limit of a body to its values and their headers, of which each record gets a copy.
func (r *request) checkStoredSize(values []json.RawMessage, headers []batch.RecordHeader) error {
	size := int64(len(values)) * int64(headerBytes(headers))
	for _, value := range values {
		size += int64(len(value))
	}
	if size > r.maxBody() {
		return errorf(tooLarge, "With a copy of the headers in each record, the body is larger than %d bytes. Send "+
			"fewer records at once.", r.maxBody())
	}
	return nil
}

// readPlainBody takes a body for signed if the query keeps headers.
func (r *request) readPlainBody(query url.Values) (plainBody, error) {
	mediaType, isEvent := r.contentType(), r.Header.Get("Ce-Specversion") != ""
	switch {
	case strings.HasPrefix(mediaType, "application/vnd.kafka"), strings.HasPrefix(mediaType, "multipart/") && !isEvent:
		return plainBody{}, errorf(wrongMediaType, "This path stores the body as it is, so it takes no %.100s. Requests "+
			"of v2 go to %s/topics/TOPIC.", mediaType, prefix)
	case query.Has("form"), query.Has("split"):
		return r.readWrapped(query)
	case strings.HasPrefix(mediaType, eventMediaType):
		return r.readStructuredEvents()
	case isEvent:
		attributes, key := r.eventAttributes()
		body, err := r.readBinaryEvent(key)
		body.attributes = attributes
		return body, err
	}
	values, err := r.readValues(query.Has("headers"))
	return plainBody{values: values}, err
}

var binaryMediaType = lazy.Regexp(`^(image|audio|video)/|[/+.-](octet-stream|protobuf|avro|msgpack|cbor|binary)$`)

// readValues returns the body as one value, unless it is JSON lines. Those need no media type if they are objects, and
// no line breaks, which `curl -d @FILE` removes. A single signed value keeps the white space around it.
func (r *request) readValues(signed bool) (values []json.RawMessage, _ error) {
	mediaType := r.contentType()
	body, decoder, err := r.readBody(r.maxBody())
	if err != nil {
		return nil, err
	}
	declared := mediaType == plainJSON || strings.HasSuffix(mediaType, "ndjson") || strings.Contains(mediaType, "jsonl")
	if len(body) == 0 && mediaType != octetStream {
		return nil, errEmptyBody
	}
	if mediaType == octetStream || binaryMediaType().MatchString(mediaType) {
		return []json.RawMessage{append([]byte{}, body...)}, nil
	}
	text, err := decoder.Text(body)
	_, notText := errors.AsType[*httpserver.DecodeError](err)
	trimmed := bytes.TrimSpace(text)
	asJSON := declared || beginsWithObject(trimmed) || beginsWithObject(bytes.TrimSpace(body))
	asText := mediaType == "text/plain" && !signed
	switch {
	case notText && !asJSON && !asText:
		return []json.RawMessage{body}, nil
	case notText:
		return nil, errorf(codeOf(explainBody(err)), "Cannot read the body: %v. To store it as it is, send it as %s.",
			err, octetStream)
	case err != nil:
		return nil, explainBody(err)
	case len(trimmed) == 0 && (asJSON || asText || utf8.Valid(body)): // other bytes may only look like blank UTF-16
		return nil, errEmptyBody
	case asJSON:
	case asText:
		return []json.RawMessage{text}, nil
	default: // it may only look like text, or name its own encoding as XML does
		return []json.RawMessage{body}, r.charge(bodyCopies * max(len(body)-len(text), 0))
	}
	values, err = r.splitJSON(trimmed)
	if err != nil && codeOf(err) == badRequest {
		err = fmt.Errorf("%w; to store the body as it is, send it as %s", err, octetStream)
	}
	if signed && len(values) == 1 {
		values[0] = text
	}
	return values, err
}

var errEmptyBody = errorf(invalidPayload, "The body is empty.")

func beginsWithObject(text []byte) bool {
	members, ok := bytes.CutPrefix(text, []byte("{"))
	return ok && bytes.IndexAny(bytes.TrimSpace(members), `"}`) == 0
}
