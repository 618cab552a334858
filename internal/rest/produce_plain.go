package rest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"ottla/internal/rest/kafka"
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

func producePlain(r *request) error {
	query, queryErr := r.parameters("key", "partition", "schema")
	partition, err := parsePartition(query.Get("partition"))
	if err := cmp.Or(queryErr, err, r.mayWrite()); err != nil {
		return err
	}
	values, err := r.readValues()
	if err != nil {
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
	records := make([]*kafka.Record, len(values))
	for i := range values {
		records[i], err = newRecord(t, partition)
		if err == nil && value.encoder != nil {
			values[i], err = r.encode(value, values[i])
		}
		if err := cmp.Or(err, r.charge(len(key))); err != nil {
			return inRecord(i, err)
		}
		records[i].Key, records[i].Value = key, values[i]
	}
	return r.produce(t, records, produceResponse{ValueSchemaID: value.schemaID()})
}

// readValues returns the body as one value, unless it is JSON lines. Those need no media type if they are objects, and
// no line breaks, which `curl -d @FILE` removes.
func (r *request) readValues() (values []json.RawMessage, _ error) {
	mediaType := r.contentType()
	if strings.HasPrefix(mediaType, "application/vnd.kafka") || strings.HasPrefix(mediaType, "multipart/") {
		return nil, errorf(wrongMediaType, "This path stores the body as it is, so it takes no %.100s. Requests of v2 go "+
			"to %s/topics/TOPIC.", mediaType, prefix)
	}
	body, err := r.readBody(r.maxBody())
	if err != nil {
		return nil, err
	}
	text := bytes.TrimSpace(bytes.TrimPrefix(body, []byte("\uFEFF")))
	declared := mediaType == plainJSON || strings.HasSuffix(mediaType, "ndjson") || strings.Contains(mediaType, "jsonl")
	switch {
	case mediaType == octetStream:
		return []json.RawMessage{append([]byte{}, body...)}, nil
	case len(text) == 0:
		return nil, errorf(invalidPayload, "The body is empty.")
	case !declared && !beginsWithObject(text):
		return []json.RawMessage{body}, nil
	}
	values, err = r.splitJSON(text)
	if err != nil && codeOf(err) == badRequest {
		err = fmt.Errorf("%w; to store the body as it is, send it as %s", err, octetStream)
	}
	return values, err
}

func beginsWithObject(text []byte) bool {
	members, ok := bytes.CutPrefix(text, []byte("{"))
	return ok && bytes.IndexAny(bytes.TrimSpace(members), `"}`) == 0
}
