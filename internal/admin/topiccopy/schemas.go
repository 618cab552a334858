package topiccopy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/serde"
	"ottla/log/batch"
)

// maxSchemaID keeps most binary data that begins with a zero byte from costing a request.
const maxSchemaID = 1 << 24

// schemaCheck stops a copy to another cluster at a record that would mean something else there.
type schemaCheck struct {
	ctx            context.Context
	from, to       string // the topics
	source, target *serde.Decoder
	same           map[int32]bool // the ids that have one schema in both registries
}

// newSchemaCheck returns nil if the target's cluster has no registry.
func (c *copier) newSchemaCheck(ctx context.Context) *schemaCheck {
	source, target := c.Registry, client.OverKafka(c.Target)
	if source == nil {
		source = client.OverKafka(c.Source)
	}
	isMissing := func(registry client.Client) bool {
		_, err := registry.Contexts(ctx) // any other failure shows at the first record that has a schema
		return errors.Is(err, client.ErrNoRegistry)
	}
	unchecked := isMissing(target)
	if unchecked || isMissing(source) {
		c.Note("a cluster has no built-in schema registry: make sure that a schema id means the same in both")
	}
	if unchecked {
		return nil
	}
	return &schemaCheck{ctx, c.From, c.To, serde.NewDecoder(source), serde.NewDecoder(target), map[int32]bool{}}
}

func (s *schemaCheck) checkBatch(b []byte) (err error) {
	if s == nil {
		return nil
	}
	readErr := batch.Visit(b, admin.MaxInflatedBytes, func(r *batch.Record) bool {
		err = s.checkRecord(r)
		return err == nil
	})
	return cmp.Or(err, readErr)
}

func (s *schemaCheck) checkRecord(r *batch.Record) error {
	if s == nil {
		return nil
	}
	return cmp.Or(s.checkPart(r, schema.KeyHeader, r.Key, (*serde.Decoder).Key),
		s.checkPart(r, schema.ValueHeader, r.Value, (*serde.Decoder).Value))
}

// checkPart lets a key or value pass that both registries decode alike, or that neither decodes.
func (s *schemaCheck) checkPart(r *batch.Record, header string, named []byte,
	decode func(*serde.Decoder, context.Context, *kgo.Record) (serde.Decoded, error)) error {
	inHeader := r.Headers.Last(header)
	if inHeader != nil {
		named = inHeader
	}
	id, _, _ := schema.CutID(named) // a GUID has no Number, and means one schema everywhere
	if id.Number <= 0 || id.Number > maxSchemaID || s.same[id.Number] {
		return nil
	}
	shown := &kgo.Record{Topic: s.from, Key: r.Key, Value: r.Value,
		Headers: []kgo.RecordHeader{{Key: header, Value: inHeader}}}
	here, hereErr := decode(s.source, s.ctx, shown)
	shown.Topic = s.to
	there, thereErr := decode(s.target, s.ctx, shown)
	for _, err := range []error{hereErr, thereErr} {
		if operation := "compare the schemas of both clusters"; admin.Unavailable(err) {
			return unanswered(operation, err)
		} else if errors.Is(err, serde.ErrRegistry) && !errors.Is(err, client.ErrNoRegistry) {
			return admin.Cannot(operation, err, "")
		}
	}
	switch {
	case hereErr != nil && thereErr != nil:
		return nil
	case hereErr != nil:
		return fmt.Errorf("the record at offset %d has schema id %s, which only the target's registry decodes; give "+
			"the source's with --registry", r.Offset, id)
	case here.Content == there.Content:
		s.same[id.Number] = true
	case here.Name != there.Name || !bytes.Equal(here.JSON, there.JSON):
		return fmt.Errorf("the record at offset %d has schema id %s, which the target's registry lacks or uses for "+
			`another schema; "ottla schema import" copies schemas with their ids`, r.Offset, id)
	}
	return nil
}
