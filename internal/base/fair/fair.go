// Package fair tells which application is using up a shared limit, so that it can be refused before the others.
//
// An application that leaks connections, groups, transactional ids or subjects gives them similar names. So the
// names that a limit holds show the application, on any broker and without state of its own.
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

// Dominates reports whether the family of name fills a limit of which each name holds about the same. It reads only
// the first Sample names, so their order must be random, as that of a map is.
func Dominates(name string, held iter.Seq[string]) bool {
	family := Family(name)
	var related, all int64
	for other := range held {
		if isOf(family, other) {
			related++
		}
		all++
		if all == Sample {
			break
		}
	}
	return Fills(related, all)
}

// Held adds up what the family of name holds. It reads all names, because a sample would miss a large holder or
// multiply it.
func Held[V any](name string, holders iter.Seq2[string, V], amount func(name string, v V) int64) (held int64) {
	family := Family(name)
	for other, v := range holders {
		if isOf(family, other) {
			held += amount(other, v)
		}
	}
	return held
}

func isOf(family, name string) bool { return strings.HasPrefix(name, family) && Family(name) == family }

// Fills reports whether a family that holds so much of what is used counts as the one that fills the limit.
func Fills(held, used int64) bool { return held >= 2 && held >= used/4 }

// Reserve returns how many places of a counted limit are kept from an application that holds many. A small limit
// stays exact, because a handful of places would help no one.
func Reserve(limit int) int {
	if limit < 256 {
		return 0
	}
	return limit / 32
}
