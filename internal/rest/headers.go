package rest

// This file chooses the HTTP headers that the plain route stores. They reach the leader in an ordinary Produce
// request of the user, so a sender can set no header that it could not set as a Kafka producer.

import (
	"slices"
	"strings"

	"ottla/internal/base/lazy"
	"ottla/log/batch"
)

var (
	headerName = lazy.Regexp(`^[a-z0-9_.-]+$`)
	// Every reader of a topic would see a credential. Vendors invent their own names, so any likely word counts.
	credentialName = lazy.Regexp(`auth|cookie|token|secret|passw|passphrase|pwd|credential|key|jwt|bearer|` +
		`session|assertion|oidc|csrf|xsrf|(access|pass|security|verification)[_.-]?code|websocket-protocol|` +
		`(^|[_.-])(pass|[ht]?otp|pin|mfa|2fa)($|[_.-])`)
	// harmlessEnd is the part of a name that has such a word, and that senders use for something else.
	harmlessEnd = lazy.Regexp(`(idempotency|event|partition|routing|message)-?key$|key-id$|auth-algo$`)
)

// keptHeaders returns the W3C trace context, and the headers that the URL lists with commas.
func (r *request) keptHeaders(list string) (headers []batch.RecordHeader, _ error) {
	names := []string{"traceparent", "tracestate"}
	for name := range strings.FieldsSeq(strings.ReplaceAll(strings.ToLower(list), ",", " ")) {
		switch {
		case !headerName().MatchString(name):
			return nil, errorf(badRequest, "The parameter headers takes names with commas between them, not %.50q.", name)
		case credentialName().MatchString(harmlessEnd().ReplaceAllString(name, "")):
			return nil, errorf(badRequest, "The header %.50q may hold a credential, which every reader of the topic "+
				"would see. Remove it from the parameter headers.", name)
		case name == "content-encoding": // the stored value is decompressed
			continue
		}
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if values := r.Header.Values(name); len(values) > 0 {
			headers = withHeader(headers, name, strings.Join(values, ","))
		}
	}
	return headers, nil
}

// withHeader replaces any header of that name.
func withHeader(headers []batch.RecordHeader, name, value string) []batch.RecordHeader {
	headers = slices.DeleteFunc(headers, func(h batch.RecordHeader) bool { return h.Key == name })
	return append(headers, batch.RecordHeader{Key: name, Value: []byte(value)})
}

// headerBytes is what the headers add to each record.
func headerBytes(headers []batch.RecordHeader) (size int) {
	for _, h := range headers {
		size += len(h.Key) + len(h.Value) + 2
	}
	return size
}
