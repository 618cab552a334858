package catalog

import (
	"bytes"
	"testing"

	"ottla/group/runtime"
	"ottla/internal/storage/object"
)

// FuzzWire checks that whatever decodes encodes to the same bytes, and that no request leaves an entry
// that differs from its replay or from Entry.Apply.
func FuzzWire(f *testing.F) {
	for _, r := range []Request{
		{Op: Claim, LeaderEpoch: 2, MetadataOffset: 3},
		{Op: Add, Claim: 2, Floor: 4, Ranges: objects(2, 3, 30, 2)},
		{Op: Replace, Claim: 2, Offset: 10, Old: []object.ID{{Generation: 2, Claim: 1}}, Ranges: objects(2, 3, 0, 1)},
		{Op: Replace, Claim: 2, Offset: 10},
		{Op: Trim, Claim: 2, Offset: 15},
		{Op: Reset, Claim: 2, Offset: 5, InitialEnd: 50},
		{Op: NoteDamage, Claim: 2, Damage: []Damage{{ID: object.ID{Generation: 2, Claim: 1}, Next: 10}, {Base: 30, Next: 31}}},
	} {
		f.Add((&call{Request: r, from: 6}).encode())
	}
	f.Add((&page{entry: Entry{End: 20, Ranges: objects(1, 0, 0, 2)}, revision: 3}).encode())
	f.Add((&page{err: ErrFenced}).encode())
	f.Fuzz(func(t *testing.T, body []byte) {
		if p, err := decodePage(body); err == nil && p.err == nil && !bytes.Equal(p.encode(), body) {
			t.Fatalf("%+v encodes to other bytes", p)
		}
		c, err := decodeCall(body)
		if err != nil {
			return
		}
		if !bytes.Equal(c.encode(), body) {
			t.Fatalf("%+v encodes to other bytes", c)
		}
		s := newShard(t)
		s.claim(1)
		s.upload(3)
		want, wantErr := s.claim(1).Apply(c.Request)
		if _, err := s.try(c.Request); (err == nil) != (wantErr == nil) {
			t.Fatalf("%v, want %v", err, wantErr)
		}
		live := s.entry()
		if s.reload(); !equalEntries(live, want) || !equalEntries(s.entry(), want) {
			t.Fatalf("%+v, replayed %+v, want %+v", live, s.entry(), want)
		}
	})
}

// FuzzRecords checks that no record makes a replay panic.
func FuzzRecords(f *testing.F) {
	o := objects(1, 0, 0, 1)[0]
	for _, r := range []runtime.Record{
		entryRecord(orders, &state{}), listedRecord(orders, 0, &o), garbageRecord(keyOf(orders, &o)),
	} {
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, key, value []byte) {
		r := NewReplay()
		if r.Apply(0, runtime.Record{Key: key, Value: value}) != nil {
			return
		}
		entries, _ := r.Entries() // an incomplete entry is an error
		for _, e := range entries {
			if !e.complete() {
				t.Fatalf("%+v", e)
			}
		}
	})
}
