package replica

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

func TestMirroredGapsAreReplicatedAndRecovered(t *testing.T) {
	gaps := []protocol.Offset{0, 0, 0, 1, 1000, math.MaxInt32 - 2, math.MaxInt32, 1 << 40}
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, m := mirroredFleet(t, "max.message.bytes", "70", "compression.type", "gzip",
					"cleanup.policy", "compact")
				rng := rand.New(rand.NewPCG(seed, 0))
				var all []byte
				var next protocol.Offset
				for range 3 {
					var fetched []byte
					for range 1 + rng.IntN(4) {
						next += gaps[rng.IntN(len(gaps))] + 2
						fetched = append(fetched, sourceBatch(next-2, "a=1", strings.Repeat("b", rng.IntN(2)*300))...)
					}
					whole := len(fetched)
					fetched = append(fetched, sourceBatch(next, "cut=off")[:rng.IntN(70)]...)
					f.must(m.Append(fetched, log.Arrival{}, false))
					all = append(all, fetched[:whole]...)
					f.commitAll()
				}
				if h, ok, err := m.HeaderAt(next - 1); !ok || h.BaseOffset != next-2 || h.LeaderEpoch != m.Offsets().Epoch {
					t.Errorf("the last batch is %+v, error %v", h, err)
				}
				if got := f.part(1).bytesIn.Load(); got != int64(len(all)) {
					t.Errorf("counted %d of %d bytes", got, len(all))
				}
				f.expectSoundAfterPowerLoss(all)
			})
		})
	}
}

func TestOffsetsContinueFromATrimmedSourceAfterAFailover(t *testing.T) {
	for _, start := range []protocol.Offset{1, 5000, 1 << 33, 1 << 50} {
		synctest.Test(t, func(t *testing.T) {
			f, m := mirroredFleet(t)
			f.must(m.FollowLogStart(start))
			f.must(f.part(1).log.Flush())
			if o := m.Offsets(); o.HighWatermark != 0 {
				t.Errorf("before the follower has the new end: %+v", o)
			}
			if start == 1<<50 {
				f.expectGapQuestioned()
			}
			f.commitAll()
			for id := range f.brokers {
				f.expectLog("committed", id, start, start, start)
				if gaps := f.part(id).log.MayHaveGaps(); gaps != (start == 1<<50) {
					t.Errorf("start %d: broker %d expects gaps: %t", start, id, gaps)
				}
			}
			f.promote(int64(start))
			f.expectSoundAfterPowerLoss(nil)
			f.change(2, 2)
			if base := f.part(2).mustAppend(t, 1, 1).BaseOffset; base != start {
				t.Errorf("the first local record has offset %d, want %d", base, start)
			}
		})
	}
}

func TestLogStartInsideABatchAndBeyondAnOpenTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := mirroredFleet(t)
		f.must(m.Append(producerBatch(0, 7, true), log.Arrival{}, false))
		straddling := sourceBatch(100, "a=1", "b=2", "c=3")
		f.must(m.FollowLogStart(100))
		f.must(m.Append(straddling, log.Arrival{}, false))
		f.must(m.FollowLogStart(102))
		f.commitAll()
		if o := m.Offsets(); o.LogStart != 102 || o.LastStable != 103 {
			t.Errorf("the offsets are %+v", o)
		}
		f.expectSoundAfterPowerLoss(straddling)
	})
}

func TestEitherTheCopierOrLocalWritersAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := mirroredFleet(t, "min.insync.replicas", "2", "retention.ms", "1", "retention.bytes", "1")
		p, info := f.part(1), &log.AppendInfo{}
		f.must(m.Append(slices.Concat(producerBatch(0, 7, true), producerBatch(1, 8, false)), log.Arrival{}, false))
		f.commitAll()
		f.must(m.SkipTo(10))
		f.expectGapQuestioned()
		f.commitAll()
		for _, origin := range []log.Origin{log.Client, log.Internal} {
			err := p.Append(records(1), 1, log.AppendOptions{Origin: origin}, info)
			f.expectError("a local append", err, kerr.PolicyViolation)
			if !strings.Contains(err.Error(), "ottla mirror promote old t") {
				t.Errorf("the refusal names no way out: %v", err)
			}
		}
		f.expectError("a marker", p.EndTransaction(log.TransactionEnd{ProducerID: 7}, info), kerr.PolicyViolation)
		_, err := m.AbortOpenTransactions()
		f.expectError("an abort without force", err, kerr.PolicyViolation)
		_, err = p.DeleteRecords(1)
		f.expectError("DeleteRecords", err, kerr.PolicyViolation)
		f.expectError("an overlap", m.Append(sourceBatch(9, "a", "b"), log.Arrival{}, false), kerr.OffsetOutOfRange)
		corrupt := sourceBatch(10, "a=1")
		corrupt[len(corrupt)-2]++
		f.expectError("a wrong CRC", m.Append(corrupt, log.Arrival{}, false), kerr.CorruptMessage)
		f.insync(1)
		f.expectError("a small ISR", m.Append(sourceBatch(10, "a"), log.Arrival{}, false), kerr.NotEnoughReplicas)
		f.insync(1, 2)
		f.brokers[1].store.Retain()
		f.expectLog("mirrored", 1, 0, 0, 10)

		f.promote(10)
		f.expectError("a late copy", m.Append(sourceBatch(10, "a"), log.Arrival{}, false), kerr.PolicyViolation)
		f.expectError("a late log start", m.FollowLogStart(1), kerr.PolicyViolation)
		if f.must(p.Append(producerBatch(0, 8, false), 1, log.AppendOptions{}, info)); info.BaseOffset != 1 {
			t.Errorf("a retry across the promotion got %+v", info)
		}
		f.brokers[1].store.Retain()
		f.expectLog("promoted", 1, 10, 10, 10)
	})
}

func TestCopiedProducerIDsLeaveSpaceForNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ids = 100_000
		f, m := mirroredFleet(t, "segment.bytes", "100000000")
		var all []byte
		for id := range protocol.ProducerID(ids) {
			all = append(all, producerBatch(protocol.Offset(id), id, false)...)
		}
		f.must(m.Append(all, log.Arrival{}, true))
		f.promote(ids)
		f.must(f.part(1).Append(producerBatch(0, ids, false), 1, log.AppendOptions{}, &log.AppendInfo{}))
	})
}

func TestAwaitCopiedSucceedsOnlyThroughTheSourcesRecords(t *testing.T) {
	copySecond := func(f *fleet, m *MirroredLeader) {
		f.must(m.Append(sourceBatch(1, "a"), log.Arrival{}, false))
		f.commitAll()
	}
	for name, c := range map[string]struct {
		then func(*fleet, *MirroredLeader)
		want error
	}{
		"copied":              {copySecond, nil},
		"copied and promoted": {func(f *fleet, m *MirroredLeader) { copySecond(f, m); f.promote(2) }, nil},
		"a new leader":        {func(f *fleet, _ *MirroredLeader) { f.change(2, 2) }, kerr.NotLeaderForPartition},
		"promoted before":     {func(f *fleet, _ *MirroredLeader) { f.promote(1) }, kerr.NotLeaderForPartition},
		"a local record": {func(f *fleet, _ *MirroredLeader) {
			f.promote(1)
			f.produce(1, 1)
			f.commitAll()
		}, kerr.NotLeaderForPartition},
		"an abort marker": {func(f *fleet, m *MirroredLeader) {
			f.apply(mirrorPhase(phasePromoting, true))
			f.expectError("a late copy", m.Append(sourceBatch(1, "a"), log.Arrival{}, false), kerr.PolicyViolation)
			n, err := m.AbortOpenTransactions()
			if f.commitAll(); n != 1 || m.Offsets().LastStable != 2 {
				f.t.Fatalf("aborted %d transactions, error %v", n, err)
			}
			if end, aborted, err := f.mirrored(1).CopiedEnd(); end != 1 || aborted != 1 {
				f.t.Errorf("the copy ends at %d before %d markers, error %v", end, aborted, err)
			}
		}, kerr.NotLeaderForPartition},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, m := mirroredFleet(t)
			f.must(m.Append(producerBatch(0, 7, true), log.Arrival{}, false))
			early := make(chan error, 1)
			go func() { early <- m.AwaitCopied(t.Context(), 2) }()
			synctest.Wait()
			c.then(f, m)
			f.expectError(name+", while waiting", <-early, c.want)
			f.expectError(name, m.AwaitCopied(t.Context(), 2), c.want)
		})
	}
}

func TestCompactionStaysBehindTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := mirroredFleet(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0",
			"delete.retention.ms", "1000", "internal.segment.bytes", "100")
		copyRecords := func(pairs ...string) {
			for _, pair := range pairs {
				f.must(m.Append(sourceBatch(m.Offsets().LogEnd, pair), log.Arrival{}, false))
			}
			f.commitAll()
		}
		expectKept := func(compacted int64, want ...protocol.Offset) {
			t.Helper()
			topic := topicID("t")
			f.apply(record.Of(&record.MirrorPartition{TopicId: topic[:], CompactedBelow: compacted}))
			for id, b := range f.brokers {
				b.store.CleanAll()
				var got []protocol.Offset
				for rest := f.checkedBatches(id); len(rest) > 0; rest = rest[header(rest).Size():] {
					got = append(got, header(rest).BaseOffset)
				}
				if !slices.Equal(got, want) {
					t.Errorf("compacted below %d: broker %d has %v, want %v", compacted, id, got, want)
				}
			}
		}
		copyRecords("a=1", "b=1", "a", "b=2", "c=1")
		expectKept(0, 0, 1, 2, 3, 4)
		expectKept(3, 1, 2, 3, 4)
		time.Sleep(time.Hour)
		expectKept(4, 2, 3, 4) // the source may have got this far before the tombstone's horizon
		if m.AwaitsCompaction() {
			t.Error("the cleaner waits although only the active segment is dirty")
		}
		copyRecords("d=1", "e=1")
		expectKept(6, 3, 4, 5, 6)
	})
}

func TestFutureTimestampsDropNoTombstoneBeforeTheSourceDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := mirroredFleet(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0",
			"delete.retention.ms", "1000", "internal.segment.bytes", "100")
		for offset, key := range []string{"a", "b", "c", "d"} {
			b := batch.NewBuilder()
			b.BaseOffset = protocol.Offset(offset)
			b.Add(time.Now().Add(24*time.Hour).UnixMilli(), []byte(key), nil)
			f.must(m.Append(b.Build(nil), log.Arrival{}, false))
		}
		f.commitAll()
		for _, compacted := range []int64{2, 3} {
			topic := topicID("t")
			f.apply(record.Of(&record.MirrorPartition{TopicId: topic[:], CompactedBelow: compacted}))
			for id, b := range f.brokers {
				b.store.CleanAll()
				if first := header(f.checkedBatches(id)); first.BaseOffset != 0 || !first.Attributes.DeleteHorizon() {
					t.Errorf("compacted below %d: broker %d begins with %+v", compacted, id, first)
				}
			}
			time.Sleep(time.Hour)
		}
	})
}

func TestTieredStorageLeavesLostMarkersToTheMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, m := mirroredFleet(t)
		f.apply(tieredConfig("true"))
		f.must(m.Append(producerBatch(0, 7, true), log.Arrival{}, false))
		f.commitAll()
		f.insync(1)
		f.change(2, 2)
		f.must(f.remote(2).leader.Confirm(nil, []log.TransactionEnd{{ProducerID: 7, Commit: true}}))
		if o := f.mirrored(2).Offsets(); o.LogEnd != 1 || o.LastStable != 0 {
			t.Errorf("the offsets are %+v", o)
		}
	})
}
