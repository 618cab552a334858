package columns

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/schema"
)

const (
	// listAfter is the number of refused ids after which it pays to list the ids that the topic may use. The registry
	// asks the metadata quorum before each "not found", and a topic without schemas can have a new id in each record.
	listAfter   = 32
	maxRefusals = 1024

	// Estimates of the memory of a plan with its reader.
	planBytes, planBytesPerField = 2048, 256
)

// sources holds what one Converter knows about the schemas of keys or of values, so that a record takes no lock.
type sources struct {
	schemas *Schemas
	subject
	known map[schema.ID]*source
	bytes int // of known and embedded

	embedded     map[string]*source // by connect.Embedded.Prefix
	lastPrefix   []byte
	lastEmbedded *source

	newest   *source // the latest version; both are nil before the first call of latest
	noNewest error

	refusals    map[schema.ID]error
	lastRefused *schema.ID
	listed      map[schema.ID]bool // if not nil, the topic may use no other id
}

// source is a schema with its plans, by encoded message indexes.
type source struct {
	parsed
	owner   *sources
	plans   map[string]*plan
	first   *plan
	refusal error // of an embedded schema
}

func (s *source) isNamedAfterTopic() bool {
	_, name := api.SplitSubject(s.version.Subject)
	return s.isOfKeys() || strings.HasPrefix(name, s.owner.topic+"-")
}

// subjectName does not reveal a subject of another topic that has the same schema.
func (s *source) subjectName() string {
	if !s.embedded && s.owner.schemas.belongs(s.owner.subject, s.version.Subject, "") {
		return s.version.Subject
	}
	return s.owner.String()
}

func newSources(s *Schemas, of subject) *sources {
	return &sources{
		schemas: s, subject: of, known: map[schema.ID]*source{}, embedded: map[string]*source{},
		refusals: map[schema.ID]error{},
	}
}

func (s *sources) newSource(p parsed) *source {
	s.reserve(p.size)
	return &source{parsed: p, owner: s, plans: map[string]*plan{}}
}

// latest returns the latest version of the subject. It fails like get.
func (s *sources) latest(ctx context.Context) (*source, error) {
	if s.newest != nil || s.noNewest != nil {
		return s.newest, s.noNewest
	}
	p, err := s.schemas.latest(ctx, s.subject)
	if err == nil {
		s.newest = s.newSource(p)
	} else if !errors.Is(err, errUnavailable) {
		s.noNewest = err
	}
	return s.newest, err
}

// lacksSchemaFor is a quick test for data like that of an earlier record: text, or an integer that begins like an id.
func (s *sources) lacksSchemaFor(data []byte) bool {
	if s.noNewest == nil || len(data) == 0 {
		return false
	}
	id, _, err := schema.CutID(data)
	if err == nil {
		return s.lastRefused != nil && id == *s.lastRefused
	}
	return data[0] > ' ' && data[0] != '{'
}

// carried returns the schema that data carries in Kafka Connect's way, or nil.
func (s *sources) carried(data []byte) (_ *source, payload []byte, _ error) {
	if s.lastEmbedded == nil || !bytes.HasPrefix(data, s.lastPrefix) {
		e, ok := connect.Cut(data)
		if !ok {
			return nil, nil, nil
		}
		found := s.embedded[string(e.Prefix)]
		if found == nil {
			p, err := parseEmbedded(e, s.side)
			found = s.newSource(p)
			found.refusal = err
			s.embedded[string(e.Prefix)] = found
		}
		s.lastPrefix, s.lastEmbedded = append(s.lastPrefix[:0], e.Prefix...), found
	}
	return s.lastEmbedded, connect.Payload(data, len(s.lastPrefix)), s.lastEmbedded.refusal
}

// get fails with errUnavailable, or with the reason to reject the record.
func (s *sources) get(ctx context.Context, id schema.ID) (*source, error) {
	if known := s.known[id]; known != nil {
		return known, nil
	}
	if refusal := s.refusals[id]; refusal != nil {
		return nil, refusal
	}
	if id.Number < 0 || s.listed != nil && !s.listed[id] {
		return nil, s.schemas.notRegistered(s.subject, id)
	}
	p, err := s.schemas.get(ctx, s.subject, id)
	if errors.Is(err, errUnavailable) {
		return nil, err
	} else if err != nil {
		s.refuse(ctx, id, err)
		return nil, err
	}
	s.known[id] = s.newSource(p)
	return s.known[id], nil
}

func (s *sources) refuse(ctx context.Context, id schema.ID, reason error) {
	s.lastRefused = &id
	if len(s.refusals) == maxRefusals {
		clear(s.refusals)
	}
	if s.refusals[id] = reason; len(s.refusals) == listAfter && s.listed == nil {
		// Without the list each id is looked up, and that reports a registry that fails.
		if ids, err := s.schemas.listIDs(ctx, s.subject); err == nil {
			s.listed = ids
		}
	}
}

func (s *sources) keepPlan(of *source, indexes string, p *plan) {
	s.reserve(planBytes + planBytesPerField*p.mapping.count())
	of.plans[indexes] = p
}

// reserve forgets everything when the limit is reached. One entry counts for at most a quarter of it, or else a large
// schema and its plan would push each other out with every record.
func (s *sources) reserve(bytes int) {
	bytes = min(bytes, s.schemas.cacheBytes/4)
	if s.bytes += bytes; s.bytes > s.schemas.cacheBytes {
		clear(s.known)
		clear(s.embedded)
		s.bytes = bytes
	}
}
