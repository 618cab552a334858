package serde

import (
	"context"
	"fmt"
	"slices"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
)

// Encoder turns JSON into keys or values of one schema. It is safe for concurrent use.
type Encoder struct {
	Schema api.Schema
	Size   int // its memory in bytes

	codec   schema.Codec
	message []int
	prefix  []byte
}

// MessageError says that a schema lacks the message that the caller has chosen.
type MessageError struct{ error }

// NewEncoder fetches a version of a subject, which may be api.Latest. message names a Protobuf message,
// and "" means the first.
func NewEncoder(
	ctx context.Context, registry client.Client, subject string, version int32, message string,
) (*Encoder, error) {
	s, err := registry.Version(ctx, subject, version)
	if err != nil {
		return nil, err
	}
	if s.ID == nil {
		return nil, fmt.Errorf("the registry gives no schema id for subject %q", subject)
	}
	source, err := registry.Source(ctx, s)
	if err != nil {
		return nil, err
	}
	e := &Encoder{Schema: s, prefix: schema.AppendID(nil, *s.ID)}
	if e.codec, err = format.Parse(source); err != nil {
		return nil, err
	}
	e.Size = format.Size(source, e.codec)
	if e.message, err = e.codec.Message(message); err != nil {
		return nil, MessageError{err}
	}
	if source.Type == schema.Protobuf {
		e.prefix = schema.AppendMessage(e.prefix, e.message)
	}
	return e, nil
}

// UseStandardJSON is View.StandardJSON for an Encoder that is not in use yet.
func (e *Encoder) UseStandardJSON() { e.codec = e.codec.WithStandardJSON() }

// Encode returns the key or value for a JSON document, with the schema id in front. Its error names the field.
func (e *Encoder) Encode(document []byte) ([]byte, error) {
	payload, err := e.codec.Encode(document, e.message)
	if err != nil {
		return nil, err
	}
	return slices.Concat(e.prefix, payload), nil
}
