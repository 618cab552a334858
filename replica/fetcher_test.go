package replica

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ottla/protocol/config"
)

func TestACallWithNothingToTellWaitsForTheFlush(t *testing.T) {
	for name, then := range map[string]func(*station){
		"which comes":       func(b *station) { b.store.RunFlush() },
		"but not for a day": func(*station) { time.Sleep(linger) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
				f.produce(1, 1)
				s := f.brokers[2].Follow(1)
				if err := s.ApplyResponse(f.answer(2, 1, s.NextRequest(true))); err != nil {
					t.Fatal(err)
				}
				follower := fetcher{session: s, send: func([]byte) {}, waitsSince: time.Now()}
				if follower.sendRequests(); follower.inFlight != 0 {
					t.Fatal("it calls before the flush")
				}
				then(f.brokers[2])
				if follower.sendRequests(); follower.inFlight != 1 {
					t.Errorf("%d calls", follower.inFlight)
				}
			})
		})
	}
}

func TestTopicsInMemoryWaitForNobodysFlush(t *testing.T) {
	f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
	f.apply(setConfig(config.Topic, "t", "ottla.durability", "memory"))
	f.produce(1, 1)
	f.exchange(2, 1)
	s := f.brokers[2].sessions[1]
	if s.link.awaitedLog = f.part(2).log; s.isFlushing() { // it stands for a durable one that is not flushed yet
		t.Error("the next call waits")
	}
}

func TestASilentLeaderIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const answers = 100 // which take much longer than silence, together
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
		replies, calls := make(chan reply, maxInFlightRequests), 0
		follower := fetcher{session: f.brokers[2].Follow(1), replies: replies, send: func(body []byte) {
			if calls++; calls <= answers {
				r := reply{body: f.answer(2, 1, body)}
				time.AfterFunc(maxWait, func() { replies <- r })
			}
		}}
		if err := follower.run(t.Context()); !errors.Is(err, errSilent) || calls != answers+1 {
			t.Errorf("after %d calls: %v", calls, err)
		}
	})
}
