package log

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

func isPending(err error) bool { return errors.As(err, new(*PendingError)) }

func TestFetchCountsPointersAsTheirRecords(t *testing.T) {
	d := newDisklessLog(t)
	size := d.fill("oppoppoo")
	d.objects[3] = nil
	type outcome struct {
		batches, available int
		inMemory, partial  bool
	}
	for o, want := range map[ReadOptions]outcome{
		{From: 0, MaxBytes: mib}:        {1, 1, false, true},
		{From: 1, MaxBytes: size - 1}:   {0, 7, false, false},
		{From: 1, AtLeastOne: true}:     {1, 7, true, false},
		{From: 1, MaxBytes: 4*size - 1}: {3, 7, true, false},
		{From: 1, MaxBytes: mib}:        {4, 7, true, true},
		{From: 3, MaxBytes: size}:       {1, 5, false, false},
		{From: 6, MaxBytes: mib}:        {2, 2, false, false},
	} {
		for _, o.Checked = range []bool{false, true} {
			out, memory, err := d.fetch(o)
			got := outcome{out.Size() / size, int(out.Available) / size, memory != nil, out.Partial}
			if got != want || err != nil {
				t.Errorf("%+v: %+v (%v), want %+v", o, got, err, want)
			}
		}
	}
	if out, _, err := d.fetch(ReadOptions{From: 5, MaxBytes: 200, Unresolved: true}); out.Size() != batch.PointerSize {
		t.Errorf("an unresolved read has %d bytes, %v", out.Size(), err)
	}
}

func TestFetchOmitsEmptyBatchesBetweenPointers(t *testing.T) {
	d := newDisklessLog(t)
	size := d.fill("p")
	noError(t, d.Append(Padding(1, 3, nil), AppendOptions{Origin: Replica}, new(AppendInfo)))
	d.fill("p")
	noError(t, d.Append(Padding(4, 5, nil), AppendOptions{Origin: Replica}, new(AppendInfo)))
	out, memory, err := d.fetch(ReadOptions{MaxBytes: mib, OmitEmpty: true})
	if want := 2*size + batch.HeaderSize; len(memory) != want || out.Size() != want || out.Range.Next != 5 {
		t.Errorf("%+v (%v), want %d bytes", out, err, want)
	}
}

func TestTieredPointersAreFollowedOnlyIfCached(t *testing.T) {
	d := newDisklessLog(t)
	d.fill("ppp")
	d.objects[1], d.objects[2] = nil, nil
	noError(t, d.SetTierState(TierState{End: 2}))
	noError(t, d.fetchError(0))
	if below, above := d.fetchError(1), d.fetchError(2); !errors.Is(below, kerr.OffsetMovedToTieredStorage) ||
		!isPending(above) {
		t.Errorf("below the tiered end: %v; above it: %v", below, above)
	}
}

func TestLookupsByTimeWaitForOnlyTheObjectWithTheAnswer(t *testing.T) {
	d := newDisklessLog(t)
	for _, ts := range []int64{10, 30, 20} {
		d.produce(records(ts, "a", "b"))
	}
	d.objects[0], d.objects[2] = nil, nil
	if found, _, err := d.OffsetForTimestamp(31, 6); found.Offset != 3 {
		t.Errorf("by time: %+v, %v", found, err)
	}
	if _, _, err := d.OffsetForTimestamp(11, 6); !isPending(err) {
		t.Errorf("by time, in an object that is not cached: %v", err)
	}
	noError(t, d.SetTierState(TierState{End: 4}))
	if _, _, err := d.MaxTimestamp(6); !isPending(err) || d.Err() != nil {
		t.Errorf("the newest record above the tiered end: %v; the log: %v", err, d.Err())
	}
}

func TestALogKnowsItsPointersWithoutTheMetadata(t *testing.T) {
	d := newDisklessLog(t)
	d.configure(func(c *Config) { c.SegmentBytes = 1100 })
	d.fill("oopoo")
	d.configure(func(c *Config) { c.Diskless, c.Tiering, c.Compact = Diskless{}, Tiering{}, true })
	d.reopen(NopObserver{})
	if err := d.fetchError(2); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("a read without a resolver: %v", err)
	}
	if failed := d.store.CleanAll(); failed > 0 || d.cleaning.offset.Load() != 2 {
		t.Errorf("%d cleanings have failed, and the cleaned offset is %d", failed, d.cleaning.offset.Load())
	}
	if end, err := d.PointerEnd(); end != 3 {
		t.Errorf("the pointers end at %d, %v", end, err)
	}
}

func TestACorruptPointerIsNeitherFollowedNorOverlooked(t *testing.T) {
	const lengthAt, attributesAt, storageEpochAt = 11, 21, 68
	for bad := range protocol.Offset(2) {
		for _, at := range []int{lengthAt, attributesAt, storageEpochAt} {
			d := newDisklessLog(t)
			d.configure(func(c *Config) { c.IndexIntervalBytes, c.SegmentBytes = 0, 1100 })
			d.fill("ppppo")
			name := (*d.segments.Load())[0].Name()
			d.reopen(d)
			b := slices.Clone(bytesOf(t, d.disk, name))
			b[int(bad)*batch.PointerSize+at] ^= 0x40
			replaceBytes(t, d.disk, name, b)

			if _, err := d.OldestPointer(); !errors.Is(err, ErrCorrupt) || !errors.Is(d.fetchError(bad), ErrCorrupt) {
				t.Errorf("byte %d of pointer %d: oldest pointer: %v; read: %v", at, bad, err, d.fetchError(bad))
			}
			noError(t, d.SetTierState(TierState{End: 3}))
			d.wantOldest(1)
			if _, memory, err := d.fetch(ReadOptions{From: 3, MaxBytes: mib}); memory == nil {
				t.Errorf("byte %d of pointer %d: a later one is not resolved: %v", at, bad, err)
			}
		}
	}
}
