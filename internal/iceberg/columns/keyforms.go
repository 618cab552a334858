package columns

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

// KeyForms has the first few forms of an upsert table's keys. A form is a key's format, type name and fields, in words
// for an operator. A key may not find the row that it got in another form, so health reports a second one.
//
// Tables store these words, so they must not change in later releases.
type KeyForms []string

// bytesForm is the form of a key that has no known schema, and is no JSON object.
const bytesForm = "no schema"

// orInteger ends the form of a key of 8 bytes, which may decode by chance.
const orInteger = " or an integer"

// With returns f with further forms. It does not change f.
func (f KeyForms) With(forms ...string) KeyForms {
	for _, form := range forms {
		if !slices.Contains(f, form) {
			f = f.withNew(form)
		}
	}
	return f
}

func (f KeyForms) withNew(form string) KeyForms {
	const maxForms = 5
	if len(f) == maxForms {
		return f
	}
	for i, known := range f {
		if both, ok := unify(known, form); ok {
			return slices.Concat(f[:i], KeyForms{both}, f[i+1:])
		}
	}
	return append(slices.Clip(f), form)
}

// unify returns what two descriptions say together, if they can be of the same form.
func unify(a, b string) (string, bool) {
	switch {
	case mayBe(a, b):
		return b, true
	case mayBe(b, a):
		return a, true
	}
	return fillNulls(a, b)
}

// mayBe reports whether a form ends in orInteger, and another is one of its two readings.
func mayBe(ambiguous, other string) bool {
	withSchema, ok := strings.CutSuffix(ambiguous, orInteger)
	return ok && (other == withSchema || other == bytesForm)
}

// Changed reports whether there is more than one form.
func (f KeyForms) Changed() bool { return len(f) > 1 }

// noteKeyForm takes a key with the results of readKey.
func (c *Converter) noteKeyForm(key []byte, d *decoded, err error) {
	if !c.rules.Upsert {
		return
	}
	form := c.formOf(key, d)
	if errors.Is(err, errIntegerKey) && d.framed {
		form += orInteger
	}
	c.seen.Forms = c.seen.Forms.With(form)
}

func (c *Converter) formOf(key []byte, d *decoded) string {
	byContent := len(c.identity) > 0
	switch {
	case byContent && d.misfit != nil && d.source.format != schema.Protobuf:
		return d.keyForm() + " with a value out of range" // which a wider type would identify otherwise
	case byContent:
		return d.keyForm()
	case d.plan != nil && d.framed:
		return d.rawKeyForm()
	}
	if form := c.jsonKeys.of(key); form != "" {
		return form // even if it has a schema, so that registering one is no change
	}
	if d.plan != nil && d.source.format != schema.JSON {
		return d.keyForm() + " without an id"
	}
	return bytesForm
}

// rawKeyForm is for a key that is compared by its bytes, which include its schema or the id of that.
func (d *decoded) rawKeyForm() string {
	switch {
	case d.rawForm != "":
	case d.source.embedded:
		d.rawForm = fmt.Sprintf("%s with the schema's checksum %08x", d.keyForm(), d.source.checksum)
	default:
		d.rawForm = fmt.Sprint("schema id ", d.source.number)
	}
	return d.rawForm
}

// keyForm returns a text like "AVRO shop.Key{id: number}". The order of the fields counts, because appendIdentity falls
// back on the bytes of some values.
func (d *decoded) keyForm() string {
	typeName := d.keyTypeName()
	if d.form == "" {
		d.form = limitForm(fmt.Sprintf("%s %s%s", d.source.format, typeName, describeType(d.reader.Type())))
	}
	return d.form
}

// limitForm returns a short text in valid UTF-8, so that a form is the same after it was stored.
func limitForm(form string) string {
	const maxBytes = 1000
	if short := shorten(form, maxBytes); short != form {
		return fmt.Sprintf("%s... (%08x)", short, crc32.ChecksumIEEE([]byte(form)))
	}
	return form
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
