package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/format"
	"ottla/internal/registry/rest"
	"ottla/internal/registry/schema"
)

type subject struct {
	Position      `yaml:"-"`
	Name          string     `yaml:"subject"`
	Compatibility setting    `yaml:"compatibility,omitempty"`
	Versions      []*version `yaml:"versions"` // the oldest first
}

type version struct {
	Position   `yaml:"-"`
	Type       string       `yaml:"type,omitempty"`
	File       string       `yaml:"file,omitempty"`
	Text       string       `yaml:"schema,omitempty"`
	References []*reference `yaml:"references,omitempty"`
	Metadata   string       `yaml:"metadata,omitempty"` // JSON
	RuleSet    string       `yaml:"rule-set,omitempty"` // JSON
	Unchecked  bool         `yaml:"unchecked,omitempty"`

	content api.Content // without the references
}

// reference names a version by its number in the registry, or by its place among a subject's versions in the file.
// Only the second is the same in every cluster. With neither, it means the last version.
type reference struct {
	Position `yaml:"-"`
	Name     string `yaml:"name"`
	Subject  string `yaml:"subject"`
	Version  int32  `yaml:"version,omitempty"`
	Entry    int32  `yaml:"entry,omitempty"`
}

func (p *parser) checkSchemas(f *File) {
	p.checkLevel(&f.Compatibility)
	for _, s := range f.Schemas {
		s.Name = api.JoinSubject(api.SplitSubject(s.Name)) // as the registry lists it
		p.define(s.lineOf("subject"), "subject", s.Name)
		p.check(s.lineOf("subject"), rest.CheckSubject(s.Name))
		p.checkLevel(&s.Compatibility)
		if len(s.Versions) == 0 {
			p.failf(s.line, "subject %q has no versions", s.Name)
		}
		for _, v := range s.Versions {
			p.checkVersion(v)
			// Otherwise a concurrent or a later run could take the temporary NONE for the subject's own level.
			if v.Unchecked && s.Compatibility.value == "" {
				p.failf(v.lineOf("unchecked"), "with unchecked, the subject must name its compatibility")
			}
		}
	}
}

func (p *parser) checkLevel(level *setting) {
	level.value = strings.ToUpper(strings.ReplaceAll(level.value, "-", "_"))
	if level.value != "" && !slices.Contains(api.Levels, api.Level(level.value)) {
		p.failf(level.line, "invalid compatibility %q: use one of %v", level.value, api.Levels)
	}
}

func (p *parser) checkVersion(v *version) {
	if (v.File == "") == (v.Text == "") {
		p.failf(v.line, "a version needs either file or schema")
		return
	}
	var err error
	if v.File != "" {
		if v.Text, err = p.sources.Schema(p.path(v.line, v.File)); err != nil {
			p.failf(v.lineOf("file"), "cannot read the schema from %s: %w", v.File, err)
			return
		}
	}
	v.content.Text = v.Text
	v.content.Type = cmp.Or(schema.Type(strings.ToUpper(v.Type)), p.sources.SchemaType(v.File, v.Text))
	if !slices.Contains([]schema.Type{schema.Avro, schema.Protobuf, schema.JSON}, v.content.Type) {
		p.failf(v.lineOf("type"), "give the schema's type: avro, protobuf or json")
		return
	}
	p.check(v.lineOf("metadata"), json.Unmarshal([]byte(cmp.Or(v.Metadata, "null")), &v.content.Metadata))
	p.check(v.lineOf("rule-set"), json.Unmarshal([]byte(cmp.Or(v.RuleSet, "null")), &v.content.RuleSet))
	for _, r := range v.References {
		if r.Name == "" || r.Subject == "" || (r.Version != 0 && r.Entry != 0) {
			p.failf(r.line, "a reference needs name and subject, and at most one of version and entry")
		}
	}
	if len(v.References) == 0 {
		_, err := parseSchema(&api.Schema{Content: v.content}, nil)
		p.check(v.line, err)
	}
}

