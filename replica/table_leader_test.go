package replica

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

func (f *fleet) tableLeader(id protocol.BrokerID) *TableLeader {
	f.t.Helper()
	l, err := f.brokers[id].TableLeader(topicID("t"), 0)
	f.must(err)
	return l
}

// expectScan checks the base offsets that broker 1 visits within a minute. Invisible ones are in parentheses.
func (f *fleet) expectScan(from, to protocol.Offset, want string, wantErr error) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	var seen []string
	err := f.tableLeader(1).Scan(ctx, from, to, func(h batch.Header, _ []byte, visible bool) bool {
		seen = append(seen, fmt.Sprintf(map[bool]string{true: "%d", false: "(%d)"}[visible], h.BaseOffset))
		return true
	})
	f.expectError("the scan", err, wantErr)
	if got := strings.Join(seen, " "); got != want {
		f.t.Errorf("the scan from %d to %d visits %q, want %q", from, to, got, want)
	}
}

func TestScanHidesAbortedBatchesWhereverItStarts(t *testing.T) {
	for _, segmentBytes := range []string{"100", "250", "10000"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 1)
			f.static = map[string]string{"log.segment.bytes": segmentBytes}
			f.apply(topic("t", 1)...)
			p, info := f.part(1), &log.AppendInfo{}
			write := func(id protocol.ProducerID) {
				b := batch.NewBuilder()
				b.ProducerID, b.ProducerEpoch, b.Transactional = id, 0, true
				b.Add(1, nil, nil)
				guard, err := p.log.StartVerification(&batch.Header{ProducerID: id, BaseSequence: protocol.NoSequence})
				f.must(err)
				f.must(p.Append(b.Build(nil), 1, log.AppendOptions{Origin: log.Internal, Guard: guard}, info))
			}
			end := func(id protocol.ProducerID, commit bool) {
				f.must(p.endIn(0, log.TransactionEnd{ProducerID: id, Commit: commit}, false, info))
			}
			write(7)
			write(8)
			write(7)
			end(7, false)
			write(7)
			end(8, true)
			end(7, true)
			write(9)
			f.produce(1, 1)
			want := strings.Fields("(0) 1 (2) (3) 4 (5) (6)")
			for from := range protocol.Offset(8) {
				for to := from; to < 8; to++ {
					f.expectScan(from, to, strings.Join(want[from:to], " "), nil)
				}
			}
			f.expectScan(0, 9, "", kerr.OffsetNotAvailable)
		})
	}
}

func TestScanWaitsForTieredStorageAndPassesOnlyRealGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t)
		f.dropLocal(1, 4)
		f.bucket.batches[1], f.bucket.batches[3] = nil, nil
		f.bucket.err = errStoreDown
		f.expectScan(0, 6, "", errStoreDown)
		ready := make(chan struct{})
		f.bucket.err = &log.PendingError{Ready: ready}
		f.expectScan(0, 6, "", context.DeadlineExceeded)
		go func() {
			synctest.Wait()
			f.bucket.err = nil
			close(ready)
		}()
		f.expectScan(0, 6, "0 2 4 5", nil)
		f.expectScan(3, 4, "", nil)
		f.must(f.remote(1).leader.AdvanceLogStart(2))
		f.expectScan(0, 6, "", kerr.OffsetOutOfRange)
	})
}

func TestScanStopsAtACorruptBatch(t *testing.T) {
	for _, at := range []int64{baseOffsetByte, leaderEpochByte, magicByte, payloadByte} {
		synctest.Test(t, func(t *testing.T) {
			f := onThree(t)
			b := f.brokers[1]
			b.flip(t, b.segments(t)[1], at)
			f.expectScan(0, 10, "0 1 2", log.ErrCorrupt)
			f.expectScan(3, 10, "", log.ErrCorrupt)
		})
	}
}

func TestScanEndsWithItsLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		l, visited := f.tableLeader(1), 0
		err := l.Scan(t.Context(), 0, 10, func(batch.Header, []byte, bool) bool {
			if visited++; visited == 2 {
				f.change(2, 1, 2, 3)
			}
			f.change(1, 1, 2, 3) // the first time, the leadership goes on in a new epoch
			return true
		})
		if f.expectError("the scan", err, kerr.NotLeaderForPartition); visited != 2 {
			t.Errorf("%d batches were visited", visited)
		}
		_, err = l.Offsets()
		f.expectError("the offsets", err, kerr.NotLeaderForPartition)
		_, _, err = f.tableLeader(1).EpochEnd(99)
		f.expectError("a future epoch", err, kerr.NotLeaderForPartition)
	})
}

func TestScanAllocatesNothingPerBatch(t *testing.T) {
	f := newFleet(t, 1)
	f.apply(topic("t", 1)...)
	for range 500 {
		f.produce(1, 1)
	}
	l, last := f.tableLeader(1), protocol.NoOffset
	allocs := testing.AllocsPerRun(20, func() {
		f.must(l.Scan(t.Context(), 0, 500, func(h batch.Header, _ []byte, _ bool) bool {
			last = h.BaseOffset
			return last < 450
		}))
	})
	if allocs > 10 || last != 450 { // the race detector empties pools
		t.Errorf("a scan up to offset %d allocates %v times", last, allocs)
	}
}
