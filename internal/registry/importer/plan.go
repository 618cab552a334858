package importer

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
)

// Plan is what an import changes in the target. It removes nothing that only the target has.
type Plan struct {
	Add       []api.Schema          // each after those that it refers to
	Delete    []api.SubjectVersion  // soft-deleted in the source since an earlier import
	Configs   map[string]api.Config // by scope
	Modes     map[string]api.Mode   // by scope; "" removes a mode
	Reserve   map[string]int32      // by context: the source's highest id, if no imported version has it
	Present   int                   // versions that the target has already
	Conflicts []string              // why the plan cannot be applied
	Warnings  []string

	registry       client.Client
	source, target *Snapshot
	placeholders   []string // the contexts in which the target has one
}

// Compare reads the target, and changes nothing.
func Compare(ctx context.Context, source *Snapshot, target client.Client) (*Plan, error) {
	existing, err := read(ctx, target, source.scopes())
	if err != nil {
		return nil, fmt.Errorf("read the target: %w", err)
	}
	p := newPlan(source, existing)
	p.registry = target
	return p, nil
}

func newPlan(source, target *Snapshot) *Plan {
	p := &Plan{Configs: map[string]api.Config{}, Modes: map[string]api.Mode{}, Warnings: slices.Clone(source.warnings),
		Reserve: map[string]int32{}, source: source, target: target}
	if len(source.versions) == 0 {
		p.warnf("the source has no schemas, or none that this user may read")
	}
	p.findPlaceholders()
	p.planVersions()
	p.planReservations()
	// The target also reports inherited levels, which may change with the global context's.
	all := !covers(target.configs[globalScope], source.configs[globalScope])
	for _, scope := range source.scopes() {
		if config, set := source.configs[scope]; set && (all || !covers(target.configs[scope], config)) {
			p.Configs[scope] = config
		}
		p.planMode(scope)
	}
	return p
}

func (p *Plan) conflictf(format string, args ...any) {
	p.Conflicts = append(p.Conflicts, fmt.Sprintf(format, args...))
}

func (p *Plan) warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// contextID is an id with its context, in which it is unique.
type contextID struct {
	context string
	id      int32
}

func idOf(v api.Schema) contextID { return contextID{api.ContextOf(v.Subject), *v.ID} }

func (p *Plan) planVersions() {
	owners := map[contextID]api.Schema{}
	for _, v := range p.target.ordered() {
		owners[idOf(v)] = v
	}
	for _, v := range p.source.ordered() {
		name := nameOf(v)
		existing, exists := p.target.versions[name]
		owner, taken := owners[idOf(v)]
		switch {
		case exists && *existing.ID != *v.ID:
			p.conflictf("%s has the id %d in the source, and %d in the target", name, *v.ID, *existing.ID)
		case exists && !p.same(existing, v):
			p.conflictf("%s is a different schema in the target", name)
		case taken && !p.same(owner, v):
			p.conflictf("%s has the id %d, which belongs to a different schema: %s", name, *v.ID, nameOf(owner))
		case !exists:
			if _, err := p.parse(v); err != nil {
				p.conflictf("%s is invalid: %v", name, err)
				continue
			}
			if taken {
				v.Text = owner.Text // which may be formatted differently
			}
			owners[idOf(v)], p.Add = v, append(p.Add, v)
		case v.Deleted && !existing.Deleted:
			p.Delete = append(p.Delete, name)
		case existing.Deleted && !v.Deleted:
			p.warnf("%s is soft-deleted only in the target, and stays so", name)
			p.Present++
		default:
			p.Present++
		}
	}
	for _, v := range p.source.excluded {
		if owner, taken := owners[idOf(v)]; taken && !p.same(owner, v) {
			p.warnf("records of the excluded %s will be decoded wrongly: its id %d belongs to %s in the target",
				nameOf(v), *v.ID, nameOf(owner))
		}
	}
	slices.Reverse(p.Delete) // a version cannot be deleted while another refers to it
}

func (p *Plan) parse(v api.Schema) (schema.Schema, error) {
	source, err := format.Resolve(v.Subject, v.Content, func(name api.SubjectVersion) (api.Content, error) {
		for _, s := range []*Snapshot{p.source, p.target} {
			if referenced, ok := s.versions[name]; ok {
				return referenced.Content, nil
			}
		}
		return api.Content{}, fmt.Errorf("%s does not exist", name)
	})
	if err != nil {
		return nil, err
	}
	return format.Parse(source)
}

// same reports whether two versions may have one id. Registries differ in how they format a schema's text.
func (p *Plan) same(a, b api.Schema) bool {
	if a.Type != b.Type || a.GUID == b.GUID {
		return a.Type == b.Type
	}
	for _, v := range []*api.Schema{&a, &b} {
		if parsed, err := p.parse(*v); err == nil {
			v.Text = parsed.Normalized()
		}
	}
	return a.ComputeGUID() == b.ComputeGUID()
}

// covers reports whether have has every setting of want.
func covers(have, want api.Config) bool {
	settings := func(c api.Config) (byName map[string]json.RawMessage) {
		text, _ := json.Marshal(c)        // cannot fail: it has only strings and booleans
		_ = json.Unmarshal(text, &byName) // nor can this
		return byName
	}
	present := settings(have)
	for name, value := range settings(want) {
		if !slices.Equal(present[name], value) {
			return false
		}
	}
	return true
}

func (p *Plan) planMode(scope string) {
	want, have := p.source.modes[scope], p.target.modes[scope]
	switch want {
	case "", api.ReadOnly, api.ReadOnlyOverride:
	case api.ReadWrite: // Karapace reports it for every subject, so it counts only as an exception
		if p.source.modes[contextScope(scope)] != api.ReadOnly && p.source.modes[globalScope] != api.ReadOnly {
			want = ""
		}
	default:
		p.warnf("the mode %s of %s is not carried over", want, Describe(scope))
		want = ""
	}
	if want != "" && want != have || have == api.Import { // an import that was killed has left that
		p.Modes[scope] = want
	}
}

// written lists the scopes whose versions, ids or configs change.
func (p *Plan) written() []string {
	scopes := slices.Concat(slices.Collect(maps.Keys(p.Configs)), slices.Collect(maps.Keys(p.Reserve)), p.placeholders)
	for _, v := range p.Add {
		scopes = append(scopes, v.Subject)
	}
	for _, name := range p.Delete {
		scopes = append(scopes, name.Subject)
	}
	return sortedSet(scopes)
}
