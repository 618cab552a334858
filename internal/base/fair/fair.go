// Package fair tells which application is using up a shared limit, so that it can be refused before the others.
//
// An application that leaks connections, groups, transactional ids or subjects gives them similar names. So a sample
// of the names that a limit holds shows the application, on any broker and without state of its own.
package fair

import (
	"iter"
	"strings"
	"unicode"
)

// Sample is how many names are enough to judge by.
const Sample = 256

const (
	separators = "-_.:/@ "
	maxPrefix  = 128 // bytes of a name that are read
)

// Family returns the part of a name that an application is likely to keep: what precedes the first word with a
// digit, or else the last word. All names that begin with a hexadecimal number are one family.
func Family(name string) string {
	name = name[:min(len(name), maxPrefix)]
	head := name
	if digit := strings.IndexFunc(name, unicode.IsDigit); digit >= 0 {
		head = name[:digit]
	}
	if separator := strings.LastIndexAny(head, separators); separator >= 0 {
		return head[:separator+1]
	}
	if strings.Trim(head, "abcdefABCDEF") == "" {
		return ""
	}
	return head
}

// Held estimates how much the family of name holds. holders yields count names, each with what it holds. Only the
// first Sample of them are read, so their order must be random, as that of a map is.
func Held(name string, holders iter.Seq2[string, int64], count int) int64 {
	family := Family(name)
	var held, sampled int64
	for other, amount := range holders {
		if Family(other) == family {
			held += amount
		}
		sampled++
		if sampled == Sample {
			return held * int64(count) / Sample
		}
	}
	return held
}

// Fills reports whether a family that holds so much of what is used counts as the one that fills the limit.
func Fills(held, used int64) bool { return held >= 2 && held >= used/4 }

// OneEach makes holders of names that hold one place each.
func OneEach(names iter.Seq[string]) iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for name := range names {
			if !yield(name, 1) {
				return
			}
		}
	}
}

// Reserve returns how many places of a counted limit are kept from an application that holds many. A small limit
// stays exact, because a handful of places would help no one.
func Reserve(limit int) int {
	if limit < 256 {
		return 0
	}
	return limit / 32
}
