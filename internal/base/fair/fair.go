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

const separators = "-_.:/@ "

// Family returns the part of a name that an application is likely to keep: what precedes the first word with a
// digit, or else the last word. All names that begin with a hexadecimal number are one family.
func Family(name string) string {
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

// Dominates reports whether the family of name has a quarter of the held names, and at least two. It reads only the
// first Sample of them, so their order must be random, as that of a map is.
func Dominates(name string, held iter.Seq[string]) bool {
	family, related, all := Family(name), 0, 0
	for other := range held {
		if Family(other) == family {
			related++
		}
		all++
		if all == Sample {
			break
		}
	}
	return related >= 2 && related >= all/4
}

// Reserve returns how many places of a counted limit are kept from an application that holds many. A small limit
// stays exact, because a handful of places would help no one.
func Reserve(limit int) int {
	if limit < 256 {
		return 0
	}
	return limit / 32
}
