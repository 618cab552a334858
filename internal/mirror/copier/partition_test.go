package copier

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/log/producer"
	"ottla/protocol"
)

func levelWorld() *world {
	w := newWorld(1)
	w.produce(3)
	w.settle()
	return w
}

func expectText[S ~string](t *testing.T, got S, want string) {
	t.Helper()
	if !strings.Contains(string(got), want) || want == "" && got != "" {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func TestWithheldRecordsAreNoGap(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		w := levelWorld()
		w.p.cursor.compacted = compacted
		w.produce(5)
		for range 100 {
			r := w.answer(w.p.cursor.query())
			if !compacted || w.p.cursor.stage == copying {
				r.data = nil
			}
			w.tick(w.listing(), r)
		}
		if err := w.p.problem(w.copy.Offsets(), w.now); err != errWithheld {
			t.Fatalf("the problem is %v", err)
		}
		w.settle()
		w.expectCopied(t)
	}
}

func TestASlowReadOfAWholeCompactedLogIsNoGap(t *testing.T) {
	w := newWorld(1)
	w.produce(5)
	for range 50 {
		w.tick(w.listing(), reply{high: w.high})
	}
	w.settle()
	w.expectCopied(t)
}

func TestStaleMetadataStopsNoPartitionThatItsLeaderServes(t *testing.T) {
	for _, stale := range []listing{{err: kerr.UnknownTopicOrPartition}, {route: route{address: "deposed"}}} {
		w := newWorld(0)
		w.elect()
		for range 10 {
			w.produce(1)
			w.run(20)
			w.p.locate(stale, w.now, w.now)
		}
		w.expectCopied(t)
	}
}

func TestARestartedSourceMayLackItsTopicsForLong(t *testing.T) {
	w := levelWorld()
	for range 200 {
		w.tick(listing{err: kerr.UnknownTopicOrPartition, partial: true}, reply{err: kerr.UnknownTopicOrPartition})
	}
	w.settle()
	w.expectCopied(t)
}

func TestARecreationIsFoundAfterTheLastBatchHasLeftTheLocalLog(t *testing.T) {
	w := newWorld(0)
	w.transact("rm")
	w.settle()
	w.copy.batches, w.source = nil, memoryLog{}
	w.tick(w.listing(), reply{err: kerr.UnknownTopicOrPartition})
	w.transact("rrm")
	w.settle()
	expectText(t, w.p.health.stop, "other records below offset 2")
}

func TestWithoutTopicIDsOnlyAnObservedLogStartMayPassTheRecords(t *testing.T) {
	outage := func(w *world) { w.tick(w.listing(), reply{err: kerr.NetworkException}) }
	for name, c := range map[string]struct {
		before func(*world)
		stops  bool
	}{
		"outage":     {outage, true},
		"restart":    {(*world).lead, true},
		"silence":    {func(w *world) { w.now = w.now.Add(patience) }, true},
		"in contact": {func(*world) {}, false},
		"paced":      {func(w *world) { w.p.peeked(reply{err: kerr.OffsetOutOfRange, start: w.high + 1}, w.now) }, false},
		"empty copy": {func(w *world) { w.source.start = w.high; w.settle(); outage(w) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			for ids := range uint64(2) {
				w := newWorld(ids)
				w.produce(3)
				w.settle()
				c.before(w)
				held := w.copy.Offsets()
				w.produce(5)
				w.source.start = held.LogEnd + 1
				w.settle()
				if ids == 1 || !c.stops {
					w.expectCopied(t)
					continue
				}
				expectText(t, w.p.health.stop, "Without topic ids")
				if now := w.copy.Offsets(); now != held {
					t.Fatalf("the copy had %+v, and has %+v", held, now)
				}
			}
		})
	}
}

func TestAnEpochThatTheSourceHasForgottenIsNoDivergence(t *testing.T) {
	w := levelWorld()
	w.tick(w.listing(), reply{diverged: true, epochEnd: w.high})
	if q := w.p.cursor.query(); !w.p.fetchable() || q.lastEpoch != -1 {
		t.Fatalf("stop %q, next query %+v", w.p.health.stop, q)
	}
}

func TestRetentionIsWarnedOfOnlyIfItOvertakesTheCopy(t *testing.T) {
	w := newWorld(1)
	for _, want := range []string{"", "before they were copied"} {
		w.produce(5)
		w.source.start = w.source.end - 1
		w.settle()
		expectText(t, w.p.warning(w.now).text, want)
	}
}

func TestCompactionIsWarnedOfOnlyAfterALongAbsence(t *testing.T) {
	for away, want := range map[time.Duration]string{time.Hour: "", 25 * time.Hour: "tombstones"} {
		w := levelWorld()
		w.produce(5)
		w.compact(func(o protocol.Offset) bool { return o == w.copy.end })
		w.now = w.now.Add(away)
		w.settle()
		expectText(t, w.p.warning(w.now).text, want)
	}
}

func TestATransactionThatOnlyTheSourceHasEndedStopsTheCopy(t *testing.T) {
	w := levelWorld()
	w.copy.open = []producer.Info{{TxnFirst: 1}}
	for range 200 {
		w.tick(w.listing(), reply{start: 2, stable: 2, high: w.high})
	}
	expectText(t, w.p.health.stop, "")
	w.settle()
	expectText(t, w.p.health.stop, "marker of the transaction at offset 1")
}

func TestLagIsTheAgeOfWhatIsCommitted(t *testing.T) {
	w := newWorld(1)
	expect := func(committed protocol.Offset, later time.Duration, least, most int64) {
		t.Helper()
		if lag := w.p.lagMs(committed, w.now.Add(later)); lag < least || lag > most {
			t.Fatalf("the lag is %d ms, not %d to %d", lag, least, most)
		}
	}
	expect(0, 0, api.Unknown, api.Unknown)
	w.settle()
	expect(0, time.Second, 0, 0)
	expect(0, time.Minute, 60_000, 60_000)
	w.copy.stuck = true
	for range 200 {
		w.produce(1)
		w.run(1)
	}
	expect(0, 0, 100_000, 100_000)
	expect(w.source.batches[100].BaseOffset, 0, 50_000, 65_000)
}

func TestFetchingWaitsForTheHighWatermark(t *testing.T) {
	w := levelWorld()
	w.p.window.appended(windowBytes, 1)
	w.p.window.appended(windowBytes, 2)
	for _, w.copy.stuck = range []bool{true, false} {
		if delay := w.p.delay(w.now); delay > 0 != w.copy.stuck {
			t.Fatalf("stuck: %t, delay %v", w.copy.stuck, delay)
		}
	}
}

func TestAFreezeDropsAFetchInFlightUntilTheVersionChanges(t *testing.T) {
	w := levelWorld()
	c := &Copier{
		byID:   map[protocol.TopicIDPartition]*partition{w.p.id: w.p},
		frozen: map[protocol.TopicIDPartition]protocol.Offset{},
	}
	l, q := &lane{copier: c}, w.p.cursor.query()
	w.produce(1)
	c.Freeze(w.p.id, 5)                                     // the copier has yet to see that version
	for _, version := range []protocol.Offset{4, 5, 6, 7} { // the last reply is a duplicate
		w.topic.Version = version
		if end := w.p.take(l, q, w.answer(q), w.now); end > 0 != (version == 6) {
			t.Fatalf("version %d: appended up to %d", version, end)
		}
	}
}

func TestASessionCarriesOnlyChanges(t *testing.T) {
	s := session{incremental: true}
	var asks []ask
	answered := kmsg.FetchResponseTopic{Topic: "t"}
	for i := range int32(3) {
		p := newPartition(protocol.TopicIDPartition{Partition: i}, &state.Topic{Name: "t"}, &memoryLog{}, time.Time{})
		asks = append(asks, ask{p: p, query: query{stage: copying, lastEpoch: -1}})
		answered.Partitions = append(answered.Partitions, kmsg.FetchResponseTopicPartition{Partition: i, HighWatermark: 9})
	}
	if v := s.request(asks, 1).MaxVersion(); v != lastVersionByName {
		t.Fatalf("version %d without topic ids", v)
	}
	s.receive(&kmsg.FetchResponse{SessionID: 7, Topics: []kmsg.FetchResponseTopic{answered}})
	asks[1].offset++
	req := s.request(asks[:2], 1)
	if req.SessionID != 7 || req.SessionEpoch != 1 || len(req.Topics[0].Partitions) != 1 || len(req.ForgottenTopics) != 1 {
		t.Fatalf("request %+v", req.FetchRequest)
	}
	s.receive(&kmsg.FetchResponse{SessionID: 7})
	for _, throttled := range []bool{false, true} {
		if r, ok := s.reply(asks[0].p, throttled); ok == throttled || r.high != 9 {
			t.Fatalf("throttled: %t, reply %+v, %t", throttled, r, ok)
		}
	}
}

func TestACauseIsLoggedOnce(t *testing.T) {
	var out bytes.Buffer
	var n notices
	for range 3 {
		for i := range int32(100) {
			n.add("t", i, noticeOf(errSilent))
		}
		n.flush(slog.New(slog.NewTextHandler(&out, nil)))
	}
	if strings.Count(out.String(), "\n") != 1 {
		t.Fatal(out.String())
	}
	expectText(t, out.String(), "partitions=100")
}
