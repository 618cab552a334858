package rest

// This file has the plain route's options for senders that wrap their events: form=FIELD and split=array.

import (
	"bytes"
	"encoding/json"
	"net/url"
	"strings"

	"ottla/log/batch"
)

const formMediaType = "application/x-www-form-urlencoded"

// The record headers with what a signed array has around its elements.
const prefixHeader, suffixHeader = "array-prefix", "array-suffix"

// readWrapped takes the values from where the query says. With both options, the form's field has the array.
func (r *request) readWrapped(query url.Values) (out plainBody, err error) {
	switch {
	case query.Has("split") && query.Get("split") != "array":
		return out, errorf(badRequest, "The parameter split can only be array.")
	case r.Header.Get("Ce-Specversion") != "", strings.HasPrefix(r.contentType(), eventMediaType):
		return out, errorf(badRequest, "The parameters form and split do not apply to CloudEvents. Remove them.")
	}
	var text []byte
	if query.Has("form") {
		text, err = r.readFormField(query.Get("form"))
	} else {
		text, err = r.readText(r.maxBody())
	}
	if err != nil || !query.Has("split") {
		return plainBody{values: []json.RawMessage{text}}, err
	}
	out.values, err = r.splitArray(text, "With split=array, the value")
	if query.Has("headers") && !query.Has("form") && !query.Has("schema") {
		out.separators = separatorsOf(text, out.values)
	}
	return out, err
}

// readFormField returns the field as UTF-8.
func (r *request) readFormField(name string) ([]byte, error) {
	if mediaType := r.contentType(); mediaType != formMediaType {
		return nil, errorf(wrongMediaType, "The parameter form needs the Content-Type %s, not %.100q.",
			formMediaType, mediaType)
	}
	body, decoder, err := r.readBody(r.maxBody())
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(body))
	switch {
	case err != nil:
		return nil, errorf(badRequest, "The form is invalid: %.200v.", err)
	case len(form[name]) != 1:
		return nil, errorf(badRequest, "The form must have the field %.50q once, and has it %d times.",
			name, len(form[name]))
	case form.Get(name) == "":
		return nil, errorf(invalidPayload, "The field %.50q of the form is empty.", name)
	}
	text, err := decoder.Text([]byte(form.Get(name)))
	return text, explainBody(err)
}

// splitArray returns the bytes of each element of a JSON array, or none. An error begins with what.
func (r *request) splitArray(text []byte, what string) (elements []json.RawMessage, _ error) {
	if !bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) {
		return nil, errorf(badRequest, "%s must be a JSON array.", what)
	}
	if err := r.charge(recordBytes * countItems(text, 1)); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &elements); err != nil {
		return nil, errorf(badRequest, "%s must be one whole JSON array: %.200v.", what, err)
	}
	return elements, nil
}

// separatorsOf returns the text before each element of an array, and then the text after the last.
func separatorsOf(array []byte, elements []json.RawMessage) (separators [][]byte) {
	for _, element := range elements {
		var before []byte
		before, array, _ = bytes.Cut(array, element)
		separators = append(separators, before)
	}
	return append(separators, array)
}

// headersOf adds a value's separators to the shared headers, so that a consumer can restore the body that was signed.
func (b *plainBody) headersOf(index int, shared []batch.RecordHeader) []batch.RecordHeader {
	if b.separators == nil {
		return shared
	}
	headers := append(make([]batch.RecordHeader, 0, len(shared)+2), shared...)
	headers = withHeader(headers, prefixHeader, string(b.separators[index]))
	if index == len(b.values)-1 {
		headers = withHeader(headers, suffixHeader, string(b.separators[index+1]))
	}
	return headers
}
