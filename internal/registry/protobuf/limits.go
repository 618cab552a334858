package protobuf

import (
	"fmt"
	"strings"

	"ottla/internal/registry/schema"
)

const (
	maxNameBytes         = 1024
	maxOptionNameParts   = 16
	maxRangesWithOptions = 16   // of one extensions statement: a descriptor repeats the options for each range
	maxComparisonDepth   = 5000 // imported messages that lead to one another
)

// budget is the work that an operation may still do. A unit is a byte that is copied or hashed.
type budget int

const (
	itemCost         = 64 // of a punctuation mark in a schema, a compared field, or a value in a record
	parseBudget      = 500_000 * itemCost
	comparisonBudget = 1_000_000 * itemCost
	recordBudget     = 2_000_000 * itemCost
	groupBudget      = 32 << 20 // a group has no length, so each level of nested groups scans for its end
)

var (
	errTooComplex = fmt.Errorf("%w: too many declarations or values", schema.ErrLimit)
	errTooDeep    = fmt.Errorf("%w: nested more than %d deep", schema.ErrLimit, schema.MaxDepth)
	errLongName   = fmt.Errorf("%w: a name has more than %d bytes", schema.ErrLimit, maxNameBytes)
	errLongJSON   = fmt.Errorf("%w: the record has more than %d bytes as JSON", schema.ErrLimit, schema.MaxDecodedBytes)
)

func (b *budget) spend(units int) error {
	if *b -= budget(units); *b < 0 {
		return errTooComplex
	}
	return nil
}

// measure checks the nesting and the size of .proto text before the parser sees it.
func measure(text string, b *budget) error {
	depth, marks := 0, 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"', '\'':
			i += stringLength(text[i:]) - 1
		case '/':
			i += commentLength(text[i:]) - 1
		case '{', '[', '<':
			if depth++; depth > schema.MaxDepth {
				return fmt.Errorf("line %d: %w", 1+strings.Count(text[:i], "\n"), errTooDeep)
			}
		case '}', ']', '>':
			depth = max(0, depth-1)
		case ';', ',', '.', ':', '=':
		default:
			continue
		}
		marks++
	}
	return b.spend(marks * itemCost)
}

func stringLength(text string) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[0], '\n':
			return i + 1
		}
	}
	return len(text)
}

// commentLength is 1 for a slash that starts no comment.
func commentLength(text string) int {
	rest := text[1:]
	switch {
	case strings.HasPrefix(text, "//"):
		_, rest, _ = strings.Cut(text, "\n")
	case strings.HasPrefix(text, "/*"):
		_, rest, _ = strings.Cut(text[2:], "*/")
	}
	return len(text) - len(rest)
}
