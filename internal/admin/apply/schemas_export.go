package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/rest"
)

func (e *exporter) exportSchemas(ctx context.Context) error {
	r := e.registry()
	names, err := r.Subjects(ctx, "", false)
	if api.CodeOf(err) == api.NoRoute {
		e.omit("any schemas, because the registry is off")
		return nil
	} else if err != nil {
		return fmt.Errorf("cannot list subjects: %w", err)
	}
	if e.team == nil {
		global, err := r.Config(ctx, "", true)
		if err != nil {
			return fmt.Errorf("cannot read the registry's settings: %w", err)
		}
		if global.Level != api.DefaultLevel {
			e.file.Compatibility.value = string(global.Level)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !e.exports(rest.TeamOf(e.teams, name)) })
	slices.Sort(names)
	for _, name := range names {
		if err := e.exportSubject(ctx, r, name); err != nil {
			return fmt.Errorf("cannot export subject %q: %w", name, err)
		}
	}
	return nil
}

func (e *exporter) exportSubject(ctx context.Context, r *registry, name string) error {
	// A file has no settings of contexts, so a subject in one takes the level that it inherits there.
	own, ownErr := r.Config(ctx, name, api.ContextOf(name) != api.DefaultContext)
	inForce, inForceErr := r.Config(ctx, name, true)
	versions, err := r.history(ctx, name)
	if err := cmp.Or(ownErr, inForceErr, err); err != nil {
		return err
	}
	if inForce.Settings != (api.Settings{}) {
		e.omit("the settings of subject %s other than its compatibility", name)
	}
	s := &subject{Name: name, Compatibility: setting{value: string(own.Level)}}
	for i, live := range versions {
		conflict, err := r.conflict(ctx, live, versions[:i], cmp.Or(inForce.Level, api.DefaultLevel))
		metadata, metadataErr := json.Marshal(live.Metadata)
		rules, rulesErr := json.Marshal(live.RuleSet)
		if err := errors.Join(err, metadataErr, rulesErr); err != nil {
			return err
		}
		v := &version{
			Type: strings.ToLower(string(live.Type)), Text: live.Text, Unchecked: conflict != "",
			Metadata: strings.TrimPrefix(string(metadata), "null"), RuleSet: strings.TrimPrefix(string(rules), "null"),
		}
		if v.Unchecked {
			s.Compatibility.value = string(inForce.Level)
		}
		for _, to := range live.References {
			at, err := r.find(ctx, to.Target(name))
			if err != nil {
				return err
			}
			v.References = append(v.References, &reference{Name: to.Name, Subject: to.Subject, Entry: int32(at + 1)})
		}
		s.Versions = append(s.Versions, v)
	}
	e.file.Schemas = append(e.file.Schemas, s)
	return nil
}
