package typed

import "fmt"

// A short schema whose types each use the next one twice stands for a huge tree, so a Type has limits.
const (
	MaxFields = 1000 // at all levels together
	MaxLevels = 16   // of messages, objects and arrays within each other
)

// Expansion is one attempt to turn a schema into a Type.
type Expansion struct{ levels, fields int }

// Admit reports whether a nested type with so many fields may stand below depth others. If not, it becomes JSON text.
func (e *Expansion) Admit(depth, fields int) bool {
	if depth >= e.levels {
		return false
	}
	e.Count(fields)
	return e.fields <= MaxFields
}

// Count adds fields that the type has in any case.
func (e *Expansion) Count(fields int) { e.fields += fields }

// Expand returns the result of build with as many levels as MaxFields allows. Giving up whole levels keeps the type
// of a field independent of the order of the fields.
func Expand[T any](build func(*Expansion) T) (none T, err error) {
	for levels := MaxLevels; levels > 0; levels-- {
		e := Expansion{levels: levels}
		if result := build(&e); e.fields <= MaxFields {
			return result, nil
		}
	}
	return none, fmt.Errorf("the top level of the schema needs more than %d columns", MaxFields)
}
