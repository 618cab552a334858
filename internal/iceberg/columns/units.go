package columns

import (
	"strings"

	"ottla/internal/registry/typed"
)

// unitPrefix marks the first of a column's Identities as its unit, for which Iceberg's types have no place.
const unitPrefix = "unit:"

// unitOf returns the unit of a column or a field. That of a list or a map is the unit of its values.
func unitOf(f typed.Field) typed.Unit {
	switch {
	case len(f.Identities) > 0 && strings.HasPrefix(f.Identities[0], unitPrefix):
		return typed.Unit(f.Identities[0][len(unitPrefix):])
	case f.Type.Kind == typed.List, f.Type.Kind == typed.Map:
		return unitOf(f.Type.Fields[len(f.Type.Fields)-1])
	}
	return f.Type.Unit
}

// takes reports whether a column suits a field's type, and has its unit.
func takes(column, f typed.Field) bool {
	return suits(column.Type, f.Type) && unitOf(column) == unitOf(f)
}

func describeWithUnit(column typed.Field) string {
	if unit := unitOf(column); unit != "" {
		return describe(column.Type) + " (" + string(unit) + ")"
	}
	return describe(column.Type)
}
