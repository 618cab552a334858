package columns

import (
	"errors"
	"fmt"
	"strings"

	"ottla/internal/registry/typed"
)

// A record that would exceed one of these is rejected.
const (
	maxColumns    = 2000 // with the nested ones
	maxDepth      = 32
	maxNamesBytes = 256 << 10 // of all names and identities
	maxHeaders    = 1 << 16
	maxCells      = 4_000_000 // see mapping.cells
)

// A text that exceeds one of these is shortened.
const (
	maxNameRunes   = 64  // without a prefix or suffix
	maxDocBytes    = 150 // so that a schema fits into a request to a leader, even if JSON escapes every byte
	maxReasonBytes = 1000
)

// checkLimits fails if t is too large for a table. It stops early, because shared parts can make a type immense.
func checkLimits(t typed.Type) error { return new(extent).add(t, 1) }

type extent struct{ columns, namesBytes int }

func (e *extent) add(t typed.Type, depth int) error {
	if t.Kind == typed.Map && t.Fields[0].Type.Kind.Nested() {
		return errors.New("the keys of a map must have a primitive type")
	}
	for _, f := range t.Fields {
		e.columns++
		e.namesBytes += len(f.Name)
		for _, identity := range f.Identities {
			e.namesBytes += len(identity) + len(`"",`)
		}
		switch {
		case e.columns > maxColumns:
			return fmt.Errorf("the table would have more than %d columns, counting nested ones", maxColumns)
		case depth > maxDepth:
			return fmt.Errorf("the table's columns would be nested more than %d deep", maxDepth)
		case e.namesBytes > maxNamesBytes:
			return fmt.Errorf("the names and aliases of the table's columns would exceed %d bytes", maxNamesBytes)
		}
		if err := e.add(f.Type, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// shorten returns valid UTF-8 of at most limit bytes.
func shorten(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
