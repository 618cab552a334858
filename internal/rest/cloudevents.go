package rest

// This file turns the three modes of CloudEvents' HTTP binding into records of its Kafka binding (version 1.0.2).
// It requires only the ce-specversion that marks binary mode, and never changes the mode of an event.

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"ottla/internal/base/lazy"
	"ottla/log/batch"
)

const (
	eventMediaType = "application/cloudevents" // followed by the format, as in +json
	batchMediaType = eventMediaType + "-batch"
)

var quotedPair = lazy.Regexp(`\\(.)`)

// eventAttributes returns the ce-* headers of binary mode as ce_* headers, and the attribute partitionkey.
func (r *request) eventAttributes() (headers []batch.RecordHeader, key []byte) {
	for _, name := range slices.Sorted(maps.Keys(r.Header)) {
		attribute, ok := strings.CutPrefix(name, "Ce-")
		if !ok {
			continue
		}
		value := strings.Join(r.Header[name], ",")
		if len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
			value = quotedPair().ReplaceAllString(value[1:len(value)-1], "$1")
		}
		// Several SDKs do not encode, and send "50% off" or "100%ab".
		if decoded, err := url.PathUnescape(value); err == nil && utf8.ValidString(decoded) {
			value = decoded
		}
		headers = append(headers, batch.RecordHeader{Key: "ce_" + strings.ToLower(attribute), Value: []byte(value)})
		if attribute == "Partitionkey" {
			key = []byte(value)
		}
	}
	return headers, key
}

// readBinaryEvent returns the body as one value. An event without data has no value.
func (r *request) readBinaryEvent(key []byte) (plainBody, error) {
	out := plainBody{keys: [][]byte{key}, contentType: r.Header.Get("Content-Type")}
	body, decoder, err := r.readBody(r.maxBody())
	if mediaType := r.contentType(); err == nil && strings.HasSuffix(mediaType, "json") {
		sent := body
		body, err = decoder.Text(sent)
		err = explainBody(err)
		if len(body) == 0 { // a mark alone is no reason for a tombstone
			body = sent
		}
		if !bytes.Equal(body, sent) {
			out.contentType = mediaType // without the old charset
		}
	}
	if len(body) == 0 {
		body = nil
	}
	out.values = []json.RawMessage{body}
	return out, err
}

// readStructuredEvents returns a value for each event of structured or batch mode.
func (r *request) readStructuredEvents() (plainBody, error) {
	mediaType := r.contentType()
	isBatch := strings.HasPrefix(mediaType, batchMediaType)
	switch isJSON := strings.HasSuffix(mediaType, "+json"); {
	case !isJSON && isBatch:
		return plainBody{}, errorf(wrongMediaType, "A batch of CloudEvents must be %s+json.", batchMediaType)
	case !isJSON:
		out, err := r.readBinaryEvent(nil) // its bytes and its media type are all that a consumer needs
		if err == nil && out.values[0] == nil {
			err = errorf(invalidPayload, "The body is empty.")
		}
		return out, err
	}
	text, err := r.readText(r.maxBody())
	if err != nil {
		return plainBody{}, err
	}
	out := plainBody{contentType: eventMediaType + "+json; charset=UTF-8"}
	if isBatch {
		out.values, err = r.splitArray(text, "A batch of CloudEvents")
	} else {
		out.values = []json.RawMessage{text}
	}
	for i, value := range out.values {
		var event *struct{ PartitionKey json.RawMessage }
		if json.Unmarshal(value, &event) != nil || event == nil {
			return out, inRecord(i, errorf(badRequest, "a CloudEvent must be one valid JSON object; send several "+
				"as an array of the type %s+json", batchMediaType))
		}
		out.keys = append(out.keys, attributeText(event.PartitionKey))
	}
	return out, err
}

// attributeText returns a JSON attribute as binary mode spells it, so that both give one key.
func attributeText(value json.RawMessage) []byte {
	if isNull(value) {
		return nil
	}
	var text string
	if json.Unmarshal(value, &text) != nil {
		return value // a number
	}
	return []byte(text)
}
