package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/registry/api"
	"ottla/internal/registry/rest"
)

type schemaPlanner struct {
	*planner
	registry *registry
	listed   map[string]*subjectPlan
}

type subjectPlan struct {
	*subject
	own, level api.Level     // as they will be: the subject's own, and the one in force
	settled    bool          // the registry has the level and all earlier versions, so it can check the next
	resolved   []*api.Schema // of the first Versions
	busy       bool
	failed     bool
}

// errReported ends the planning of a subject whose mistake, or that of a reference, is already recorded.
var errReported = errors.New("it refers to a schema that has a mistake")

func (p *planner) planSchemas(ctx context.Context) error {
	sp := &schemaPlanner{p, p.registry(), map[string]*subjectPlan{}}
	if global := p.file.Compatibility; global.value != "" {
		live, err := sp.registry.Config(ctx, "", true)
		p.check(global.line, err)
		sp.planLevel(global.line, "", live.Level, api.Level(global.value))
	}
	for _, s := range p.file.Schemas {
		if !p.check(s.line, sp.planSubject(ctx, s)) {
			return nil
		}
	}
	for _, s := range p.file.Schemas {
		p.check(s.line, ignoreReported(sp.resolve(ctx, sp.listed[s.Name], len(s.Versions))))
	}
	if p.Prune && len(p.file.Schemas) > 0 {
		return sp.prune(ctx)
	}
	return nil
}

func ignoreReported(err error) error {
	if errors.Is(err, errReported) {
		return nil
	}
	return err
}

func (p *schemaPlanner) planLevel(line int, subject string, old, level api.Level) {
	if old == level {
		return
	}
	c := Change{Action: "change", Kind: "schema", Name: cmp.Or(subject, "defaults")}
	c.Detail = fmt.Sprintf("compatibility=%s (was %s)", cmp.Or(level, "default"), cmp.Or(old, "default"))
	p.add(registerSchemas, line, c, func(ctx context.Context) error { return p.registry.setLevel(ctx, subject, level) })
}

func (p *schemaPlanner) planSubject(ctx context.Context, s *subject) error {
	own, err := p.registry.Config(ctx, s.Name, false)
	if err != nil {
		return err
	}
	inForce, err := p.registry.Config(ctx, s.Name, true)
	if err != nil {
		return err
	}
	plan := &subjectPlan{subject: s, own: api.Level(s.Compatibility.value)}
	inherited := inForce
	if !p.Prune {
		plan.own = cmp.Or(plan.own, own.Level)
	} else if own.Level != "" {
		inherited, err = p.registry.Config(ctx, api.JoinSubject(api.ContextOf(s.Name), ""), true)
	}
	if api.ContextOf(s.Name) == api.DefaultContext {
		inherited.Level = cmp.Or(api.Level(p.file.Compatibility.value), inherited.Level)
	}
	plan.level = cmp.Or(plan.own, inherited.Level, api.DefaultLevel)
	plan.settled = plan.level == inForce.Level
	p.listed[s.Name] = plan
	p.planLevel(s.lineOf("compatibility"), s.Name, own.Level, plan.own)
	return err
}

// resolve plans the first count versions of a subject, each after those that it refers to.
func (p *schemaPlanner) resolve(ctx context.Context, s *subjectPlan, count int) error {
	for len(s.resolved) < count {
		switch {
		case s.failed:
			return errReported
		case s.busy:
			return fmt.Errorf("the references of subject %q form a cycle", s.Name)
		}
		v := s.Versions[len(s.resolved)]
		s.busy = true
		planned, err := p.planVersion(ctx, s, v)
		s.busy = false
		if err != nil {
			s.failed = true
			p.check(v.line, ignoreReported(err))
			return errReported
		}
		s.resolved = append(s.resolved, planned)
	}
	return nil
}

func (p *schemaPlanner) target(ctx context.Context, from string, r *reference) (*api.Schema, error) {
	name := api.Reference{Subject: r.Subject, Version: r.Version}.Target(from)
	listed := p.listed[name.Subject]
	if r.Entry != 0 && (listed == nil || int(r.Entry) > len(listed.Versions)) {
		return nil, fmt.Errorf("the file has no entry %d among the versions of subject %q", r.Entry, name.Subject)
	}
	if listed != nil {
		entry := cmp.Or(int(r.Entry), len(listed.Versions))
		if err := p.resolve(ctx, listed, entry); err != nil {
			return nil, err
		}
		if r.Version == 0 {
			return listed.resolved[entry-1], nil
		}
	}
	versions, err := p.registry.history(ctx, name.Subject)
	for _, s := range slices.Backward(versions) {
		if r.Version == 0 || r.Version == s.Version {
			return s, nil
		}
	}
	return nil, cmp.Or(err, fmt.Errorf("the reference %q names a subject or a version that does not exist", r.Name))
}

