package importer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/registry/api"
)

// restoreTimeout bounds each request that ends the IMPORT mode, which a cancelled import sends too.
const restoreTimeout = 10 * time.Second

// ErrStillImporting is wrapped by the error of an import that could not restore the modes.
var ErrStillImporting = errors.New("may still be in IMPORT mode, which refuses new schemas")

// Apply makes the changes, and reads the target again to verify them. It calls added after each version.
// The target's client must outlast ctx.
func (p *Plan) Apply(ctx context.Context, added func()) error {
	if len(p.Conflicts) > 0 {
		return errors.New("the plan has conflicts")
	}
	opened, err := p.open(ctx)
	if err == nil {
		err = p.write(ctx, added)
	}
	if err := errors.Join(err, p.restore(context.WithoutCancel(ctx), opened)); err != nil {
		return err
	}
	for _, scope := range slices.Sorted(maps.Keys(p.Modes)) {
		if err := p.setMode(ctx, scope, p.Modes[scope]); err != nil {
			return fmt.Errorf("set the mode of %s: %w", Describe(scope), err)
		}
	}
	if len(opened) == 0 {
		return nil
	}
	return p.verify(ctx)
}

// open sets the IMPORT mode, and returns the scopes that may have it. It takes whole contexts, so that no
// client is given an id that is yet to be imported.
func (p *Plan) open(ctx context.Context) (opened []string, err error) {
	var scopes []string
	for _, scope := range p.written() {
		scopes = append(scopes, contextScope(scope))
		if p.target.modes[scope] != "" {
			scopes = append(scopes, scope)
		}
		if p.target.modes[globalScope] == api.ReadOnlyOverride {
			scopes = append(scopes, globalScope)
		}
	}
	for _, scope := range sortedSet(scopes) {
		err := p.setMode(ctx, scope, api.Import)
		if refused := api.CodeOf(err).Status()/100 == 4; !refused {
			opened = append(opened, scope)
		}
		if err != nil {
			return opened, fmt.Errorf("set the IMPORT mode of %s: %w", Describe(scope), err)
		}
	}
	return opened, nil
}

func (p *Plan) write(ctx context.Context, added func()) error {
	if err := p.reserve(ctx); err != nil {
		return err
	}
	for _, v := range p.Add {
		if _, err := p.registry.Register(ctx, v, false); err != nil {
			return fmt.Errorf("%s: %w", nameOf(v), err)
		}
		added()
	}
	for _, name := range p.Delete {
		if err := p.registry.DeleteVersion(ctx, name.Subject, name.Version, false); err != nil {
			return fmt.Errorf("soft-delete %s: %w", name, err)
		}
	}
	// Configs come last, because an alias, normalization or default metadata would change what is imported.
	for _, scope := range slices.Sorted(maps.Keys(p.Configs)) {
		if err := p.registry.SetConfig(ctx, scope, p.Configs[scope]); err != nil {
			return fmt.Errorf("configure %s: %w", Describe(scope), err)
		}
	}
	return nil
}

// restore gives scopes the modes that they had before the import.
func (p *Plan) restore(ctx context.Context, scopes []string) error {
	for _, scope := range slices.Backward(scopes) {
		mode := p.target.modes[scope]
		if mode == api.Import {
			mode = ""
		}
		ctx, cancel := context.WithTimeout(ctx, restoreTimeout)
		err := p.setMode(ctx, scope, mode)
		cancel()
		if err != nil {
			return fmt.Errorf("%s %w: %w", Describe(scope), ErrStillImporting, err)
		}
	}
	return nil
}

// setMode removes the mode for "".
func (p *Plan) setMode(ctx context.Context, scope string, mode api.Mode) error {
	if mode == "" {
		if err := p.registry.DeleteMode(ctx, scope); !lacks(err) {
			return err
		}
		mode = api.ReadWrite // not every registry can remove the mode of the default context
	}
	return p.registry.SetMode(ctx, scope, mode, mode == api.Import)
}

func (p *Plan) verify(ctx context.Context) error {
	left, err := Compare(ctx, p.source, p.registry)
	if err != nil {
		return fmt.Errorf("verify the import: %w", err)
	}
	clear(left.Reserve) // a context without a schema cannot be asked for its highest id
	differences := left.Conflicts
	for _, scope := range left.written() {
		differences = append(differences, Describe(scope))
	}
	if len(differences) > 0 {
		return fmt.Errorf("the target has accepted the import, but still differs from the source: %s",
			strings.Join(differences[:min(len(differences), 10)], "; "))
	}
	return nil
}
