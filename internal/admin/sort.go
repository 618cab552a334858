package admin

import "sort"

// Sort is slices.SortFunc for reports and pages. That function adds about 20 KB to the binary for each element type,
// while all types share the code of this one.
func Sort[E any](s []E, compare func(a, b E) int) {
	sort.Slice(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}

// SortStable is like Sort, and keeps the order of equal elements.
func SortStable[E any](s []E, compare func(a, b E) int) {
	sort.SliceStable(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}
