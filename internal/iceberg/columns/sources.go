package columns

import (
	"context"
	"errors"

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

// sources holds what one Converter knows about schema ids, so that a record takes no lock.
type sources struct {
	schemas *Schemas
	topic   string
	known   map[schema.ID]*source
	bytes   int // of known

	refusals map[schema.ID]error
	listed   map[schema.ID]bool // if not nil, the topic may use no other id
}

// source is a schema with its plans, by encoded message indexes.
type source struct {
	parsed
	plans map[string]*plan
}

func newSources(s *Schemas, topic string) *sources {
	return &sources{schemas: s, topic: topic, known: map[schema.ID]*source{}, refusals: map[schema.ID]error{}}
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
		return nil, s.schemas.notRegistered(s.topic, id)
	}
	p, err := s.schemas.get(ctx, s.topic, id)
	if errors.Is(err, errUnavailable) {
		return nil, err
	} else if err != nil {
		s.refuse(ctx, id, err)
		return nil, err
	}
	s.reserve(p.size)
	s.known[id] = &source{p, map[string]*plan{}}
	return s.known[id], nil
}

func (s *sources) refuse(ctx context.Context, id schema.ID, reason error) {
	if len(s.refusals) == maxRefusals {
		clear(s.refusals)
	}
	if s.refusals[id] = reason; len(s.refusals) == listAfter && s.listed == nil {
		// Without the list each id is looked up, and that reports a registry that fails.
		if ids, err := s.schemas.listIDs(ctx, s.topic); err == nil {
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
		s.bytes = bytes
	}
}
