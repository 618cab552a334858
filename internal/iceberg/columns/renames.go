package columns

// This file tells a renamed Protobuf field from a new one that takes a removed field's number. A table cannot do that
// from the records that it happens to see, so it matches fields by name, and the subject's history supplies the
// former names. A field counts as renamed only from one version to the very next. In doubt it gets a new column.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/format"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

const (
	numberPrefix  = "number:"  // of the identity number:MESSAGE.NUMBER
	renamedPrefix = "renamed:" // of an identity that only marks a column for Renames
	maxHistory    = 100        // versions that are searched for former names
)

// fieldName is a Protobuf field: the full name of its message, and its first identity.
type fieldName struct{ message, name string }

type fieldNumber struct {
	number string
	kind   typed.Kind
}

// numbering has the fields of a message and of those nested in it.
type numbering map[fieldName]fieldNumber

// numberOf returns ok only for a Protobuf field.
func numberOf(f typed.Field) (name fieldName, number string, ok bool) {
	if len(f.Identities) != 2 || !strings.HasPrefix(f.Identities[1], numberPrefix) {
		return name, "", false
	}
	identity := f.Identities[1][len(numberPrefix):]
	dot := strings.LastIndexByte(identity, '.')
	return fieldName{identity[:dot], f.Identities[0]}, identity[dot+1:], true
}

func (n numbering) add(t typed.Type) numbering {
	for _, f := range t.Fields {
		if name, number, ok := numberOf(f); ok {
			n[name] = fieldNumber{number, f.Type.Kind}
		}
		n.add(f.Type)
	}
	return n
}

// renamesSince returns the name that each renamed field had in the previous version. It finds none in a message
// that has renumbered a field, as Kafka Connect does when a database drops a column.
func (n numbering) renamesSince(previous numbering) map[fieldName]fieldName {
	type slot struct {
		message string
		fieldNumber
	}
	vacated, renumbered := map[slot]fieldName{}, map[string]bool{}
	for name, was := range previous {
		if is, stays := n[name]; !stays {
			vacated[slot{name.message, was}] = name
		} else if is.number != was.number {
			renumbered[name.message] = true
		}
	}
	renames := map[fieldName]fieldName{}
	for name, is := range n {
		_, known := previous[name]
		if former, ok := vacated[slot{name.message, is}]; ok && !known && !renumbered[name.message] {
			renames[name] = former
		}
	}
	return renames
}

// withFormerNames returns a copy of a value's type, with former names in the place of field numbers.
func withFormerNames(t typed.Type, former map[fieldName][]string) typed.Type {
	t.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		if name, _, ok := numberOf(f); ok {
			t.Fields[i].Identities = append([]string{name.name}, former[name]...)
			if len(former[name]) > 0 {
				t.Fields[i].Identities = append(t.Fields[i].Identities, renamedPrefix+name.name)
			}
		}
		t.Fields[i].Type = withFormerNames(f.Type, former)
	}
	return t
}

// Renames has a sentence for each column that takes Protobuf fields of several names. They may mean different
// things, because a field that replaces another of its number and type looks like a renamed one.
func Renames(schema typed.Type) []string { return appendRenames(nil, "", schema.Fields) }

func appendRenames(sentences []string, path string, columns []typed.Field) []string {
	for _, c := range columns {
		var names []string
		byNumber := false
		for _, identity := range c.Identities {
			if name, ok := strings.CutPrefix(identity, "name:"); ok {
				names = append(names, name)
			}
			byNumber = byNumber || strings.HasPrefix(identity, renamedPrefix) ||
				strings.HasPrefix(identity, numberPrefix) // as earlier releases stored it
		}
		if byNumber && len(names) > 1 {
			sentences = append(sentences, fmt.Sprintf("Column %s takes the values of the fields %s.",
				path+c.Name, strings.Join(names, " and ")))
		}
		sentences = appendRenames(sentences, path+c.Name+".", c.Type.Fields)
	}
	return sentences
}

// formerNames returns them for the fields of a value of a version, the latest first. It fails only with
// errUnavailable.
func (s *Schemas) formerNames(
	ctx context.Context, of api.SubjectVersion, value typed.Type,
) (map[fieldName][]string, error) {
	root, _, isProtobuf := numberOf(value.Fields[0])
	if !isProtobuf || of.Version <= 1 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	newer, err := s.revision(ctx, of.Subject, of.Version, root.message)
	former, traced := map[fieldName][]string{}, map[fieldName]fieldName{} // to the name in newer
	for name := range newer.fields {
		traced[name] = name
	}
	for version := of.Version - 1; err == nil && version >= max(1, of.Version-maxHistory); version-- {
		var older revision
		if older, err = s.revision(ctx, of.Subject, version, root.message); err != nil {
			break
		}
		var renames map[fieldName]fieldName
		if newer.follows(older) {
			renames = newer.fields.renamesSince(older.fields)
		}
		for name, then := range traced {
			if before, renamed := renames[then]; renamed {
				traced[name], former[name] = before, append(former[name], before.name)
			} else if _, existed := older.fields[then]; !existed {
				delete(traced, name)
			}
		}
		newer = older
	}
	if errors.Is(err, errUnavailable) {
		return nil, err
	}
	return former, nil // the history ends at a version that is permanently deleted, or lacks the message
}

// revision is a message in one version of a subject.
type revision struct {
	fields     numbering
	references []api.Reference
	imports    []schema.Dependency
}

func (s *Schemas) revision(ctx context.Context, subject string, number int32, message string) (revision, error) {
	version, err := s.registry.Version(ctx, subject, number)
	if err != nil {
		return revision{}, err
	}
	source, err := s.registry.Source(ctx, version)
	if err != nil {
		return revision{}, err
	}
	codec, err := format.Parse(source)
	if err != nil {
		return revision{}, err
	}
	indexes, err := codec.Message(message)
	if err != nil {
		return revision{}, err
	}
	reader, err := codec.Typed(indexes)
	if err != nil {
		return revision{}, err
	}
	return revision{numbering{}.add(reader.Type()), version.References, source.Dependencies}, nil
}

// follows reports whether each import that has changed is known to have skipped no version of its own subject.
func (r revision) follows(older revision) bool {
	for _, is := range r.imports {
		changed := slices.ContainsFunc(older.imports, func(was schema.Dependency) bool {
			return was.Name == is.Name && was.Text != is.Text
		})
		isNext := slices.ContainsFunc(r.references, func(reference api.Reference) bool {
			reference.Version--
			return reference.Name == is.Name && slices.Contains(older.references, reference)
		})
		if changed && !isNext {
			return false
		}
	}
	return true
}
