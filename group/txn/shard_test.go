package txn

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// begun is a bench with a transaction of id "a" open in t-0.
func begun(t *testing.T) (*bench, instance) {
	b := newBench(t, Settings{MaxTimeout: time.Hour, AbortCheck: time.Hour, Expiry: time.Hour, ExpiryCheck: time.Hour, Patience: time.Second})
	var p instance
	b.c.decide("a", (&initialisation{timeoutMs: 60_000, known: instance{protocol.NoProducerID, protocol.NoProducerEpoch}}).initialised, func(t *transaction, err error) { p = instance{t.producer, t.epoch} })
	b.add(t, p)
	return b, p
}

func (b *bench) add(t *testing.T, p instance) {
	b.c.add("a", &addition{of: p, partitions: partitionsOf([]string{"t-0"}), version: 2}, func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
}

func (b *bench) end(p instance) {
	b.c.decide("a", (&completion{of: p, commit: true, version: 2}).ended, func(*transaction, error) {})
}

// What is decided while a new coordinator waits for its log to be committed is told when that is committed, too, and once.
func TestMarkersWaitForTheirDecision(t *testing.T) {
	b, p := begun(t)
	began := 0
	b.silent, b.told = true, func(*ending) { began++ }
	loaded := b.shard.Loaded(b.now)
	b.hold = true
	b.end(p)
	loaded.Committed()
	if began != 0 {
		t.Errorf("markers of a decision that is not committed")
	}
	b.commit()
	if began != 1 {
		t.Errorf("markers were begun %d times", began)
	}
}

// A request that has waited for too long is forgotten, though the transaction before it goes on.
func TestWhoHasWaitedIsForgotten(t *testing.T) {
	b, p := begun(t)
	b.silent = true
	b.end(p)
	answers := 0
	for range 3 {
		b.c.add("a", &addition{of: instance{p.producer, p.epoch + 1}, version: 2}, func(error) { answers++ })
	}
	b.advance(time.Minute)
	if answers != 3 || len(b.shard.waiting.byID) != 0 {
		t.Errorf("%d answers, %d ids are waited for", answers, len(b.shard.waiting.byID))
	}
}

// The key of a record has 16 bits for the length of an id: a longer one would be somebody else's.
func TestIDsThatAreTooLong(t *testing.T) {
	b, _ := begun(t)
	for n, want := range map[int]error{math.MaxInt16: nil, math.MaxInt16 + 1: kerr.InvalidRequest} {
		b.c.decide(strings.Repeat("x", n), (&initialisation{timeoutMs: 1, known: instance{protocol.NoProducerID, protocol.NoProducerEpoch}}).initialised, func(_ *transaction, err error) {
			if err != want {
				t.Errorf("%d bytes: %v, want %v", n, err, want)
			}
		})
	}
}

// Who asks for it is told which partitions a list is of.
func TestAListTellsWhatItCovers(t *testing.T) {
	b, _ := begun(t)
	b.shard.epoch = 7
	for _, ask := range []bool{false, true} {
		req, want := kmsg.NewPtrListTransactionsRequest(), 0
		if ask {
			askCovered(req)
			want = 1
		}
		b.c.Submit(protocol.Client{}, req, func(resp kmsg.Response) {
			if got := Covered(resp.(*kmsg.ListTransactionsResponse)); len(got) != want || ask && got[0] != 7 {
				t.Errorf("covers %v", got)
			}
		})
	}
}

func TestAStartingProducerGivesUpARetiredID(t *testing.T) {
	b, old := begun(t)
	start := func(known instance) (got instance, failed error) {
		i := initialisation{timeoutMs: 1000, known: known}
		i.retired = func(id protocol.ProducerID) bool { return id == old.producer }
		b.c.decide("a", i.initialised, func(t *transaction, err error) {
			if failed = err; err == nil {
				got = instance{t.producer, t.epoch}
			}
		})
		return got, failed
	}
	for epoch := range protocol.ProducerEpoch(2) {
		if got, err := start(instance{producer: protocol.NoProducerID}); got != (instance{old.producer + 1, epoch}) {
			t.Errorf("start %d after %v: %v, %v", epoch, old, got, err)
		}
		if _, err := start(old); err != kerr.ProducerFenced {
			t.Errorf("the old instance gets %v", err)
		}
	}
}
