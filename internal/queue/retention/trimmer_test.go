package retention

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/state"
	"ottla/log"
	"ottla/protocol"
)

// fakeLog's earlier epochs end at offset 30, and its last five minutes start at 40.
type fakeLog struct {
	Log
	table protocol.Offset
}

func (l fakeLog) HeldFrom() protocol.Offset { return l.table }

func (fakeLog) EpochEnd(_, wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error) {
	return wanted, 30, nil
}

func (fakeLog) OffsetForArrival(int64) (protocol.Offset, error) { return 40, nil }

func TestTheLowestHoldKeepsTheRecords(t *testing.T) {
	const epoch = 5
	queue := map[string]string{"ottla.share.order": "key"}
	positions := map[string]string{"errors.deadletterqueue.topic.name": "dlq.b"}
	at := func(o protocol.Offset) state.Position { return state.Position{Unfinished: o, WrittenIn: epoch} }
	in := func(e protocol.LeaderEpoch) state.Position { return state.Position{Unfinished: 70, WrittenIn: e} }
	mayFinish := func(group, _ string) bool { return group != "x" }
	offsets := log.Offsets{LastStable: 90, HighWatermark: 100, Epoch: epoch}
	a := reader{"a", queue, at(80)}
	for name, c := range map[string]struct {
		readers []reader
		want    hold
	}{
		"no group":               {nil, hold{0, "no-queue", ""}},
		"only a plain group":     {[]reader{{"b", nil, at(80)}}, hold{0, "no-queue", ""}},
		"only a redrive":         {[]reader{{"ottla.redrive.b", queue, at(80)}}, hold{0, "no-queue", ""}},
		"a slower plain group":   {[]reader{a, {"b", nil, at(20)}}, hold{20, "unfinished", "b"}},
		"a faster plain group":   {[]reader{a, {"b", nil, at(999)}}, hold{80, "unfinished", "a"}},
		"only a denied queue":    {[]reader{{"x", queue, at(80)}}, hold{0, "denied", "x"}},
		"also a denied queue":    {[]reader{{"x", queue, at(80)}, a}, hold{0, "denied", "x"}},
		"no state yet":           {[]reader{a, {"b", queue, at(-1)}}, hold{0, "not-started", "b"}},
		"state without an epoch": {[]reader{a, {"b", queue, in(-1)}}, hold{0, "not-started", "b"}},
		"state of lost records":  {[]reader{a, {"b", queue, in(epoch - 1)}}, hold{30, "unfinished", "b"}},
		"state of a new leader":  {[]reader{a, {"b", queue, in(epoch + 1)}}, hold{0, "unavailable", ""}},
		"letters are positions":  {[]reader{a, {"b", positions, at(80)}}, hold{0, "dead-letters", "b"}},
		"a FIFO queue":           {[]reader{a, {"b.fifo", queue, at(80)}}, hold{40, "deduplication", "b.fifo"}},
		"an open transaction":    {[]reader{{"a", queue, at(100)}}, hold{90, "open-transaction", ""}},
		"a coordinator is away": {
			[]reader{a, {"b", queue, state.Position{Err: kerr.NotCoordinator}}}, hold{0, "unavailable", ""}},
	} {
		p := partition{log: fakeLog{table: log.NotHeld}, offsets: offsets}
		if got := p.firstHold(c.readers, mayFinish, time.Time{}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
	p := partition{log: fakeLog{table: 10}, offsets: offsets}
	if got := p.firstHold([]reader{a}, mayFinish, time.Time{}); got != (hold{10, "table", ""}) {
		t.Errorf("a slower table: got %+v", got)
	}
}

func TestAnotherBrokerReportsItsGroupsAndItsLoadingShards(t *testing.T) {
	other := New(Options{Groups: func(shard int32, _ []string, done func(map[string][]string, error)) {
		done(map[string][]string{"t": {"\xff"}}, map[int32]error{1: kerr.CoordinatorLoadInProgress}[shard])
	}})
	asker := New(Options{Remote: func(_ context.Context, _ protocol.BrokerID, req []byte) (body []byte, err error) {
		err = other.Serve(req, func(response []byte) { body = response })
		return body, err
	}})
	resp, err := asker.ask(t.Context(), 2, request{Shards: []int32{0}})
	if err != nil || resp.Error != "" || string(resp.Groups["t"][0]) != "\xff" {
		t.Errorf("got %+v, %v", resp, err)
	}
	if resp, err := asker.ask(t.Context(), 2, request{Shards: []int32{1, 0}}); err != nil || resp.Error == "" {
		t.Errorf("with a loading shard: got %+v, %v", resp, err)
	}
	for _, malformed := range []string{"", "{}", `{"shards":1}`} {
		if other.Serve([]byte(malformed), nil) == nil {
			t.Errorf("%q is accepted", malformed)
		}
	}
}
