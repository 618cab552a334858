package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/meta/mirror/api"
)

// writeRounds has a new producer write to the source's topic t, each time to the next of its partitions.
func (r *mirrorRig) writeRounds(partitions, rounds int, pause time.Duration, stamp func() time.Time) {
	for i := range rounds {
		time.Sleep(pause)
		cl := r.source.all.client(r.t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		record := &kgo.Record{Topic: "t", Partition: int32(i % partitions), Timestamp: stamp()}
		if err := cl.ProduceSync(r.t.Context(), record).FirstErr(); err != nil {
			r.t.Error(err)
		}
		cl.Close()
	}
}

// writeBusily writes to the topic t twice a second, and changes the partition every ten seconds.
func (s *mirrorSide) writeBusily(partitions int, length time.Duration) {
	cl := s.all.client(s.t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	for i := range int(length / (500 * time.Millisecond)) {
		record := &kgo.Record{Topic: "t", Partition: int32(i / 20 % partitions)}
		if err := cl.ProduceSync(s.t.Context(), record).FirstErr(); err != nil {
			s.t.Error(err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func TestPromotionWaitsForASlowProducerAcrossRestarts(t *testing.T) {
	longAgo := func() time.Time { return time.UnixMilli(1) }
	for name, c := range map[string]struct {
		nodes int
		stamp func() time.Time
	}{"by its timestamps": {1, time.Now}, "by what other brokers remember": {3, longAgo}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := forwardingRig(t, c.nodes, 3)
				r.writeRounds(3, 3, time.Minute, c.stamp)
				time.Sleep(2 * time.Second)
				status := r.must(api.Request{Op: api.Describe}).Mirrors[0]
				if blockers := fmt.Sprint(status.Topics[0].Blockers); !strings.Contains(blockers, "pauses of about") {
					t.Errorf("the blockers are %s", blockers)
				}
				for i := range c.nodes {
					time.Sleep(15 * time.Second)
					r.target.restart(i)
				}
				r.awaitCaughtUp()
				r.expectCommandRefused(api.Request{Op: api.Promote}, "topic t", "last at", "promote after")
				time.Sleep(2 * time.Minute)
				r.must(api.Request{Op: api.Promote})
			})
		})
	}
}

func TestABusyProducerDoesNotHideASlowOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 3)
		go r.writeRounds(3, 3, 20*time.Second, time.Now)
		r.source.writeBusily(3, 65*time.Second)
		r.expectCommandRefused(api.Request{Op: api.Promote}, "pauses of about 20s", "--ignore-slow-producers")
		status := r.must(api.Request{Op: api.Promote, IgnoreSlowProducers: true}).Mirrors[0]
		if status.Topics[0].Forced || !strings.Contains(fmt.Sprint(status.Warnings), "topic t") {
			t.Errorf("the status is %+v", status)
		}
		r.expectSameBatches("t", 0)
	})
}

func TestPromotionFollowsTheMoveOfABusyProducerAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 4)
		moved := r.target.all.client(t)
		go r.source.writeBusily(4, 2*time.Minute)
		for range 4 { // a slow producer that has moved already
			time.Sleep(29 * time.Second)
			if err := moved.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		start := time.Now()
		r.must(api.Request{Op: api.Promote})
		if took := time.Since(start); took > 5*time.Second { // by the bubble's clock
			t.Errorf("the promotion took %v", took)
		}
	})
}