func parseSchema(s *api.Schema, fetch func(api.SubjectVersion) (api.Content, error)) (schema.Schema, error) {
	source, err := format.Resolve(s.Subject, s.Content, fetch)
	if err != nil {
		return nil, err
	}
	parsed, err := format.Parse(source)
	if err != nil {
		return nil, fmt.Errorf("invalid schema: %w", err)
	}
	return parsed, nil
}

// registry is the schema registry as it will be. A version that is only planned has no ID.
type registry struct {
	client.Client
	subjects map[string][]*api.Schema // read on first use, without the deleted versions
}

func (c *cluster) registry() *registry {
	return &registry{client.OverKafka(c.client), map[string][]*api.Schema{}}
}

func (r *registry) history(ctx context.Context, subject string) ([]*api.Schema, error) {
	versions, known := r.subjects[subject]
	if known {
		return versions, nil
	}
	numbers, err := r.Versions(ctx, subject, false)
	if err != nil && api.CodeOf(err) != api.SubjectNotFound {
		return nil, err
	}
	for _, number := range numbers {
		s, err := r.Version(ctx, subject, number)
		if err != nil {
			return nil, err
		}
		s.Type = cmp.Or(s.Type, schema.Avro)
		versions = append(versions, &s)
	}
	r.subjects[subject] = versions
	return versions, nil
}

// find returns the index of a version in its subject's history, or -1.
func (r *registry) find(ctx context.Context, name api.SubjectVersion) (int, error) {
	versions, err := r.history(ctx, name.Subject)
	return slices.IndexFunc(versions, func(s *api.Schema) bool { return s.Version == name.Version }), err
}

func (r *registry) parse(ctx context.Context, s *api.Schema) (schema.Schema, error) {
	return parseSchema(s, func(name api.SubjectVersion) (api.Content, error) {
		at, err := r.find(ctx, name)
		if at < 0 {
			return api.Content{}, cmp.Or(err, fmt.Errorf("%s does not exist", name))
		}
		return r.subjects[name.Subject][at].Content, nil
	})
}

// conflict says why s may not follow the earlier versions, or returns "". The registry itself can only check against
// the versions, references and level that it already has.
func (r *registry) conflict(ctx context.Context, s *api.Schema, earlier []*api.Schema, level api.Level) (string, error) {
	parsed, err := r.parse(ctx, s)
	direction, transitive := strings.CutSuffix(string(level), "_TRANSITIVE")
	if err != nil || direction == "NONE" {
		return "", err
	}
	if !transitive {
		earlier = earlier[max(0, len(earlier)-1):]
	}
	for _, before := range earlier {
		if before.Type != s.Type {
			return fmt.Sprintf("version %d is of type %s", before.Version, before.Type), nil
		}
		old, err := r.parse(ctx, before)
		var differences []schema.Difference
		if err == nil && direction != "FORWARD" {
			differences, err = parsed.CanRead(old)
		}
		if err == nil && direction != "BACKWARD" && len(differences) == 0 {
			differences, err = old.CanRead(parsed)
		}
		if err != nil {
			return "", err
		}
		if len(differences) > 0 {
			return fmt.Sprintf("against version %d: %s", before.Version, differences[0].Detail), nil
		}
	}
	return "", nil
}

// setLevel removes the subject's own level for "", and keeps its other settings.
func (r *registry) setLevel(ctx context.Context, subject string, level api.Level) error {
	if level != "" {
		return r.SetConfig(ctx, subject, api.Config{Level: level})
	}
	own, err := r.Config(ctx, subject, false)
	if err != nil {
		return err
	}
	if err := r.DeleteConfig(ctx, subject); err != nil || own.Settings == (api.Settings{}) {
		return err
	}
	return r.SetConfig(ctx, subject, api.Config{Settings: own.Settings})
}
