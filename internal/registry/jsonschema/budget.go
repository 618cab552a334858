package jsonschema

import (
	"fmt"

	"ottla/internal/registry/schema"
)

// bytesPerStep is how much text one step may scan, hash or compare.
const bytesPerStep = 16

// budget bounds the work of one check. Once err is set, all spending fails and the check's result is void.
type budget struct {
	limit, spent int
	err          error
}

func (b *budget) spend(steps int) bool {
	if b.spent += steps; b.spent > b.limit && b.err == nil {
		b.err = fmt.Errorf("%w: the check takes more than %d steps", schema.ErrLimit, b.limit)
	}
	return b.err == nil
}

func (b *budget) spendOn(text string) bool { return b.spend(2 + len(text)/bytesPerStep) }

// abort ends the check. The first reason counts.
func (b *budget) abort(err error) {
	if b.err == nil {
		b.err = err
	}
}
