package catalog

import (
	"context"
	"errors"
	"slices"
	"testing"
)

// failingService fails after some requests.
type failingService struct {
	shard *shard
	left  int
}

func (f *failingService) Do(_ context.Context, r Request) (Entry, error) {
	if f.left--; f.left < 0 {
		return Entry{}, context.DeadlineExceeded
	}
	return f.shard.try(r)
}

func TestAnEntryCatchesUpAfterAnInterruptionAtAnyRequest(t *testing.T) {
	all := objects(1, 0, 0, MaxObjects+3)
	later := Entry{Start: 15, End: all[len(all)-1].Next, Cleaned: 30, Ranges: all[1:]}
	for _, known := range []int{0, 2} {
		s := newShard(t)
		s.claim(0)
		s.upload(known)
		for left := range 5 {
			fits, err := CatchUp(t.Context(), &failingService{s, left}, Request{Op: Claim}, later)
			if !fits || err != nil && !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("fits: %t, %v", fits, err)
			}
			s.reload()
		}
		if e := s.entry(); e.Start != 15 || e.Cleaned != 30 || !slices.Equal(e.Ranges, later.Ranges) {
			t.Errorf("from %d objects: start %d, cleaned %d, %d objects", known, e.Start, e.Cleaned, len(e.Ranges))
		}
	}
}

func TestAnEntryTakesNoObjectsThatDoNotContinueIt(t *testing.T) {
	for name, later := range map[string]Entry{
		"rewritten":          {End: 20, Ranges: objects(1, 5, 0, 2)},
		"another activation": {End: 20, Ranges: objects(1, 0, 0, 2), Activation: 1},
		"an initial upload":  {End: 20, Ranges: objects(1, 0, 0, 2), InitialEnd: 30},
	} {
		s := newShard(t)
		s.claim(0)
		own := s.upload(1)
		fits, err := CatchUp(t.Context(), &failingService{s, 9}, Request{Op: Claim}, later)
		if must(t, err); fits == (name == "rewritten") || !slices.Equal(s.entry().Ranges, own) {
			t.Errorf("%s: fits: %t, entry %+v", name, fits, s.entry())
		}
	}
}
