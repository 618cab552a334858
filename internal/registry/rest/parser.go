package rest

import (
	"context"
	"crypto/sha256"
	"fmt"

	"ottla/internal/base/lru"
	"ottla/internal/registry/api"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

// workers is how many requests may parse, compare or list at once, so that they leave the broker CPU time.
const workers = 2

// Parser caches parsed schemas by their source, so no change of the state outdates it. It is safe for
// concurrent use.
type Parser struct {
	cache *lru.Cache[sourceHash, parsed]
	slots chan struct{}
}

type sourceHash [sha256.Size]byte

type parsed struct {
	schema.Schema
	source sourceHash
	digest store.Digest
}

// NewParser returns a parser whose cache takes about cacheBytes at most.
func NewParser(cacheBytes int) *Parser {
	return &Parser{cache: lru.New[sourceHash, parsed](cacheBytes), slots: make(chan struct{}, workers)}
}

var errTooSlow = api.Errorf(api.Overloaded, "The schema registry could not finish the request in time, and has "+
	"changed nothing. It is busy, or the subject has too many large versions for a transitive check.")

func (p *Parser) acquire(ctx context.Context) error {
	if ctx.Err() != nil {
		return errTooSlow
	}
	select {
	case p.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return errTooSlow
	}
}

func (p *Parser) release() { <-p.slots }

// work runs f as one of the workers. An error of f means that a schema is invalid.
func work[T any](c *Call, f func() (T, error)) (result T, err error) {
	if err := c.env.Parser.acquire(c.ctx); err != nil {
		return result, err
	}
	defer c.env.Parser.release()
	if result, err = f(); err != nil {
		err = invalidSchema(err)
	}
	return result, err
}

func invalidSchema(cause error) error {
	if api.CodeOf(cause) != 0 {
		return cause
	}
	return api.Errorf(api.InvalidSchema, "Invalid schema: %v", cause)
}

func hashOf(s schema.Source) sourceHash {
	h := sha256.New()
	fmt.Fprintf(h, "%q %t %d %s", s.Type, s.Strict, len(s.Text), s.Text)
	for _, d := range s.Dependencies {
		fmt.Fprintf(h, "%q %d %s", d.Name, len(d.Text), d.Text)
	}
	return sourceHash(h.Sum(nil))
}

// source resolves a schema under a subject. Errors and resolved texts reveal the references, so the user must be
// allowed to read them. With strict they must not be deleted.
func (c *Call) source(subject string, content api.Content, strict bool) (schema.Source, error) {
	if c.ctx.Err() != nil { // even a cached schema takes time to resolve and hash
		return schema.Source{}, errTooSlow
	}
	source, err := format.Resolve(subject, content, func(name api.SubjectVersion) (api.Content, error) {
		if err := c.require(protocol.OpDescribe, name.Subject); err != nil {
			return api.Content{}, err
		}
		if v := c.state.Version(name); v != nil && !(strict && v.Deleted) {
			return v.Schema.Content, nil
		}
		return api.Content{}, fmt.Errorf("there is no %s", name)
	})
	if err != nil {
		return source, invalidSchema(err)
	}
	source.Strict = strict
	return source, nil
}

// parse parses what source resolves.
func (c *Call) parse(subject string, content api.Content, strict bool) (parsed, error) {
	source, err := c.source(subject, content, strict)
	if err != nil {
		return parsed{}, err
	}
	cache, hash := c.env.Parser.cache, hashOf(source)
	if p, ok := cache.Get(hash); ok {
		return p, nil
	}
	return work(c, func() (parsed, error) {
		if p, ok := cache.Get(hash); ok { // parsed by another request while this one waited
			return p, nil
		}
		s, err := format.Parse(source)
		if err != nil {
			return parsed{}, err
		}
		p := parsed{s, hash, store.DigestOf(source.Type, s)}
		cache.Put(hash, p, format.Size(source, s))
		return p, nil
	})
}

// formatted returns the text of a version in a format.
func (c *Call) formatted(v *store.Version, name string) (string, error) {
	p, err := c.parse(v.Subject, v.Schema.Content, false)
	if err != nil {
		return "", err
	}
	return work(c, func() (string, error) { return p.Formatted(name) })
}
