package scan

import (
	"sort"

	"ottla/group/share/queue"
	"ottla/log/batch"
)

// Thin appends to dst the batch at the start of b with at least those records that lie in ranges,
// which ascend and may reach beyond the batch. If they cover half of it or more, that is the batch
// itself, without decoding: clients skip the records that they have not acquired. Otherwise it is a
// copy with only those records. Nothing is appended if the batch has none of them.
//
// A response must hold a batch only once, so pass all of the response's ranges in one call.
func Thin(dst, b []byte, ranges []queue.Acquired, maxDecompressed int) ([]byte, error) {
	var h batch.Header
	if err := batch.ParseHeader(b, &h); err != nil {
		return dst, err
	}
	ranges = ranges[sort.Search(len(ranges), func(i int) bool { return ranges[i].Last >= h.BaseOffset }):]
	ranges = ranges[:sort.Search(len(ranges), func(i int) bool { return ranges[i].First > h.LastOffset() })]
	var covered int64
	for _, r := range ranges {
		covered += int64(min(r.Last, h.LastOffset())-max(r.First, h.BaseOffset)) + 1
	}
	switch {
	case covered == 0:
		return dst, nil
	case 2*covered > int64(h.LastOffsetDelta) && h.Size() <= len(b):
		return append(dst, b[:h.Size()]...), nil
	}
	return batch.Thin(dst, b, maxDecompressed, func(r *batch.Record) (this, later bool) {
		for len(ranges) > 1 && ranges[0].Last < r.Offset {
			ranges = ranges[1:]
		}
		return ranges[0].First <= r.Offset && r.Offset <= ranges[0].Last, r.Offset < ranges[len(ranges)-1].Last
	})
}
