package serde

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"ottla/internal/registry/api"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/schema"
)

const latestTimeout, latestFor = 3 * time.Second, 30 * time.Second

// decode falls back on the subject's latest version. If that fails in any way, the first outcome stands.
func (d *Decoder) decode(ctx context.Context, subject string, header, payload []byte) (Decoded, error) {
	decoded, err := d.decodeByID(ctx, subject, header, payload)
	unknownID := errors.Is(err, ErrUndecodable) && decoded.Type == "" // Avro that begins with a zero looks like one
	withoutID := header == nil && (unknownID || errors.Is(err, ErrNoSchema))
	if !d.UseLatest || !withoutID || len(payload) == 0 {
		return decoded, err
	}
	if e := d.latest(ctx, subject); e.err == nil {
		if bare, err := e.decodeBare(payload); err == nil {
			return bare, nil
		}
	}
	return decoded, err
}

func (e entry) decodeBare(payload []byte) (_ Decoded, err error) {
	if _, embedded := connect.Cut(payload); embedded {
		return Decoded{}, ErrNoSchema
	}
	if e.about.Type != schema.JSON && payload[0] == '{' && json.Valid(payload) {
		if payload, err = e.codec.Encode(payload, nil); err != nil {
			return Decoded{}, err
		}
	} else if c, ok := e.codec.(indexed); ok && !c.OmitsIndexes(payload) {
		return Decoded{}, ErrNoSchema // text can read as unknown fields, and would be printed as {}
	}
	return e.decode(payload, nil)
}

// latest also remembers a failure, so that a topic without schemas rarely waits for the registry.
func (d *Decoder) latest(ctx context.Context, subject string) entry {
	u := use{subject: subject, latest: true}
	if e, ok := d.cache.Get(u); ok && time.Now().Before(e.expires) {
		return e
	}
	ctx, cancel := context.WithTimeout(ctx, latestTimeout)
	defer cancel()
	e, size := entry{err: ErrNoSchema}, 0
	if s, err := d.registry.Version(ctx, subject, api.Latest); err == nil && s.ID != nil && !s.Deleted {
		e, size = d.parse(ctx, schema.ID{Number: *s.ID}, s)
	}
	e.expires = time.Now().Add(latestFor)
	d.cache.Put(u, e, max(size, 4096))
	return e
}
