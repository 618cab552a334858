package log

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

func TestOnlyOurOwnRecentPointersAreAppended(t *testing.T) {
	d := newDisklessLog(t)
	pointer := d.upload(records(1000, "v"))
	d.accepted = 2
	var info AppendInfo
	for origin, want := range map[Origin]error{
		Client: kerr.InvalidRecord, Internal: kerr.InvalidRecord, Pointer: kerr.NotEnoughReplicas,
	} {
		d.configure(func(c *Config) { c.Mirror.Name = "" })
		produced := d.Append(pointer, AppendOptions{Origin: origin}, &info)
		d.configure(func(c *Config) { c.Mirror.Name = "m" })
		_, copied := d.AppendCopied(pointer, AppendOptions{Origin: origin}, &info)
		if !errors.Is(produced, want) || !errors.Is(copied, want) {
			t.Errorf("origin %d: produced: %v; copied: %v; want %v", origin, produced, copied, want)
		}
	}

	batch.Place(pointer, 1, 0)
	noError(t, d.Append(slices.Concat(d.objects[0], pointer), AppendOptions{Origin: Replica}, &info))
	if info.BaseOffset != 0 || info.NextOffset != 2 || info.Bytes != 2*len(d.objects[0]) || len(d.Bases()) != 2 {
		t.Errorf("a follower appends %+v to the segments %v", info, d.Bases())
	}
}

func TestTheRecordsOfAPointerCannotBeDecoded(t *testing.T) {
	pointer := newDisklessLog(t).upload(records(1000, "v"))
	_, read := batch.NewReader(pointer, mib)
	_, recompressed := batch.Recompress(pointer, batch.Gzip, 1, mib)
	_, _, found := batch.Find(pointer, func(*batch.Record) bool { return true }, mib)
	for i, err := range []error{read, recompressed, found} {
		if err == nil || !strings.Contains(err.Error(), "is a pointer") {
			t.Errorf("decoder %d: %v", i, err)
		}
	}
}

func TestTheLeaderStampsTheAppendTimeOnAPointer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisklessLog(t)
		d.configure(func(c *Config) { c.Timestamps.LogAppendTime, c.Recompress, c.Codec = true, true, batch.Snappy })
		var h batch.Header
		var info AppendInfo
		b, err := d.Prepare(records(1000, "v"), &h, nil, &info)
		noError(t, err)
		d.objects = append(d.objects, b)
		time.Sleep(time.Second)
		pointer := batch.AppendPointer(nil, h, batch.SharedObject{}, int32(len(b)), 0)
		noError(t, d.Append(pointer, AppendOptions{Origin: Pointer}, &info))
		_, b, err = d.fetch(ReadOptions{MaxBytes: mib})
		noError(t, errors.Join(err, batch.ParseHeader(b, &h)))
		if h.MaxTimestamp != nowMs() || info.LogAppendTime != nowMs() || h.Attributes.Codec() != batch.Snappy {
			t.Errorf("appended %+v, read %+v", info, h)
		}
	})
}

type refusing struct{ reason error }

func (r refusing) Check(_, _ []byte, _ batch.Headers) error { return r.reason }

func TestPrepareLetsARetryPassThatTheCheckerRefuses(t *testing.T) {
	for _, reason := range []error{errors.New("unknown schema"), batch.ErrUndecided} {
		d, b := newDisklessLog(t), batch.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = 7, 0, 0
		b.Add(1000, nil, []byte("v"))
		sent := b.Build(nil)
		var info AppendInfo
		if _, err := d.Prepare(sent, new(batch.Header), refusing{reason}, &info); err == nil {
			t.Errorf("%v: a new batch passes", reason)
		}
		d.produce(sent)
		retry, err := d.Prepare(sent, new(batch.Header), refusing{reason}, &info)
		if err != nil || len(info.RecordErrors) > 0 || !d.produce(retry).Duplicate {
			t.Errorf("%v: the retry gets %+v, %v", reason, info, err)
		}
	}
}

func TestBytesBetweenFollowsAGrowingSegmentOfPointers(t *testing.T) {
	d := newDisklessLog(t)
	for range 3 {
		size, end := d.fill(strings.Repeat("ppppo", 13)), d.LogEndOffset()
		for from := range end {
			if got, err := d.BytesBetween(from, end); got != int64(end-from)*int64(size) {
				t.Fatalf("%d bytes from %d to %d, in batches of %d: %v", got, from, end, size, err)
			}
		}
	}
}

func TestExpiredPointersCountUntilTheTieredEndHasPassedThem(t *testing.T) {
	d := newDisklessLog(t)
	size := d.fill("p")
	noError(t, retention{d.Log}.roll(d.active(), nowMs()))
	d.epoch = 2
	d.fill("pp")
	d.configure(func(c *Config) { c.RetentionBytes = 2 * int64(size) })
	d.store.retain()
	wantOffsets(t, d.Log, 1, 1, 3)
	d.wantOldest(1)

	noError(t, d.SetTierState(TierState{End: 1}))
	d.wantOldest(2)
	if d.store.retain(); len(d.Bases()) != 1 {
		t.Errorf("the segments %v are left", d.Bases())
	}
	noError(t, d.SetTierState(TierState{End: 3}))
	d.wantOldest(NoPointer)
}

func TestTieredPointersGoWithoutLocalRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisklessLog(t)
		d.fill("opp")
		for _, localStart := range []protocol.Offset{0, 3, 3, 3} { // later ordinary records stay
			noError(t, d.SetTierState(TierState{End: d.LogEndOffset()}))
			time.Sleep((pointerRetentionMs + 1) * time.Millisecond)
			d.store.retain()
			if d.fill("o"); d.Bases()[0] != localStart || d.LogStartOffset() != 0 {
				t.Errorf("segments %v, want the first at %d; log start %d", d.Bases(), localStart, d.LogStartOffset())
			}
		}
	})
}

func TestVerifyCountsPointers(t *testing.T) {
	d := newDisklessLog(t)
	d.fill("opop")
	noError(t, d.store.Close())
	v, err := Verify(d.disk, "d")
	noError(t, err)
	if all := v.Partitions[0].Findings; len(all) != 1 || !strings.HasPrefix(all[0].Problem, "2 batches are pointers") {
		t.Errorf("findings %+v", all)
	}
}
