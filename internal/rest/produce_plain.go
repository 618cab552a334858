package rest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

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

// plainBody is what a request to the plain route has to store. Only CloudEvents have more than values.
type plainBody struct {
	values      []json.RawMessage
	keys        [][]byte // one for each value
	attributes  []batch.RecordHeader
	contentType string
}

func producePlain(r *request) error {
	query, queryErr := r.parameters("key", "partition", "schema", "headers")
	partition, err := parsePartition(query.Get("partition"))
	headers, headersErr := r.keptHeaders(query.Get("headers"))
	if err := cmp.Or(queryErr, err, headersErr, r.mayWrite()); err != nil {
		return err
	}
	body, err := r.readPlainBody(query.Has("headers"))
	if err != nil {
		return err
	}
	if len(body.values) == 0 { // an empty batch of CloudEvents is valid
		return r.ok(produceResponse{Offsets: []producedOffset{}})
	}
	if body.contentType != "" && !query.Has("schema") { // a schema changes the value's format
		headers = withHeader(headers, "content-type", body.contentType)
	}
	headers = append(headers, body.attributes...)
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
	values, sharedBytes := body.values, headerBytes(headers)
	records := make([]*kafka.Record, len(values))
	for i := range values {
		if body.keys != nil && !query.Has("key") {
			key = body.keys[i]
		}
		records[i], err = newRecord(t, partition)
		if err == nil && value.encoder != nil {
			values[i], err = r.encode(value, values[i])
		}
		if err := cmp.Or(err, r.charge(len(key)+sharedBytes)); err != nil {
			return inRecord(i, err)
		}
		records[i].Key, records[i].Value, records[i].Headers = key, values[i], headers
	}
	return r.produce(t, records, produceResponse{ValueSchemaID: value.schemaID()})
}

// readPlainBody leaves the white space around a single JSON value if the body may be signed.
func (r *request) readPlainBody(signed bool) (plainBody, error) {
	if strings.HasPrefix(r.contentType(), eventMediaType) {
		return r.readStructuredEvents()
	}
	attributes, key, err := r.eventAttributes()
	if err != nil {
		return plainBody{}, err
	}
	if len(attributes) > 0 {
		body, err := r.readBinaryEvent(key)
		body.attributes = attributes
		return body, err
	}
	values, err := r.readValues(signed)
	return plainBody{values: values}, err
}

var binaryMediaType = regexp.MustCompile(`^(image|audio|video)/|[/+.-](octet-stream|protobuf|avro|msgpack|cbor|binary)$`)

// readValues returns the body as one value, unless it is JSON lines. Those need no media type if they are objects, and
// no line breaks, which `curl -d @FILE` removes.
func (r *request) readValues(signed bool) (values []json.RawMessage, _ error) {
	mediaType := r.contentType()
	if strings.HasPrefix(mediaType, "application/vnd.kafka") || strings.HasPrefix(mediaType, "multipart/") {
		return nil, errorf(wrongMediaType, "This path stores the body as it is, so it takes no %.100s. Requests of v2 go "+
			"to %s/topics/TOPIC.", mediaType, prefix)
	}
	body, decoder, err := r.readBody(r.maxBody())
	if err != nil {
		return nil, err
	}
	if binaryMediaType.MatchString(mediaType) {
		return []json.RawMessage{append([]byte{}, body...)}, nil
	}
	declared := mediaType == plainJSON || strings.HasSuffix(mediaType, "ndjson") || strings.Contains(mediaType, "jsonl")
	text, err := decoder.Text(body)
	_, notText := errors.AsType[*httpserver.DecodeError](err)
	trimmed := bytes.TrimSpace(text)
	switch {
	case notText && !declared && mediaType != "text/plain":
		return []json.RawMessage{body}, nil
	case err != nil:
		return nil, explainBody(err)
	case len(trimmed) == 0:
		return nil, errorf(invalidPayload, "The body is empty.")
	case declared, beginsWithObject(trimmed):
	case mediaType == "text/plain" && !signed:
		return []json.RawMessage{text}, nil
	default: // it may only look like UTF-16, or name its own encoding as XML does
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

func beginsWithObject(text []byte) bool {
	members, ok := bytes.CutPrefix(text, []byte("{"))
	return ok && bytes.IndexAny(bytes.TrimSpace(members), `"}`) == 0
}
