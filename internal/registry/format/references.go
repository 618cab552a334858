package format

import (
	"cmp"
	"fmt"
	"slices"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
)

// Resolve collects the references of a schema under subject, within the limits of package schema. If
// several have the same name, the first counts. The errors of fetch are wrapped.
func Resolve(subject string, c api.Content, fetch func(api.SubjectVersion) (api.Content, error)) (schema.Source, error) {
	r := resolver{fetch: fetch, named: map[string]bool{}, bytes: len(c.Text)}
	r.source = schema.Source{Type: cmp.Or(c.Type, schema.Avro), Text: c.Text}
	err := r.add(subject, c.References, nil)
	return r.source, err
}

type resolver struct {
	fetch  func(api.SubjectVersion) (api.Content, error)
	source schema.Source
	named  map[string]bool
	bytes  int
}

// add adds the references of a schema under subject, which was reached by way of path.
func (r *resolver) add(subject string, references []api.Reference, path []api.SubjectVersion) error {
	for _, reference := range references {
		target := reference.Target(subject)
		switch {
		case slices.Contains(path, target):
			return fmt.Errorf("the reference %q is circular: %s refers to itself", reference.Name, target)
		case r.named[reference.Name]:
			continue
		case len(path) == schema.MaxReferenceDepth:
			return fmt.Errorf("%w: references are nested more than %d deep", schema.ErrLimit, len(path))
		case len(r.named) == schema.MaxReferences:
			return fmt.Errorf("%w: the schema has more than %d references", schema.ErrLimit, len(r.named))
		}
		r.named[reference.Name] = true
		c, err := r.fetch(target)
		if err != nil {
			return fmt.Errorf("reference %q: %w", reference.Name, err)
		}
		if r.bytes += len(c.Text); r.bytes > schema.MaxTotalBytes {
			return fmt.Errorf("%w: the schema and its references have more than %d bytes",
				schema.ErrLimit, schema.MaxTotalBytes)
		}
		if err := r.add(target.Subject, c.References, append(path, target)); err != nil {
			return err
		}
		r.source.Dependencies = append(r.source.Dependencies, schema.Dependency{Name: reference.Name, Text: c.Text})
	}
	return nil
}
