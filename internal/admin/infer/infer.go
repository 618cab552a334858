// Package infer proposes a JSON Schema from a sample of a topic's records, for the CLI and the console.
package infer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/jsonschema"
	"ottla/internal/registry/schema"
	"ottla/log/batch"
)

const (
	maxNotes      = 10
	bytesPerValue = 64 // of memory, while jsonschema.Infer runs

	notJSON  = "not JSON"
	utf8Mark = "\xef\xbb\xbf"
)

// ErrNoSample is wrapped by the error for a topic that has nothing to infer a schema from.
var ErrNoSample = errors.New("found no plain JSON")

// Proposal is an inferred schema.
type Proposal struct {
	Text       string          // compact JSON
	References []api.Reference // those of the subject's latest version
	Notes      []string        // what was read and skipped, and what gets no typed column

	// Refusal says why the proposal must not be registered: it does not build on the subject's latest version.
	Refusal error
	// OnlyAdds says that the latest version can read the proposal's records, so that the level FORWARD allows it.
	OnlyAdds bool
}

// Schema proposes a schema for the committed records of a topic. part is "key" or "value". The proposal only adds to
// the latest version of the topic's subject in a registry.
func Schema(ctx context.Context, cl *kgo.Client, registry client.Client, topic, part string) (Proposal, error) {
	anyJSON, err := jsonschema.Parse(schema.Source{Text: "{}"})
	if err != nil {
		return Proposal{}, err
	}
	s := sample{client: cl, keys: part == "key", anyJSON: anyJSON, skipped: map[string]int{}, causes: causes{}}
	s.visit = s.add
	if err := s.readTopic(ctx, topic); err != nil {
		return Proposal{}, admin.ToRead.Topic(topic).Cannot("read topic", err, "")
	}
	if s.seen == 0 {
		return Proposal{}, fmt.Errorf("%w: the sample has no committed records; produce some first", ErrNoSample)
	}
	mostlyNotJSON := s.skipped[notJSON] > len(s.records)
	// Some lines of text or of an indented document happen to be JSON numbers or strings.
	objects := slices.DeleteFunc(slices.Clone(s.records), func(r []byte) bool { return bytes.TrimSpace(r)[0] != '{' })
	if others := len(s.records) - len(objects); others > 0 && others < len(objects) {
		s.records, s.skipped["not an object, unlike most"] = objects, others
	}
	notes := []string{fmt.Sprintf("used %d of %d sampled %ss", len(s.records), s.seen, part)}
	for _, reason := range slices.Sorted(maps.Keys(s.skipped)) {
		notes = append(notes, fmt.Sprintf("skipped %d %s", s.skipped[reason], reason))
	}
	skipped := strings.Join(notes[1:], "; ")
	switch {
	case mostlyNotJSON:
		return Proposal{}, fmt.Errorf("%w in most of the %d sampled %ss (%s): %s",
			ErrNoSample, s.seen, part, skipped, s.causes.likeliest())
	case len(s.records) == 0:
		return Proposal{}, fmt.Errorf("%w in the %ss: %s", ErrNoSample, part, skipped)
	case len(s.records) == 1 && !s.keys && isArrayOfObjects(s.records[0]):
		return Proposal{}, fmt.Errorf("%w objects in the values: %s", ErrNoSample, oneArray)
	}
	subject := topic + "-" + part
	p, err := extendLatest(ctx, registry, subject, s.records)
	if p.Text == "" {
		text, untyped := jsonschema.Infer(s.records)
		p = Proposal{Text: string(text), Notes: untyped, Refusal: err}
	}
	if err != nil {
		notes = append(notes, fmt.Sprintf("the proposal ignores subject %s: %v", subject, err))
	}
	if len(p.Notes) > maxNotes {
		p.Notes = append(p.Notes[:maxNotes], fmt.Sprintf("and %d more like these", len(p.Notes)-maxNotes))
	}
	p.Notes = append(notes, p.Notes...)
	return p, nil
}

// extendLatest returns no proposal and no error if the subject has no version.
func extendLatest(ctx context.Context, registry client.Client, subject string, records [][]byte) (Proposal, error) {
	latest, err := registry.Version(ctx, subject, api.Latest)
	if api.CodeOf(err) == api.SubjectNotFound {
		return Proposal{}, nil
	} else if err != nil {
		return Proposal{}, err
	}
	if latest.Type != schema.JSON {
		return Proposal{}, fmt.Errorf("its version %d has the format %s, and inference can only add to a JSON Schema; "+
			`change that schema with "ottla schema register"`, latest.Version, cmp.Or(latest.Type, schema.Avro))
	}
	source, err := registry.Source(ctx, latest)
	if err != nil {
		return Proposal{}, err
	}
	before, err := jsonschema.Parse(source)
	if err != nil {
		return Proposal{}, err
	}
	text, notes, err := jsonschema.Extend(before.Text(), records)
	if err != nil {
		return Proposal{}, err
	}
	source.Text = string(text)
	after, err := jsonschema.Parse(source)
	if err != nil {
		return Proposal{}, err
	}
	for _, r := range records {
		if err := after.Validate(r, nil); err != nil {
			notes = slices.Insert(notes, 0, "a sampled record breaks a registered rule, which stays: "+err.Error())
			break
		}
	}
	differences, err := before.CanRead(after)
	onlyAdds := err == nil && len(differences) == 0
	return Proposal{Text: source.Text, References: latest.References, Notes: notes, OnlyAdds: onlyAdds}, nil
}

// sample collects the keys or values that are plain JSON.
type sample struct {
	client  *kgo.Client
	keys    bool
	anyJSON schema.Codec
	visit   func(*batch.Record) // counts a record in seen and cost

	records [][]byte
	skipped map[string]int // by reason
	causes  causes         // of the records that are not JSON
	seen    int            // kept or skipped
	cost    int            // the bytes seen, and an estimate of the memory that inference adds
}

func (s *sample) add(r *batch.Record) {
	data, header := r.Value, schema.ValueHeader
	if s.keys {
		data, header = r.Key, schema.KeyHeader
	}
	s.seen++
	s.cost += len(data)
	data = bytes.TrimPrefix(data, []byte(utf8Mark))
	id, _, err := schema.CutID(data)
	hasID := err == nil && (!s.keys || len(data) != 8) // a small 64-bit integer begins like an id
	hasID = hasID && id.Number < 1<<27                 // a line of UTF-16 begins like a higher one
	for name, value := range r.Headers.All() {
		hasID = hasID || (string(name) == header && value != nil)
	}
	_, embedded := connect.Cut(data)
	isNull := data == nil || connect.IsNull(data)
	data = connect.WithoutNullSchema(data) // as a table does
	switch {
	case isNull:
		s.skipped["null"]++
	case hasID:
		s.skipped["with a schema id (such records have a schema already)"]++
	case embedded:
		s.skipped["with a Kafka Connect schema (a table needs no other for such records)"]++
	case len(bytes.TrimSpace(data)) == 0:
		s.skipped["blank"]++
	case s.anyJSON.Validate(data, nil) != nil:
		s.skipped[notJSON]++
		s.causes[causeOf(data)]++
	default:
		s.records = append(s.records, bytes.Clone(data))
		for _, beforeValue := range []byte(",[{") {
			s.cost += bytesPerValue * bytes.Count(data, []byte{beforeValue})
		}
	}
}
