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
	itemCost         = 64 // of a compared field, or a value in an option or a record
	tokenCost        = 32
	parseBudget      = 1_000_000 * tokenCost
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

// exponentCost is the extra cost of a token that may be a number such as 5e-324, which takes strconv hundreds of
// times as long as an ordinary one.
func exponentCost(token string) int {
	e := strings.LastIndexAny(token, "eE")
	if e < 1 || strings.TrimLeft(token[:e], `"'+-.0123456789`) != "" || len(strings.TrimLeft(token[e+1:], "+-0")) < 3 {
		return 0
	}
	return 32 * itemCost
}
