package table

import (
	"cmp"
	"maps"
	"slices"

	"ottla/internal/iceberg/datafile"
)

const (
	FanIn   = 8         // the files of a tier that start a merge, and the ratio of the sizes of two tiers
	quietMs = 3_600_000 // without a new file, after which a partition's tiers are merged with each other
)

type groupKey struct {
	partition datafile.Partition
	schemaID  int32
}

// group is the small files that can be merged with each other.
type group struct {
	groupKey
	files     []entry // the smallest first
	quietAtMs int64
}

// groupsOf returns groups in the order of their partitions. It sorts entries by size.
func groupsOf(entries []entry) []group {
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.File.Size, b.File.Size) })
	groups := map[groupKey]group{}
	for _, e := range entries {
		key := groupKey{e.partition, e.schemaID()}
		g := groups[key]
		groups[key] = group{key, append(g.files, e), max(g.quietAtMs, createdMs(e.SnapshotID)+quietMs)}
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b group) int {
		return cmp.Or(a.partition.Compare(b.partition), cmp.Compare(a.schemaID, b.schemaID))
	})
}

// pick returns the files that should become one next: none, or at least two.
func (g group) pick(quiet bool, p Policy) []entry {
	files := fullTier(g.files)
	if quiet {
		if all := withoutOutliers(g.files, p); len(all) > 1 {
			files = all
		}
	}
	var size int64
	for i, e := range files {
		if size += e.File.Size; size > p.FileBytes || i == maxLeafFiles {
			return files[:i]
		}
	}
	return files
}

// fullTier returns the lowest tier that has at least FanIn files.
func fullTier(files []entry) []entry {
	for len(files) >= FanIn {
		n := 1
		for n < len(files) && TierOf(files[n].File.Size) == TierOf(files[0].File.Size) {
			n++
		}
		if n >= FanIn {
			return files[:n]
		}
		files = files[n:]
	}
	return nil
}

// TierOf returns the tier of a file's size. Files are merged within a tier, so a row is rewritten once in each.
func TierOf(size int64) (tier int) {
	for ; size >= FanIn; size /= FanIn {
		tier++
	}
	return tier
}

// withoutOutliers leaves out sizeable files that dwarf all smaller ones together, of which there are at most two.
// Otherwise each late record would rewrite its whole partition.
func withoutOutliers(files []entry, p Policy) []entry {
	var n int
	var smaller int64
	for i, e := range files {
		if e.File.Size <= max(FanIn*smaller, p.FileBytes/128) {
			n = i + 1
		}
		smaller += e.File.Size
	}
	return files[:n]
}
