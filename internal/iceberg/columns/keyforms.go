package columns

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"ottla/internal/registry/typed"
)

// KeyForms has the first few forms of an upsert table's keys. A form is a key's format, type name and fields, in words
// for an operator. A key may not find the row that it got in another form, so health reports a second one.
//
// Tables store these words, so they must not change in later releases.
type KeyForms []string

// bytesForm is the form of a key that neither names nor carries a known schema.
const bytesForm = "no schema"

// With returns f with further forms. It does not change f.
func (f KeyForms) With(forms ...string) KeyForms {
	const maxForms = 5
	for _, form := range forms {
		if len(f) < maxForms && !slices.Contains(f, form) {
			f = append(slices.Clip(f), form)
		}
	}
	return f
}

// Changed reports whether there is more than one form.
func (f KeyForms) Changed() bool { return len(f) > 1 }

// rawKeyForm is for a key that is compared by its bytes, which include its schema id.
func (p *plan) rawKeyForm() string {
	if p.rawForm == "" {
		p.rawForm = fmt.Sprint("schema id ", p.source.number)
	}
	return p.rawForm
}

// keyForm returns a text like "AVRO shop.Key{id: number}". The order of the fields counts, because appendIdentity falls
// back on the bytes of some values.
func (p *plan) keyForm(typeName string) string {
	const maxBytes = 1000
	if p.form != "" && p.formName == typeName {
		return p.form
	}
	p.formName = typeName
	p.form = fmt.Sprintf("%s %s%s", p.source.format, typeName, describeType(p.reader.Type()))
	if len(p.form) > maxBytes {
		p.form = fmt.Sprintf("%s... (%08x)", shorten(p.form, maxBytes), crc32.ChecksumIEEE([]byte(p.form)))
	}
	return p.form
}

// describeType has one word for int and long, so a widened integer keeps its form.
func describeType(t typed.Type) string {
	switch t.Kind {
	case typed.Int, typed.Long:
		return cmp.Or(string(t.Unit), "number")
	case typed.Decimal:
		return fmt.Sprint("decimal of scale ", t.Scale)
	case typed.Struct, typed.List, typed.Map:
		return describeFields(t.Fields)
	}
	return t.Kind.String()
}

func describeFields(fields []typed.Field) string {
	var texts []string
	for _, f := range fields {
		text := f.Name + ": " + describeType(f.Type)
		if f.Wire != "" {
			text += " (" + f.Wire + ")"
		}
		if len(f.Identities) == 0 || isDeclared(f) {
			texts = append(texts, text)
		}
	}
	return "{" + strings.Join(texts, ", ") + "}"
}