func (p *schemaPlanner) planVersion(ctx context.Context, s *subjectPlan, v *version) (*api.Schema, error) {
	planned := &api.Schema{Subject: s.Name, Content: v.content}
	var targets []*api.Schema
	for _, r := range v.References {
		target, err := p.target(ctx, s.Name, r)
		if err != nil {
			return nil, err
		}
		targets = append(targets, target)
		named := api.Reference{Name: r.Name, Subject: r.Subject, Version: target.Version}
		planned.References = append(planned.References, named)
	}
	if slices.ContainsFunc(targets, func(t *api.Schema) bool { return t.ID == nil }) {
		s.settled = false
	} else {
		found, err := p.registry.LookUp(ctx, *planned, false)
		if code := api.CodeOf(err); code != api.SubjectNotFound && code != api.SchemaNotFound {
			return &found, err
		}
	}
	if err := p.admit(ctx, s, planned, v.Unchecked); err != nil {
		return nil, err
	}
	c := Change{Action: "create", Kind: "schema", Name: s.Name, Detail: fmt.Sprint("version ", planned.Version)}
	p.add(registerSchemas, v.line, c, func(ctx context.Context) error {
		for i, target := range targets {
			// A concurrent run may have given the planned target another number than the one that the file names.
			planned.References[i].Version = cmp.Or(v.References[i].Version, target.Version)
		}
		return p.register(ctx, s, planned, v.Unchecked)
	})
	return planned, nil
}

// admit checks a new version, numbers it, and adds it to the subject's history.
func (p *schemaPlanner) admit(ctx context.Context, s *subjectPlan, planned *api.Schema, unchecked bool) error {
	if err := p.checkWritable(ctx, s.Name); err != nil {
		return err
	}
	earlier, err := p.registry.history(ctx, s.Name)
	if err != nil {
		return err
	}
	var conflict string
	switch {
	case unchecked:
		_, err = p.registry.parse(ctx, planned)
	case s.settled:
		var verdict api.Verdict
		verdict, err = p.registry.Check(ctx, *planned, false)
		conflict = cmp.Or(verdict.Messages...)
	default:
		conflict, err = p.registry.conflict(ctx, planned, earlier, s.level)
	}
	if err != nil || conflict != "" {
		return cmp.Or(err, fmt.Errorf("the schema is not %s compatible in subject %q: %s", s.level, s.Name, conflict))
	}
	numbers, err := p.registry.Versions(ctx, s.Name, true)
	if err != nil && api.CodeOf(err) != api.SubjectNotFound {
		return err
	}
	for _, before := range earlier {
		numbers = append(numbers, before.Version)
	}
	planned.Version = slices.Max(append(numbers, 0)) + 1
	p.registry.subjects[s.Name] = append(earlier, planned)
	s.settled = false
	return nil
}

func (p *schemaPlanner) checkWritable(ctx context.Context, subject string) error {
	mode, err := p.registry.Mode(ctx, subject, true)
	if err == nil && cmp.Or(mode, api.ReadWrite) != api.ReadWrite {
		return fmt.Errorf("subject %q cannot change while it is in mode %s", subject, mode)
	}
	return err
}

func (p *schemaPlanner) register(ctx context.Context, s *subjectPlan, planned *api.Schema, unchecked bool) (err error) {
	if unchecked {
		defer func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
			defer cancel()
			if failed := p.registry.setLevel(ctx, s.Name, s.own); failed != nil {
				err = errors.Join(err, fmt.Errorf("subject %q may be left with compatibility NONE: %w", s.Name, failed))
			}
		}()
		if err := p.registry.setLevel(ctx, s.Name, "NONE"); err != nil {
			return err
		}
	}
	registered, err := p.registry.Register(ctx, api.Schema{Subject: s.Name, Content: planned.Content}, false)
	if err != nil {
		return fmt.Errorf("cannot register a schema in subject %q: %w", s.Name, err)
	}
	planned.Version = cmp.Or(registered.Version, planned.Version)
	return nil
}

// prune deletes subjects softly, so that their records stay readable. A subject goes after those that refer to it.
func (p *schemaPlanner) prune(ctx context.Context) error {
	names, err := p.registry.Subjects(ctx, "", false)
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, err := p.registry.history(ctx, name); err != nil {
			return err
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		if !p.prunes(rest.TeamOf(p.teams, name)) {
			return true
		}
		topic := strings.TrimSuffix(strings.TrimSuffix(name, "-value"), "-key")
		_, exists := p.topics[topic]
		o := cmp.Or(p.toolTopics[topic], firstOwner(nameRules, topic))
		ofTool := exists && o.tool != "" && p.listed[name] == nil
		if ofTool {
			p.warn(0, fmt.Sprintf("--prune keeps subject %q, because its topic %s", name, o))
		}
		return p.listed[name] != nil || p.mirrored[topic] != "" || ofTool
	})
	for {
		at := slices.IndexFunc(names, func(name string) bool { return !p.registry.isReferenced(name) })
		if at < 0 {
			break
		}
		name := names[at]
		names = slices.Delete(names, at, at+1)
		delete(p.registry.subjects, name)
		p.check(0, p.checkWritable(ctx, name))
		p.add(deleteSchemas, 0, Change{Action: "delete", Kind: "schema", Name: name}, func(ctx context.Context) error {
			_, err := p.registry.DeleteSubject(ctx, name, false)
			return err
		})
	}
	for _, name := range names {
		p.warn(0, fmt.Sprintf("--prune keeps subject %q, because a schema refers to it", name))
	}
	return nil
}

func (r *registry) isReferenced(subject string) bool {
	for from, versions := range r.subjects {
		names := func(to api.Reference) bool { return to.Target(from).Subject == subject }
		for _, s := range versions {
			if slices.ContainsFunc(s.References, names) {
				return true
			}
		}
	}
	return false
}
