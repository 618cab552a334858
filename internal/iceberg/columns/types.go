package columns

import (
	"fmt"

	"ottla/internal/registry/typed"
)

// suits reports whether a column can hold every value of a field, if need be after a change that Iceberg allows.
func suits(column, field typed.Type) bool {
	switch column.Kind {
	case typed.Int, typed.Long:
		return field.Kind == typed.Int || field.Kind == typed.Long
	case typed.Float, typed.Double:
		return field.Kind == typed.Int || field.Kind == typed.Float || field.Kind == typed.Double
	case typed.Binary:
		return field.Kind == typed.Binary || field.Kind == typed.String
	case typed.List:
		return field.Kind == typed.List && suits(column.Fields[0].Type, field.Fields[0].Type)
	case typed.Map:
		return field.Kind == typed.Map && suitsUnchanged(column.Fields[0].Type, field.Fields[0].Type) &&
			suits(column.Fields[1].Type, field.Fields[1].Type)
	}
	return column.Kind == field.Kind && column.Scale == field.Scale
}

func suitsUnchanged(column, field typed.Type) bool {
	return suits(column, field) && !widen(&column, field)
}

// widen makes a primitive column wide enough for a field that it suits.
func widen(column *typed.Type, field typed.Type) (changed bool) {
	switch {
	case column.Kind == typed.Int && field.Kind == typed.Long:
		column.Kind = typed.Long
	case column.Kind == typed.Float && field.Kind != typed.Float:
		column.Kind = typed.Double
	case column.Precision < field.Precision:
		column.Precision = field.Precision
	default:
		return false
	}
	return true
}

// Conflicts has a sentence for each column that exists because Iceberg cannot change the type of another.
func Conflicts(schema typed.Type) []string { return appendConflicts(nil, "", schema.Fields) }

func appendConflicts(sentences []string, path string, columns []typed.Field) []string {
	owners := owners{}
	for i, c := range columns {
		if at := owners.unsuited(columns, c); at >= 0 {
			sentences = append(sentences, fmt.Sprintf(
				"Column %s cannot change from %s to %s, so such values are in %s.",
				path+columns[at].Name, describeWithUnit(columns[at]), describeWithUnit(c), path+c.Name))
		}
		owners.add(i, c.Identities...)
		sentences = appendConflicts(sentences, path+c.Name+".", c.Type.Fields)
	}
	return sentences
}

func describe(t typed.Type) string {
	switch t.Kind {
	case typed.Decimal:
		return fmt.Sprintf("decimal(%d,%d)", t.Precision, t.Scale)
	case typed.List:
		return fmt.Sprintf("list<%s>", describe(t.Fields[0].Type))
	case typed.Map:
		return fmt.Sprintf("map<%s,%s>", describe(t.Fields[0].Type), describe(t.Fields[1].Type))
	}
	return t.Kind.String()
}
