// Package rewrite replaces the range objects of a partition: it compacts them by key, and merges small
// ones. Due decides from the catalog's entry alone, and Run does the work as one blocking job.
package rewrite

import (
	"math"
	"slices"
	"sort"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/protocol"
)

// Plan is one job for Run.
type Plan struct {
	// Compact says that Ranges, which begin with the partition's first object, are compacted. Otherwise
	// they are merged into one object.
	Compact bool
	Ranges  []object.Range

	cleaned           protocol.Offset
	nowMs             int64
	deleteRetentionMs int64
	horizonLagMs      int64
}

// Merge returns the plan that merges some contiguous objects of an entry with this cleaned offset.
func Merge(ranges []object.Range, cleaned protocol.Offset) Plan {
	return Plan{Ranges: ranges, cleaned: cleaned}
}

// Due returns the job that the partition needs at the time now, if any. objectBytes is
// ottla.storage.object.bytes. Compaction comes before merging, and nothing is due during an initial upload.
// No record from heldFrom on is compacted.
func Due(e catalog.Entry, c log.Config, heldFrom protocol.Offset, objectBytes int64, now time.Time) (Plan, bool) {
	if e.End < e.InitialEnd {
		return Plan{}, false
	}
	p := Plan{cleaned: e.Cleaned, nowMs: now.UnixMilli(), deleteRetentionMs: c.DeleteRetentionMs}
	if c.Compact {
		p.Ranges = toCompact(&e, &c, heldFrom, p.nowMs)
	}
	if p.Compact = len(p.Ranges) > 0; p.Compact {
		last := &p.Ranges[len(p.Ranges)-1]
		newestMs := last.UploadedMs
		if last.MaxTimestamp >= 0 { // the source may have compacted long before the records arrived here
			newestMs = min(newestMs, last.MaxTimestamp)
		}
		p.horizonLagMs = c.HorizonLagMs(newestMs, p.nowMs)
	} else {
		p.Ranges = toMerge(&e, &c, objectBytes, p.nowMs)
	}
	p.Ranges = slices.Clone(p.Ranges)
	return p, len(p.Ranges) > 0
}

// toCompact returns the objects that may be compacted, if there is a reason to: the dirty ratio,
// max.compaction.lag.ms, or a tombstone or marker whose delete horizon has passed. The last is no reason
// for a mirrored topic, whose source may keep them until it has more to compact.
func toCompact(e *catalog.Entry, c *log.Config, heldFrom protocol.Offset, nowMs int64) []object.Range {
	firstDirty := sort.Search(len(e.Ranges), func(i int) bool { return e.Ranges[i].Next > e.Cleaned })
	var (
		total, dirty int64
		due          bool
		n            int
	)
	for limit := c.CompactionLimit(heldFrom); n < len(e.Ranges) && e.Ranges[n].Next <= limit; n++ {
		r := &e.Ranges[n]
		if n >= firstDirty {
			if c.MinCompactionLagMs > 0 && r.NewestMs() > nowMs-c.MinCompactionLagMs {
				break
			}
			dirty += r.DataSize
			due = due || hasMaxLag(c) && r.DataSize > 0 && min(r.NewestMs(), r.UploadedMs) < nowMs-c.MaxCompactionLagMs
		}
		total += r.DataSize
		due = due || r.TombstonesDueMs != 0 && r.TombstonesDueMs <= nowMs && !c.Copied()
	}
	if due || float64(dirty) > c.MinCleanableRatio*float64(total) {
		return e.Ranges[:n]
	}
	return nil
}

func hasMaxLag(c *log.Config) bool {
	return c.MaxCompactionLagMs > 0 && c.MaxCompactionLagMs < math.MaxInt64
}

const (
	// A merge takes from minMerged to maxMerged objects.
	minMerged, maxMerged = 8, 64
	// The result of a merge is at least growth times as large as each of its objects. So a byte is copied
	// at most log(objectBytes/objectWeight)/log(growth) times: 8 with objects of 64 MiB, and typically 3 or 4.
	growth = 4
	// objectWeight is added to the size of each object, so that empty ones are merged too.
	objectWeight = 1 << 10
	// A merge delays retention and compaction by at most their limit divided by this.
	delayDivisor = 10
)

// toMerge returns the oldest run of objects that is worth merging.
func toMerge(e *catalog.Entry, c *log.Config, objectBytes, nowMs int64) []object.Range {
	if c.Delete && c.RetentionBytes >= 0 {
		objectBytes = min(objectBytes, c.RetentionBytes/delayDivisor)
	}
	for first := 0; first+minMerged <= len(e.Ranges); first++ {
		var (
			run           = e.Ranges[first:min(first+maxMerged, len(e.Ranges))]
			size, largest int64
			class         mergeClass
			best          int
		)
		for i := range run {
			r := &run[i]
			if size+r.DataSize > objectBytes {
				break
			}
			if r.DataSize > 0 {
				next, ok := classOf(r, e.Cleaned, c, nowMs)
				if !ok || size > 0 && next != class {
					break
				}
				class = next
			}
			size, largest = size+r.DataSize, max(largest, r.DataSize)
			if n := int64(i + 1); n >= minMerged && size+n*objectWeight >= growth*(largest+objectWeight) {
				best = i + 1
			}
		}
		if best > 0 {
			return run[:best]
		}
	}
	return nil
}

// mergeClass is equal for objects that may be merged. Its periods are fixed slices of time, so that
// repeated merges cannot add their delays up.
type mergeClass struct {
	dirty                                       bool
	retentionPeriod, minLagPeriod, maxLagPeriod int64
}

// classOf returns false for an object that retention is about to delete.
func classOf(r *object.Range, cleaned protocol.Offset, c *log.Config, nowMs int64) (mergeClass, bool) {
	period := func(ms, limitMs int64) int64 { return ms / max(limitMs/delayDivisor, 1) }
	class := mergeClass{dirty: c.Compact && r.Next > cleaned}
	if c.Delete && c.RetentionMs >= 0 {
		if nowMs-r.NewestMs() > c.RetentionMs-c.RetentionMs/delayDivisor {
			return class, false
		}
		class.retentionPeriod = period(r.NewestMs(), c.RetentionMs)
	}
	if class.dirty && c.MinCompactionLagMs > 0 && r.NewestMs() > nowMs-c.MinCompactionLagMs {
		class.minLagPeriod = period(r.NewestMs(), c.MinCompactionLagMs)
	}
	if class.dirty && hasMaxLag(c) {
		class.maxLagPeriod = period(min(r.NewestMs(), r.UploadedMs), c.MaxCompactionLagMs)
	}
	return class, true
}
