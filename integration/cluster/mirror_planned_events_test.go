package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/mirror/api"
	"ottla/internal/mirror/state"
)

func withoutIdempotence(inFlight int) []kgo.Opt {
	return []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(inFlight)}
}

func TestAlteringAMirrorRepeatsNoForwardedBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 2)
		r.target.network.SetLatency(10 * time.Millisecond)
		check := r.countInto(2, 15*time.Millisecond, withoutIdempotence(1), withoutIdempotence(5))
		for _, alter := range []api.Request{
			{Settings: &state.Settings{BytesPerSecond: 50 << 20}},
			{Settings: &state.Settings{Topics: "t.*"}},
			{Source: &state.Source{Brokers: append(r.source.addresses(), r.source.address(0))}},
		} {
			time.Sleep(time.Second)
			alter.Op = api.Alter
			r.must(alter)
		}
		time.Sleep(time.Second)
		r.must(api.Request{Op: api.Promote})
		check()
	})
}

func TestRestartsAndLeaderMovesRepeatNoForwardedBatch(t *testing.T) {
	for name, nodes := range map[string]int{"alone": 1, "with successors": 3} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newMirrorRig(t, 1, nodes)
				r.source.createTopic("t", 3)
				r.create()
				r.must(api.Request{Op: api.Forward})
				r.target.network.SetLatency(20 * time.Millisecond)
				check := r.countInto(3, 50*time.Millisecond, withoutIdempotence(1), withoutIdempotence(1))
				for i := range nodes {
					time.Sleep(2 * time.Second)
					r.target.restart(i)
					time.Sleep(3 * time.Second)
					_, err := r.target.all.admin(t).ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil)
					if err != nil {
						t.Fatal(err)
					}
				}
				check()
			})
		})
	}
}
