package importer

// This file keeps the target from giving out the ids of schemas that were excluded or permanently deleted, which
// records may still have. The API cannot set the next id. But a registry continues after the highest id that it
// has ever had, so the import registers a placeholder under that id and deletes it.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"ottla/internal/registry/api"
)

const (
	placeholderSubject = "ottla-import-placeholder"
	placeholderText    = `{"type":"enum","name":"ReservedID","symbols":[]}` // no record decodes with it
)

// findPlaceholders takes those that an interrupted import has left out of the comparison.
func (p *Plan) findPlaceholders() {
	for scope := range p.target.lastIDs {
		if p.target.Exclude(scope + placeholderSubject) {
			p.placeholders = append(p.placeholders, scope)
		}
	}
}

func (p *Plan) planReservations() {
	reached := maps.Clone(p.target.lastIDs)
	for _, v := range p.Add {
		reached.raise(v.Subject, *v.ID)
	}
	for scope, id := range p.source.lastIDs {
		if id > reached[scope] {
			p.Reserve[scope] = id
		}
	}
}

func (p *Plan) reserve(ctx context.Context) error {
	for _, scope := range p.placeholders {
		if err := p.deletePlaceholder(ctx, scope); err != nil {
			return err
		}
	}
	for _, scope := range slices.Sorted(maps.Keys(p.Reserve)) {
		v := api.Schema{Subject: scope + placeholderSubject, Version: 1, ID: new(p.Reserve[scope]),
			Content: api.Content{Text: placeholderText}}
		if _, err := p.registry.Register(ctx, v, false); err != nil {
			return fmt.Errorf("reserve the ids of %s up to %d: %w", Describe(scope), *v.ID, err)
		}
		if err := p.deletePlaceholder(ctx, scope); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) deletePlaceholder(ctx context.Context, scope string) error {
	for _, permanent := range []bool{false, true} {
		_, err := p.registry.DeleteSubject(ctx, scope+placeholderSubject, permanent)
		if code := api.CodeOf(err); err != nil && code != api.SubjectSoftDeleted && code != api.SubjectNotFound {
			return fmt.Errorf("delete %s: %w", Describe(scope+placeholderSubject), err)
		}
	}
	return nil
}
