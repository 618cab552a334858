package replica

import (
	"errors"
	"testing"
	"testing/synctest"

	"ottla/log"
	"ottla/protocol"
)

func TestReadsBelowTheLocalStartGoToTieredStorage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t)
		f.dropLocal(1, 3)
		for from := range protocol.Offset(6) {
			if at, err := f.firstOffset(1, from); at != from || err != nil {
				t.Errorf("from %d: offset %d, %v", from, at, err)
			}
		}
		l, err := f.brokers[1].LeaderLog(topicID("t"), 0, 1)
		f.must(err)
		if got, err := l.Read(1, make([]byte, 1<<10)); err != nil || header(got).BaseOffset != 1 {
			t.Errorf("a leadership reads %d bytes, %v", len(got), err)
		}

		var out log.ReadResult
		f.must(f.part(1).Read(log.ReadOptions{From: 4, CurrentEpoch: -1, LastFetchedEpoch: 0}, &out))
		if out.Diverging != (log.Diverging{Found: true, EndOffset: 3}) {
			t.Errorf("an epoch that is only in tiered storage: %+v", out.Diverging)
		}

		f.bucket.err = &log.PendingError{}
		_, readErr := f.firstOffset(1, 2)
		_, leadershipErr := l.Read(2, nil)
		if !errors.Is(readErr, f.bucket.err) || !errors.Is(leadershipErr, f.bucket.err) {
			t.Errorf("pending reads return %v and %v", readErr, leadershipErr)
		}
		if at, err := f.firstOffset(1, 3); at != 3 || err != nil {
			t.Errorf("a local read waits for the store: offset %d, %v", at, err)
		}
	})
}

func TestReadContinuesLocallyAfterACompactedGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t)
		f.must(f.remote(1).leader.Announce(log.TierState{End: 4, Cleaned: 4}))
		f.bucket.batches[2], f.bucket.batches[3] = nil, nil
		if at, err := f.firstOffset(1, 2); at != 4 || err != nil {
			t.Errorf("offset %d, %v", at, err)
		}
	})
}

func TestTieredStorageStandsInForCorruptLocalRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1)
		f.produceAt(1, 10)
		f.catchUp(1, 2)
		f.change(1, 1) // the high watermark no longer waits for the follower
		f.produceAt(1, 20, 30, 40)
		f.upload(1, 3)
		b := f.brokers[1]
		b.flip(t, b.segments(t)[0], int64(len(f.bucket.batches[0]))+payloadByte)
		f.part(1).log.MarkSuspect(1)
		b.store.Scrub()
		if f.part(1).Corruption() == nil {
			t.Fatal("the corruption is not found")
		}
		if at, err := f.firstOffset(1, 1); at != 1 || err != nil {
			t.Errorf("offset %d, %v", at, err)
		}
		f.catchUp(1, 2)
		f.expectLog("a follower passes the corrupt record", 2, 0, 3, 4)
	})
}

func (f *fleet) expectLookup(when string, ts int64, offset protocol.Offset, epoch protocol.LeaderEpoch) {
	f.t.Helper()
	if got, err := f.part(1).OffsetForTimestamp(ts, 0); err != nil || got.Offset != offset || got.LeaderEpoch != epoch {
		f.t.Errorf("%s: timestamp %d gives %+v, %v; want offset %d, epoch %d", when, ts, got, err, offset, epoch)
	}
}

func TestTimestampsAreFoundInBothTiers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t) // 10, 50, 30, 20, 40, 50
		f.dropLocal(1, 1)
		f.remote(1).onSearched = func() { f.dropLocal(1, 4) }
		f.expectLookup("local retention overtakes the search", 45, 1, 0)
		f.expectLookup("tiered", 5, 0, 0)
		f.expectLookup("too new", 51, -1, -1)
		f.expectLookup("in both tiers", maxTimestamp, 1, 0)
		f.produceAt(1, 60)
		f.expectLookup("local", 51, 6, 1)
		f.expectLookup("local", maxTimestamp, 6, 1)
		f.must(f.remote(1).leader.AdvanceLogStart(2))
		f.expectLookup("trimmed", 35, 4, 1)
		f.bucket.err = &log.PendingError{}
		for _, ts := range []int64{51, maxTimestamp} {
			if _, err := f.part(1).OffsetForTimestamp(ts, 0); !errors.Is(err, f.bucket.err) {
				t.Errorf("timestamp %d without the store: %v", ts, err)
			}
		}
	})
}

func TestSpecialTimestampsOfTieredStorage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		f.apply(topic("t", 1)...)
		f.produceAt(1, 10, 20, 30)
		f.change(1, 1)
		f.produceAt(1, 40, 50)
		f.expectLookup("not tiered", earliestLocal, 0, 0)
		f.expectLookup("not tiered", latestTiered, -1, -1)
		f.expectLookup("not tiered", earliestPendingUpload, -1, -1)
		f.apply(tieredConfig("true"))
		f.expectLookup("nothing uploaded", latestTiered, -1, -1)
		f.expectLookup("nothing uploaded", earliestPendingUpload, 0, 0)
		f.upload(1, 3)
		f.dropLocal(1, 3)
		f.expectLookup("uploaded", earliestLocal, 3, 1)
		f.expectLookup("uploaded", latestTiered, 2, 0)
		f.expectLookup("uploaded", earliestPendingUpload, 3, 1)
		f.must(f.remote(1).leader.AdvanceLogStart(4))
		f.expectLookup("deleted", latestTiered, 2, -1)
		f.expectLookup("deleted", earliestPendingUpload, 4, 1)
	})
}
