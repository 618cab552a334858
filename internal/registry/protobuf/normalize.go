package protobuf

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// styledOptions returns the options as the printer's style shows them.
func (p *printer) styledOptions(options []option, target string) []option {
	switch {
	case len(options) == 0 || p.style == canonical:
		return options
	case p.style == withoutExtensions:
		return slices.DeleteFunc(slices.Clone(options), func(o option) bool {
			return isExtensionKey(o.path[0]) && !o.isConfluents()
		})
	case p.style == identity:
		// A trip through the binary form removes the spelling. An option that does not survive it stays as written.
		at := site{p.scope, target}
		raw, rest := p.encodeOptions(options, at)
		if decoded, err := p.decodeOptions(raw, at, &p.budget); err == nil {
			options = append(decoded, rest...)
		}
	}
	return p.normalizeOptions(options)
}

// normalizeOptions sorts options by name, and makes one of all the assignments to a singular custom option.
func (p *printer) normalizeOptions(options []option) (result []option) {
	options = slices.Clone(options)
	for i, o := range options {
		if f := p.extension(p.scope, o.path[0]); f != nil {
			options[i] = option{[]string{"(" + bare(f.key) + ")"}, o.nested()}
		}
	}
	slices.SortStableFunc(options, func(a, b option) int { return strings.Compare(bare(a.path[0]), bare(b.path[0])) })
	for _, same := range groupBy(options, func(o option) string { return o.path[0] }) {
		f := p.extension("", same[0].path[0])
		if f == nil || f.isRepeated() {
			for _, o := range same {
				result = append(result, option{o.path, p.normalizeValue(f, o.value)})
			}
			continue
		}
		var values []value
		for _, o := range same {
			values = append(values, o.value)
		}
		result = append(result, option{same[0].path, p.normalizeValue(f, merge(f, values))})
	}
	return result
}

// merge combines the values that are assigned to one field. f is nil if the field is undeclared.
func merge(f *field, values []value) value {
	if f == nil || f.isRepeated() {
		return concatenate(values)
	}
	merged := values[len(values)-1]
	if merged.shape == objectShape {
		merged.items = nil
		for _, v := range values {
			if v.shape == objectShape {
				merged.items = append(merged.items, v.items...)
			}
		}
	}
	return merged
}

func (p *printer) normalizeValue(f *field, v value) value {
	switch v.shape {
	case numberShape:
		v.text = normalizeNumber(v.text)
	case objectShape:
		v.items = p.normalizeMembers(f, v.items)
	case listShape:
		v.items = slices.Clone(v.items)
		for i, item := range v.items {
			v.items[i] = p.normalizeValue(f, item)
		}
		if len(v.items) == 1 {
			return v.items[0].withKey(v.key)
		}
		if p.style == identity && f != nil && f.isMap() {
			slices.SortStableFunc(v.items, func(a, b value) int { return strings.Compare(entryKey(a), entryKey(b)) })
		}
	}
	return v
}

// entryKey relies on sorted members: the key is before the value.
func entryKey(entry value) string {
	if len(entry.items) == 0 {
		return ""
	}
	return entry.items[0].text
}

func (p *printer) normalizeMembers(parent *field, members []value) (result []value) {
	members = slices.Clone(members)
	for i, v := range members {
		if f := p.extension(p.scope, v.key); f != nil {
			members[i].key = f.key
		}
	}
	for _, same := range groupBy(members, keyOf) {
		var f *field
		if parent != nil && parent.message != nil {
			f = p.fieldByKey(parent.message, "", same[0].key)
		}
		if v := merge(f, same); v.shape != listShape || len(v.items) > 0 {
			result = append(result, p.normalizeValue(f, v))
		}
	}
	slices.SortFunc(result, func(a, b value) int { return strings.Compare(a.key, b.key) })
	return result
}

// normalizeNumber writes a number in decimal. Confluent's registry also rounds to three places, which would change
// a default.
func normalizeNumber(text string) string {
	if isJavaNumber(text) {
		text = text[:len(text)-1]
	}
	if decimal := parseInteger(text); decimal != "" {
		return decimal
	}
	x, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsInf(x, 0) || math.IsNaN(x) {
		return text
	}
	return strconv.FormatFloat(x, 'f', -1, 64)
}

// parseInteger returns a decimal, octal or hexadecimal literal in decimal, and "" for any other text.
func parseInteger(text string) string {
	digits := strings.TrimPrefix(text, "-")
	n, err := strconv.ParseUint(digits, 0, 64)
	if err != nil {
		return ""
	}
	return text[:len(text)-len(digits)] + strconv.FormatUint(n, 10)
}

// plainDefault returns a field's default without its spelling, if it is a value of the field's type.
func plainDefault(f *field) value {
	if w, err := (&encoder{options: true}).scalar(f, *f.defaultValue); err == nil {
		return scalarValue(f, w)
	}
	return *f.defaultValue
}
