package catalog

import (
	"errors"
	"math"
	"slices"
	"testing"

	"ottla/group/runtime"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

// Kafka (KAFKA-16890) and Redpanda (1791) overlapped uploads, or stalled them, after an election.
func TestUploadsContinueExactlyAtTheTieredEndAfterAnElection(t *testing.T) {
	s := newShard(t)
	s.claim(1)
	first := s.upload(2)
	if e := s.claim(2); e.End != 20 || e.Claim != 2 {
		t.Fatalf("the new leader got %+v", e)
	}
	for name, c := range map[string]struct {
		Request
		want error
	}{
		"the old leader's upload": {Request{Op: Add, Claim: 1, Ranges: objects(1, 2, 20, 1)}, ErrFenced},
		"the old leader's trim":   {Request{Op: Trim, Claim: 1, Offset: 20}, ErrFenced},
		"the old leader's claim":  {Request{Op: Claim, LeaderEpoch: 1}, ErrFenced},
		"the old leader's object": {Request{Op: Add, Claim: 2, Ranges: objects(1, 2, 20, 1)}, errConflict},
		"an overlap":              {Request{Op: Add, Claim: 2, Ranges: objects(2, 0, 15, 1)}, errConflict},
		"a gap":                   {Request{Op: Add, Claim: 2, Ranges: objects(2, 0, 25, 1)}, errConflict},
		"no object":               {Request{Op: Add, Claim: 2}, errConflict},
		"too many objects":        {Request{Op: Add, Claim: 2, Ranges: objects(2, 0, 20, MaxObjects+1)}, errConflict},
		"an unknown operation":    {Request{Op: 99, Claim: 2}, errConflict},
	} {
		if _, err := s.try(c.Request); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	second := s.upload(1)
	if e := s.entry(); !slices.Equal(e.Ranges, slices.Concat(first, second)) || e.End != 30 {
		t.Errorf("%+v", e)
	}
}

// Redpanda (8945) failed once all of a partition's objects had expired.
func TestAnEmptiedEntryKeepsItsEnd(t *testing.T) {
	s := newShard(t)
	s.claim(1)
	s.upload(3)
	s.do(Request{Op: Trim, Claim: 1, Offset: 30})
	must(t, s.Write(t.Context(), 0, func(m *Machine) []runtime.Record { return m.forget(m.garbageBelow(s.end)) }))
	s.compact(func() bool { return true })
	s.reload()
	if e := s.claim(2); len(e.Ranges) != 0 || e.Start != 30 || e.End != 30 || e.LastEpoch != 4 {
		t.Fatalf("%+v", e)
	}
	if added := s.upload(1); added[0].Base != 30 {
		t.Errorf("%+v", added)
	}
}

func TestApplyLeavesEarlierEntriesAlone(t *testing.T) {
	e := Entry{Claim: 1, Ranges: make([]object.Range, 0, 8)}
	a, errA := e.Apply(Request{Op: Add, Claim: 1, Ranges: objects(1, 0, 0, 1)})
	b, errB := e.Apply(Request{Op: Add, Claim: 1, Ranges: objects(1, 1, 0, 1)})
	must(t, errA, errB)
	if a.Ranges[0].ID.Sequence != 0 || b.Ranges[0].ID.Sequence != 1 {
		t.Errorf("%+v and %+v", a, b)
	}
}

func TestAddDoesNotCopyTheRanges(t *testing.T) {
	s := newShard(t)
	e := s.claim(1)
	copies := 0
	var inMachine, inCopy *object.Range
	for range 2000 {
		var err error
		e, err = e.Apply(Request{Op: Add, Claim: 1, Ranges: s.upload(1)})
		must(t, err)
		if first := &s.entry().Ranges[0]; first != inMachine || &e.Ranges[0] != inCopy {
			copies, inMachine, inCopy = copies+1, first, &e.Ranges[0]
		}
	}
	if copies > 40 {
		t.Errorf("2000 additions made %d copies", copies)
	}
}

func TestAnEntryWithMissingRecordsIsAnError(t *testing.T) {
	for lost := range 4 { // the three objects, then the entry
		s := newShard(t)
		s.claim(1)
		s.upload(3)
		s.compact(func() bool { return true })
		s.log = slices.Delete(s.log, lost, lost+1)
		s.reload()
		if _, err := s.try(Request{Op: Claim, LeaderEpoch: 2}); !errors.Is(err, ErrCorrupt) {
			t.Errorf("without record %d: %v", lost, err)
		}
		if _, err := s.replay().Entries(); !errors.Is(err, ErrCorrupt) {
			t.Errorf("a replay without record %d: %v", lost, err)
		}
		if n := s.machine.garbage.Len(); n != 0 {
			t.Errorf("without record %d, %d objects are garbage", lost, n)
		}
	}
}

func (s *shard) replay() *Replay {
	r := NewReplay()
	for _, l := range s.log {
		must(s.t, r.Apply(l.at, l.Record))
	}
	return r
}

func TestARestoredShardKeepsItsObjectsAndFencesItsClaims(t *testing.T) {
	s := newShard(t)
	s.claim(1)
	s.upload(3)
	s.do(Request{Op: Trim, Claim: 1, Offset: 15})
	replay := s.replay()
	entries, err := replay.Entries()
	must(t, err)
	want := s.entry()
	if len(entries) != 1 || !equalEntries(entries[orders], want) {
		t.Fatalf("%+v, want %+v", entries, want)
	}
	restored := newShard(t)
	for i, r := range replay.Records() {
		restored.log = append(restored.log, loggedRecord{r, protocol.Offset(i)})
	}
	restored.reload()
	want.Claim, want.Floor, want.Written, want.MetadataOffset = 2, 0, false, 0
	if got := restored.entry(); !equalEntries(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	if garbage := restored.machine.garbageBelow(math.MaxInt64); len(garbage) != 1 || garbage[0].base != 0 {
		t.Errorf("garbage: %+v", garbage)
	}
}

func TestARestoreEndsAnUnfinishedInitialUpload(t *testing.T) {
	withShard(t, func(t *testing.T, s *shard) {
		s.do(Request{Op: Reset, Claim: 1, InitialEnd: 1000})
		uploaded := s.upload(2)
		old, restored := NewReplay(), NewReplay()
		for _, r := range s.log {
			must(t, old.Apply(r.at, r.Record))
		}
		for i, r := range old.Records() {
			must(t, restored.Apply(protocol.Offset(i), r))
		}
		entries, err := restored.Entries()
		if e := entries[orders]; err != nil || e.End < e.InitialEnd || len(e.Ranges) != len(uploaded) {
			t.Errorf("entry %+v: %v", e, err)
		}
	})
}

func TestNotedDamageReachesTheNextClaimAndDoesNotPreventAReset(t *testing.T) {
	s := newShard(t)
	s.claim(1)
	lost := s.upload(2)[0]
	damage := []Damage{{lost.ID, lost.Base, lost.Next}, {Base: 20, Next: 25}}
	s.do(Request{Op: NoteDamage, Claim: s.claim(1).Claim, Damage: damage})
	s.reload()
	e := s.claim(2)
	if !slices.Equal(e.Damage, damage) {
		t.Fatalf("the next leader gets %v, want %v", e.Damage, damage)
	}
	if _, err := s.try(Request{Op: NoteDamage, Claim: e.Claim - 1}); !errors.Is(err, ErrFenced) {
		t.Errorf("the deposed leader gets %v, want ErrFenced", err)
	}
	s.do(Request{Op: NoteDamage, Claim: e.Claim})
	s.do(Request{Op: Reset, Claim: e.Claim, InitialEnd: 20})
	if got := s.entry().Damage; len(got) > 0 {
		t.Errorf("the entry still has %v", got)
	}
}
