package columns

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"ottla/internal/base/lru"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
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
	topic string
	id    schema.ID
}

type parsed struct {
	number  int32
	version api.SubjectVersion
	codec   schema.Codec
	indexed indexed // nil unless message indexes follow the id, as in Protobuf
	size    int

	guid         schema.GUID
	registeredMs int64
	askedAt      time.Time
}

type indexed interface{ OmitsIndexes(afterID []byte) bool }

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
func (s *Schemas) get(ctx context.Context, topic string, id schema.ID) (parsed, error) {
	u, timeout := use{topic, id}, lookupTimeout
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
	version, err := s.find(limited, u.topic, u.id)
	same := err == nil && version.GUID == last.guid && version.TimestampMs == last.registeredMs
	switch {
	case last.codec != nil && (same || errors.Is(err, errUnavailable)):
		return last, nil
	case err != nil:
		return parsed{}, err
	}
	return s.parse(ctx, version)
}

func (s *Schemas) parse(ctx context.Context, version api.Schema) (parsed, error) {
	p := parsed{number: *version.ID, guid: version.GUID, registeredMs: version.TimestampMs}
	p.version = api.SubjectVersion{Subject: version.Subject, Version: version.Version}
	source, err := s.registry.Source(ctx, version)
	if err == nil {
		p.codec, err = format.Parse(source)
	}
	if err != nil {
		return parsed{}, unusable(p.number, err)
	}
	p.indexed, _ = p.codec.(indexed)
	p.size = format.Size(source, p.codec)
	return p, nil
}

func unusable(number int32, cause error) error {
	return fmt.Errorf("the value's schema %d cannot be used: %w", number, cause)
}
