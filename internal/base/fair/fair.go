// Package fair tells which application is using up a shared limit, so that it can be refused before the others.
//
// An application that leaks groups, transactional ids or subjects gives them names with a common stem. Names
// serve better here than clients: they are the same for all instances of the application, with or without a login.
package fair

import (
	"maps"
	"strings"
	"sync"
	"unicode"
)

// Stem returns the part of a name that the instances of an application are likely to share: what precedes the
// first word with a digit, or the first digit if that is in the first word.
func Stem(name string) string {
	digit := strings.IndexFunc(name, unicode.IsDigit)
	if digit < 0 {
		return name
	}
	if separator := strings.LastIndexAny(name[:digit], "-_.:/@ "); separator >= 0 {
		return name[:separator+1]
	}
	if strings.Trim(name[:digit], "abcdefABCDEF") == "" { // a random number in hexadecimal
		return ""
	}
	return name[:digit]
}

// Reserve returns how many places of a counted limit are kept from an application that holds many. A small limit
// stays exact, because a handful of places would help no one.
func Reserve(limit int) int {
	if limit < 256 {
		return 0
	}
	return limit / 32
}

const (
	maxStems      = 1024
	maxStemLength = 128
)

// Tally counts what a limit has granted to each stem since it was last under half full. The zero value is ready
// for concurrent use.
type Tally struct {
	mu      sync.Mutex
	granted map[string]int64
}

func keyOf(name string) string { return Stem(name[:min(len(name), maxStemLength)]) }

// Grant notes that name has got n more of a limit, of which used was taken before.
func (t *Tally) Grant(name string, n, used, limit int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if used+n <= limit/2 {
		t.granted = nil
		return
	}
	key := keyOf(name)
	if _, known := t.granted[key]; !known && len(t.granted) >= maxStems {
		maps.DeleteFunc(t.granted, func(_ string, sum int64) bool { return sum <= limit/maxStems })
		if len(t.granted) > maxStems/2 { // very many stems take and return a lot, so none stands out
			t.granted = nil
		}
	}
	if t.granted == nil {
		t.granted = map[string]int64{}
	}
	t.granted[strings.Clone(key)] += n
}

// Heavy reports whether names like this one have got more than 1/32 of the limit.
func (t *Tally) Heavy(name string, limit int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.granted[keyOf(name)] > limit/32
}
