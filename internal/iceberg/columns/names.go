package columns

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"

	"ottla/internal/registry/typed"
)

// namer names the new columns of one struct. Its sets hold folded names.
type namer struct {
	topLevel bool
	withType bool            // the table has typeColumn
	taken    map[string]bool // by columns
	wanted   map[string]bool // by the record's fields, which come before a name that is made up
	suffixes map[string]int  // the last one that was tried for a name
}

func newNamer(columns, fields []typed.Field, topLevel bool) namer {
	withType := hasRecordType(typed.Type{Fields: columns})
	return namer{topLevel, withType, foldedNames(columns), foldedNames(fields), map[string]int{}}
}

func foldedNames(fields []typed.Field) map[string]bool {
	names := make(map[string]bool, len(fields))
	for _, f := range fields {
		names[fold(f.Name)] = true
	}
	return names
}

// fold is equal for names that differ only in case, which SQL engines cannot tell apart.
func fold(name string) string { return strings.ToLower(strings.ToUpper(name)) }

func (n namer) name(f typed.Field, sibling bool) string {
	stem := identifier(f.Name)
	if n.topLevel && n.reserved(fold(stem)) {
		stem = "value_" + stem
	}
	if sibling && n.taken[fold(stem)] {
		stem += "_" + cmp.Or(string(unitOf(f)), f.Type.Kind.String())
	}
	name := stem
	for n.taken[fold(name)] || name != f.Name && n.wanted[fold(name)] {
		n.suffixes[fold(stem)]++
		name = fmt.Sprintf("%s_%d", stem, n.suffixes[fold(stem)]+1)
	}
	n.taken[fold(name)] = true
	return name
}

// identifier replaces what readers would take for a path, or would escape in different ways.
func identifier(name string) string {
	runes := []rune(name)
	runes = runes[:min(len(runes), maxNameRunes)]
	for i, r := range runes {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			runes[i] = '_'
		}
	}
	if len(runes) == 0 || unicode.IsDigit(runes[0]) {
		return "_" + string(runes)
	}
	return string(runes)
}

// reserved reports whether a name is that of a base column in either mode, of a partition field, or of a column
// that readers add.
func (n namer) reserved(name string) bool {
	switch name {
	case typeColumn.Name, incompleteColumn.Name:
		return n.withType
	case "partition", "offset", "timestamp", "key", "value", "schema_id", "headers",
		"timestamp_hour", "timestamp_day", "timestamp_month",
		"_file", "_pos", "_deleted", "_spec_id", "_partition", "_row_id", "_last_updated_sequence_number",
		"_change_type", "_change_ordinal", "_commit_snapshot_id", "file_row_number":
		return true
	}
	return strings.HasPrefix(name, "_partition_")
}
