// Package serde converts between JSON and the keys and values that have a schema in a registry.
package serde

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/lru"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
)

// Every error of a Decoder wraps one of these.
var (
	// ErrNoSchema is for a key or value that is null or names no schema.
	ErrNoSchema = errors.New("has no schema")
	// ErrUndecodable is for one that names an unknown or invalid schema, or does not fit its schema.
	ErrUndecodable = errors.New("does not decode")
	// ErrRegistry says nothing about the record: the registry is unavailable or has denied the request.
	ErrRegistry = errors.New("cannot get the schema")
)

const (
	cacheBytes = 32 << 20
	// How long a failure is remembered, so that a run of records costs one request.
	unknownFor     = 30 * time.Second
	unavailableFor = 2 * time.Second
)

// Decoded is a key or value as JSON. With an error, JSON is nil and the other fields have what is known.
type Decoded struct {
	JSON    []byte
	ID      schema.ID
	Type    schema.Type
	Subject string // with Version, only if the registry tells
	Version int32
	Name    string      // of the record's type; see schema.Codec.TypeName
	Content schema.GUID // of the schema; equal in all registries that have it
}

// Decoder decodes records. It is safe for concurrent use. It remembers what its client was allowed to
// read, so users with different permissions each need their own; see For.
type Decoder struct {
	registry client.Client
	cache    *lru.Cache[use, entry]
	view     View
}

// use is a schema as a topic names it. An id may mean different schemas in different contexts.
type use struct {
	id      schema.ID
	subject string
	view    View
}

// View tells the Decoders apart that share a cache.
type View struct {
	User string
	// StandardJSON chooses the JSON of a format's specification, as Confluent's tools have it, over the readable one.
	StandardJSON bool
}

type entry struct {
	about   Decoded
	codec   schema.Codec
	err     error
	expires time.Time // of err
}

// NewDecoder returns a Decoder that fetches each schema when a record first needs it.
func NewDecoder(registry client.Client) *Decoder {
	return &Decoder{registry: registry, cache: lru.New[use, entry](cacheBytes)}
}

// For returns a Decoder that shares the memory of d, but sees only the schemas that were fetched for its view.
func (d *Decoder) For(registry client.Client, view View) *Decoder {
	return &Decoder{registry, d.cache, view}
}

// Key decodes the key of a record. A small 64-bit integer begins like a schema id, so a key of that
// length that does not decode counts as having no schema.
func (d *Decoder) Key(ctx context.Context, r *kgo.Record) (Decoded, error) {
	header := LastHeader(r, schema.KeyHeader)
	decoded, err := d.decode(ctx, r.Topic+"-key", header, r.Key)
	if header == nil && len(r.Key) == 8 && errors.Is(err, ErrUndecodable) {
		return Decoded{}, ErrNoSchema
	}
	return decoded, err
}

// Value decodes the value of a record.
func (d *Decoder) Value(ctx context.Context, r *kgo.Record) (Decoded, error) {
	return d.decode(ctx, r.Topic+"-value", LastHeader(r, schema.ValueHeader), r.Value)
}

// LastHeader returns the value of a record's last header of that name, or nil.
func LastHeader(r *kgo.Record, name string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}

func (d *Decoder) decode(ctx context.Context, subject string, header, payload []byte) (Decoded, error) {
	if payload == nil {
		return Decoded{}, ErrNoSchema
	}
	prefixed := payload
	if header != nil {
		prefixed = header
	}
	id, rest, err := schema.CutID(prefixed)
	if err != nil && header != nil {
		return Decoded{}, fmt.Errorf("%w: the schema header is invalid: %w", ErrUndecodable, err)
	} else if err != nil {
		return Decoded{}, ErrNoSchema
	}
	e := d.lookUp(ctx, use{id, subject, d.view})
	if e.err != nil {
		return e.about, e.err
	}
	var message []int
	if e.about.Type == schema.Protobuf && (header != nil || !e.codec.OmitsIndexes(rest)) {
		if message, rest, err = schema.CutMessage(rest); err != nil {
			return e.about, undecodable(id, err)
		}
	}
	if header == nil {
		payload = rest
	}
	document, err := e.codec.Decode(payload, message)
	if err != nil {
		return e.about, undecodable(id, err)
	}
	e.about.JSON, e.about.Name = document, e.codec.TypeName(payload, message)
	return e.about, nil
}

func undecodable(id schema.ID, cause error) error {
	return fmt.Errorf("%w with schema %s: %w", ErrUndecodable, id, cause)
}

func (d *Decoder) lookUp(ctx context.Context, u use) entry {
	if e, ok := d.cache.Get(u); ok && (e.err == nil || time.Now().Before(e.expires)) {
		return e
	}
	e, size := d.fetch(ctx, u)
	if e.err != nil {
		size = 4096 + len(e.err.Error())
	}
	if ctx.Err() == nil {
		d.cache.Put(u, e, size)
	}
	return e
}

func (d *Decoder) fetch(ctx context.Context, u use) (e entry, size int) {
	e.about.ID = u.id
	s, err := d.registry.ByID(ctx, u.id, u.subject)
	if notFound(err) { // some registries look only in the subject, which need not be named after the topic
		s, err = d.registry.ByID(ctx, u.id, "")
	}
	if err != nil {
		return e.failed(err, !notFound(err)), 0
	}
	e.about = Decoded{ID: u.id, Type: cmp.Or(s.Type, schema.Avro), Subject: s.Subject, Version: s.Version,
		Content: s.ComputeGUID()}
	unavailable := false
	source, err := format.Resolve(s.Subject, s.Content, func(v api.SubjectVersion) (api.Content, error) {
		referenced, err := d.registry.Version(ctx, v.Subject, v.Version)
		unavailable = err != nil && !notFound(err)
		return referenced.Content, err
	})
	if err == nil {
		e.codec, err = format.Parse(source)
	}
	if err != nil {
		return e.failed(err, unavailable), 0
	}
	if d.view.StandardJSON {
		e.codec = e.codec.WithStandardJSON()
	}
	return e, format.Size(source, e.codec)
}

func (e entry) failed(cause error, unavailable bool) entry {
	if unavailable {
		e.err, e.expires = fmt.Errorf("%w %s: %w", ErrRegistry, e.about.ID, cause), time.Now().Add(unavailableFor)
	} else {
		e.err, e.expires = undecodable(e.about.ID, cause), time.Now().Add(unknownFor)
	}
	return e
}

// notFound reports whether a registry has said that it lacks something. A bare 404 means a wrong URL.
func notFound(err error) bool {
	code := api.CodeOf(err)
	return code.Status() == http.StatusNotFound && code != api.NoRoute
}
