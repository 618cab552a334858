package handlers

// This file is the part of Fetch for diskless topics. Their log holds pointer batches, which a read resolves to the
// producers' batches in shared objects. Limits and min_bytes count the latter. They are the response's own copy, but in
// the memory of the cache of shared objects.

import "ottla/log"

// Handlers.resolvedLoans is at most the cache's size divided by resolvedDivisor. That is less than the cache has
// for copies, so clients that do not take their responses cannot stop other readers.
const resolvedDivisor = 6

// noteResolved takes the latest read, of a resolved range.
func (f *fetchCall) noteResolved(r *fetchRead, o log.ReadOptions) {
	size := f.out.Size()
	r.viaPointers = true
	f.resolvedBytes += size
	// A response takes half of what can still be lent, and leaves the other partitions to the next one.
	free := f.h.limitsOf(f.img).maxResolvedLoans - f.h.resolvedLoans.Load()
	if int64(f.resolvedBytes) >= max(free/2, maxInline) {
		f.full, f.found.urgent = true, true
	}
	if f.found.bytes+size >= f.minBytes {
		return
	}
	// The cache may drop the records during a wait for more, so those that were skipped before go at once.
	if f.found.urgent = f.found.urgent || f.h.skipped.has(r); int64(size) >= f.out.Available {
		return
	}
	// The range may end at a batch that is being loaded. That does not count towards min_bytes yet.
	var next log.ReadResult
	o.From, o.MaxBytes, o.AtLeastOne, o.LastFetchedEpoch = f.out.Range.Next, 0, true, -1
	if ready := pendingUntil(r.part.Read(o, &next)); ready != nil {
		f.stalled(r).await(ready)
		f.out.Available, f.out.Partial = int64(size), false
	} else if next.Range.Source != nil {
		next.Range.Source.Release()
	}
}
