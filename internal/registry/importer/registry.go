package importer

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"ottla/internal/base/async"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
)

// readers is the number of requests in flight while a registry is read.
const readers = 8

// FromRegistry reads a registry with GET requests. The API does not list the subjects that have settings
// but no version, so the result lacks them.
func FromRegistry(ctx context.Context, registry client.Client) (*Snapshot, error) {
	return read(ctx, registry, nil)
}

type reader struct {
	registry client.Client
	mu       sync.Mutex // guards snapshot
	snapshot *Snapshot
}

// read also asks for the settings of the scopes in extra.
func read(ctx context.Context, registry client.Client, extra []string) (*Snapshot, error) {
	r := &reader{registry: registry, snapshot: newSnapshot()}
	contexts, subjects, err := r.list(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the subjects: %w", err)
	}
	if err := inParallel(ctx, subjects, r.readVersions); err != nil {
		return nil, err
	}
	if err := inParallel(ctx, sortedSet(slices.Concat(contexts, subjects, extra)), r.readSettings); err != nil {
		return nil, err
	}
	if err := r.readLastIDs(ctx, contexts); err != nil {
		return nil, err
	}
	// Two scopes answer with the inherited mode if they have none.
	modes := r.snapshot.modes
	if modes[""] == cmp.Or(modes[globalScope], api.ReadWrite) {
		delete(modes, "")
	}
	if modes[globalScope] == api.ReadWrite {
		delete(modes, globalScope)
	}
	return r.snapshot, nil
}

func (r *reader) list(ctx context.Context) (contexts, subjects []string, err error) {
	if subjects, err = r.registry.Subjects(ctx, "", true); err != nil {
		return nil, nil, err
	}
	names, err := r.registry.Contexts(ctx)
	if lacks(err) {
		return []string{""}, subjects, nil
	} else if err != nil {
		return nil, nil, err
	}
	contexts = []string{"", globalScope}
	for _, name := range names {
		if scope := api.JoinSubject(name, ""); scope != "" {
			more, err := r.registry.Subjects(ctx, scope, true)
			if err != nil {
				return nil, nil, err
			}
			contexts, subjects = append(contexts, scope), append(subjects, more...)
		}
	}
	return contexts, sortedSet(subjects), nil
}

func (r *reader) readVersions(ctx context.Context, subject string) error {
	all, err := r.registry.Versions(ctx, subject, true)
	if err != nil && api.CodeOf(err) != api.SubjectNotFound { // Karapace lists subjects that have only settings
		return err
	}
	live, err := r.registry.Versions(ctx, subject, false)
	if err != nil && api.CodeOf(err) != api.SubjectNotFound {
		return err
	}
	for _, version := range all {
		v, err := r.registry.Version(ctx, subject, version)
		if err != nil {
			return fmt.Errorf("version %d: %w", version, err)
		}
		if v.ID == nil {
			return fmt.Errorf("version %d has no id", version)
		}
		v.Subject, v.Version, v.Deleted = subject, version, !slices.Contains(live, version)
		r.mu.Lock()
		r.snapshot.add(v)
		r.mu.Unlock()
	}
	return nil
}

func (r *reader) readSettings(ctx context.Context, scope string) error {
	config, err := r.registry.Config(ctx, scope, false)
	if err != nil && !lacks(err) {
		return err
	}
	mode, err := r.registry.Mode(ctx, scope, false)
	if err != nil && !lacks(err) {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if config != (api.Config{}) {
		r.snapshot.configs[scope] = config
	}
	if mode != "" {
		r.snapshot.modes[scope] = mode
	}
	return nil
}

// readLastIDs asks through one schema of each context, because the API has no other way.
func (r *reader) readLastIDs(ctx context.Context, contexts []string) (err error) {
	samples := map[string]api.Schema{}
	for _, v := range r.snapshot.versions {
		if scope := contextScope(v.Subject); !v.Deleted || samples[scope].ID == nil {
			samples[scope] = v
		}
	}
	for _, scope := range contexts {
		var last int32
		if v, ok := samples[scope]; ok {
			if last, err = r.registry.LastID(ctx, *v.ID, v.Subject); err != nil && !lacks(err) {
				return fmt.Errorf("get the highest id of %s: %w", Describe(scope), err)
			}
		}
		if last > 0 {
			r.snapshot.lastIDs.raise(scope, last)
		} else if scope != globalScope {
			r.snapshot.warnings = append(r.snapshot.warnings, "the source does not tell the highest id of "+
				Describe(scope)+", so the ids of permanently deleted schemas may be given out again")
		}
	}
	return nil
}

// lacks reports whether a registry does not have a route, as older ones have no modes or contexts.
func lacks(err error) bool {
	code := api.CodeOf(err)
	return code.Status() == http.StatusNotFound || code == api.MethodNotAllowed || code == api.InvalidSubject
}

// inParallel calls read for each scope, and stops at the first error.
func inParallel(ctx context.Context, scopes []string, read func(context.Context, string) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	async.Times(readers, func(first int) {
		for i := first; i < len(scopes) && ctx.Err() == nil; i += readers {
			if err := read(ctx, scopes[i]); err != nil {
				fail(fmt.Errorf("%s: %w", Describe(scopes[i]), err))
			}
		}
	})
	return context.Cause(ctx)
}
