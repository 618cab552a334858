package kind

import (
	"iter"
	"slices"

	"ottla/log/timeline"
)

// Keys yields the latest keys of a map of groups or members, in no order.
func Keys[V any](m *timeline.Map[string, V]) iter.Seq[string] {
	return func(yield func(string) bool) {
		for k := range m.All() {
			if !yield(k) {
				return
			}
		}
	}
}

// SortedKeys returns the same keys in ascending order.
func SortedKeys[V any](m *timeline.Map[string, V]) []string {
	keys := slices.AppendSeq(make([]string, 0, m.Len()), Keys(m))
	slices.Sort(keys)
	return keys
}
