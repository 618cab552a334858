package columns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"strings"
	"time"

	"ottla/internal/base/lru"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
)

const (
	// An id is looked up again after staleAfter, because an import can reuse it after a permanent deletion. If the
	// registry does not answer within confirmTimeout, its last answer stands.
	staleAfter     = 5 * time.Second
	confirmTimeout = time.Second
	lookupTimeout  = 10 * time.Second
)

// errUnavailable says nothing about a record, and never rejects one.
var errUnavailable = errors.New("the schema registry has not answered")

// Schemas fetches and keeps the schemas for the Converters of one broker. It is safe for concurrent use.
type Schemas struct {
	registry   client.Client
	hasACLs    bool
	cacheBytes int
	cache      *lru.Cache[use, parsed]
}

// use is a schema as a topic names it. An id may mean different schemas in different contexts.
type use struct {
	subject
	id     schema.ID
	latest bool // in place of id
}

type parsed struct {
	side     string
	format   schema.Type
	embedded bool   // in a record, so that it has no number and no version
	checksum uint32 // of an embedded one
	number   int32
	version  api.SubjectVersion
	codec    schema.Codec
	size     int

	guid         schema.GUID
	registeredMs int64
	askedAt      time.Time
}

// NewSchemas returns a cache of about cacheBytes. registry must be allowed to read every subject, and hasACLs says
// that the cluster's users may not be.
func NewSchemas(registry client.Client, cacheBytes int, hasACLs bool) *Schemas {
	return &Schemas{withVerdicts(registry), hasACLs, cacheBytes, lru.New[use, parsed](cacheBytes)}
}

// withVerdicts turns every failure but "not found" into errUnavailable.
func withVerdicts(registry client.Client) client.Client {
	return func(ctx context.Context, req api.Request) (api.Response, error) {
		resp, err := registry(ctx, req)
		if err == nil && resp.Status != http.StatusNotFound {
			err = resp.Err()
		}
		if err != nil {
			return resp, fmt.Errorf("%w: %w", errUnavailable, err)
		}
		return resp, nil
	}
}

// get fails with errUnavailable, or with the reason to reject the records that have the id.
func (s *Schemas) get(ctx context.Context, of subject, id schema.ID) (parsed, error) {
	u, timeout := use{subject: of, id: id}, lookupTimeout
	last, cached := s.cache.Get(u)
	if cached {
		if time.Since(last.askedAt) < staleAfter {
			return last, nil
		}
		timeout = confirmTimeout
	}
	p, err := s.fetch(ctx, u, last, timeout)
	if err != nil {
		s.cache.Delete(u)
		return parsed{}, err
	}
	p.askedAt = time.Now()
	s.cache.Put(u, p, p.size)
	return p, nil
}

// fetch returns last, unless that is zero or the registry contradicts it.
func (s *Schemas) fetch(ctx context.Context, u use, last parsed, timeout time.Duration) (parsed, error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	version, err := s.find(limited, u.subject, u.id)
	same := err == nil && version.GUID == last.guid && version.TimestampMs == last.registeredMs
	switch {
	case last.codec != nil && (same || errors.Is(err, errUnavailable)):
		return last, nil
	case err != nil:
		return parsed{}, err
	}
	return s.parse(ctx, version, u.side)
}

// latest always asks the registry, so that a flush uses a schema that was just registered. It fails like get.
func (s *Schemas) latest(ctx context.Context, of subject) (parsed, error) {
	u, timeout := use{subject: of, latest: true}, lookupTimeout
	p, cached := s.cache.Get(u)
	lastStands := cached && of.side == "key" // or every table with keys would wait for the registry
	if lastStands {
		timeout = confirmTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	version, err := s.registry.Version(ctx, of.String(), api.Latest)
	switch {
	case errors.Is(err, errUnavailable) && lastStands:
	case errors.Is(err, errUnavailable):
		return parsed{}, err
	case err != nil:
		p = parsed{size: planBytes}
	case p.codec == nil || version.GUID != p.guid || version.TimestampMs != p.registeredMs:
		if p, err = s.parse(ctx, version, of.side); err != nil {
			return parsed{}, err
		}
	}
	s.cache.Put(u, p, p.size)
	if p.codec == nil {
		return p, fmt.Errorf("the %s names no schema, and subject %s has none; for JSON, `ottla schema infer %s` "+
			"proposes one", of.side, of, of.topic)
	}
	return p, nil
}

func (s *Schemas) parse(ctx context.Context, version api.Schema, side string) (parsed, error) {
	p := parsed{side: side, number: *version.ID, guid: version.GUID, registeredMs: version.TimestampMs}
	p.version = api.SubjectVersion{Subject: version.Subject, Version: version.Version}
	p.format = cmp.Or(version.Type, schema.Avro)
	source, err := s.registry.Source(ctx, version)
	if err == nil {
		p.codec, err = format.Parse(source)
	}
	if err != nil {
		return parsed{}, p.unusable(err)
	}
	p.size = format.Size(source, p.codec)
	return p, nil
}

func parseEmbedded(e connect.Embedded, side string) (p parsed, err error) {
	p = parsed{side: side, format: schema.JSON, embedded: true, size: planBytes + len(e.Prefix)}
	p.checksum = crc32.ChecksumIEEE(e.Prefix)
	source := schema.Source{Type: schema.JSON}
	if source.Text, err = e.JSONSchema(); err == nil {
		p.codec, err = format.Parse(source)
	}
	if err != nil {
		return p, p.unusable(err)
	}
	p.size += format.Size(source, p.codec)
	return p, nil
}

func (p *parsed) unusable(cause error) error {
	if p.embedded {
		return fmt.Errorf("the schema in the %s cannot be used: %w", p.side, cause)
	}
	return fmt.Errorf("the %s's schema %d cannot be used: %w", p.side, p.number, cause)
}

func (p *parsed) mismatch(cause error) error {
	if p.embedded {
		return fmt.Errorf("the %s does not match the schema in it: %w", p.side, cause)
	}
	return fmt.Errorf("the %s does not match schema %d: %w", p.side, p.number, cause)
}

func (p *parsed) isOfKeys() bool { return strings.HasSuffix(p.version.Subject, "-key") }
