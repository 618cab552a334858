package api

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
)

// ContentType is the media type of the API's bodies.
const ContentType = "application/vnd.schemaregistry.v1+json"

// Limits of one body.
const (
	MaxRequestBytes  = 3 << 20
	MaxResponseBytes = 15 << 20
)

// Request is a request of the API, whether it travels over HTTP or over the Kafka protocol.
type Request struct {
	Method string
	Target string // the escaped path from the registry's root, and the query
	Body   []byte
}

// Response answers a Request.
type Response struct {
	Status int
	Body   []byte
}

var errMalformed = errors.New("malformed message of the schema registry")

// AppendTo encodes a request for protocol.RegistryTag: the method, a space, the target, a newline, the body.
func (r Request) AppendTo(b []byte) []byte {
	return append(append(b, r.Method+" "+r.Target+"\n"...), r.Body...)
}

// ParseRequest undoes Request.AppendTo. The body is a part of b.
func ParseRequest(b []byte) (Request, error) {
	line, body, _ := bytes.Cut(b, []byte("\n"))
	method, target, ok := strings.Cut(string(line), " ")
	if !ok {
		return Request{}, errMalformed
	}
	return Request{method, target, body}, nil
}

// AppendTo encodes a response for protocol.RegistryTag: the status in two bytes, and the body.
func (r Response) AppendTo(b []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(r.Status)), r.Body...)
}

// ParseResponse undoes Response.AppendTo. The body is a part of b.
func ParseResponse(b []byte) (Response, error) {
	if len(b) < 2 {
		return Response{}, errMalformed
	}
	return Response{int(binary.BigEndian.Uint16(b)), b[2:]}, nil
}

// Err returns the *Error of a response that is no success, or nil.
func (r Response) Err() error {
	if r.Status/100 == 2 {
		return nil
	}
	var e Error
	if json.Unmarshal(r.Body, &e) != nil || e.Code == 0 { // a proxy's page, or another server's
		return Errorf(Code(r.Status), "HTTP status %d (%s)", r.Status, http.StatusText(r.Status))
	}
	if e.Code == http.StatusConflict { // earlier releases, of Confluent's registry too
		e.Code = Incompatible
	}
	return &e
}
