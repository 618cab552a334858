package catalog

import (
	"context"
	"slices"
)

// CatchUp claims an entry, and lists the objects that later, a newer state of it, has after its end. It returns false
// if later has replaced some of the entry's objects, because a mixture could keep a value without its tombstone. After
// an error it can be called again.
func CatchUp(ctx context.Context, s Service, claim Request, later Entry) (fits bool, _ error) {
	e, err := s.Do(ctx, claim)
	if err != nil || later.Activation != e.Activation || later.End < later.InitialEnd ||
		later.End <= max(e.End, e.Discarded) {
		return true, err
	}
	known := e.Ranges[endingBy(e.Ranges, later.Start):]
	if e.Start > later.Start || len(known) > len(later.Ranges) || !slices.Equal(known, later.Ranges[:len(known)]) {
		return false, nil
	}
	requests := []Request{{Op: Trim, Offset: later.Start}}
	for ranges := range slices.Chunk(later.Ranges[len(known):], MaxObjects) {
		requests = append(requests, Request{Op: Inherit, Ranges: ranges, Offset: later.Cleaned})
	}
	for _, r := range requests {
		r.Partition, r.Claim = claim.Partition, e.Claim
		if _, err := s.Do(ctx, r); err != nil {
			return true, err
		}
	}
	return true, nil
}
