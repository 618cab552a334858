package cluster

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol/sasl"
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

// closeHook is a connection that reports its closing.
type closeHook struct {
	net.Conn
	closed func()
}

func (c closeHook) Close() error {
	c.closed()
	return c.Conn.Close()
}

func TestForwardingMovesToAnAlteredAddressAndLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var toOldAddress atomic.Int64 // open connections
		r := newMirrorRig(t, 1, 1, func(r *mirrorRig) {
			r.source.configure = func(c *ottla.Config) {
				c.Listen, c.Properties = "", map[string]string{
					"listeners": fmt.Sprintf("PLAINTEXT://%s,SASL_PLAINTEXT://%s:9094", c.Listen, r.source.host(0)),
					"listener.name.sasl_plaintext.plain.sasl.jaas.config": sasl.PlainModule + " required user_m=p;",
					"sasl.enabled.mechanisms":                             "PLAIN",
				}
			}
			r.target.configure = func(c *ottla.Config) {
				dial := c.DialFunc
				c.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
					conn, err := dial(ctx, network, address)
					if err == nil && address == r.source.address(0) {
						toOldAddress.Add(1)
						conn = closeHook{conn, sync.OnceFunc(func() { toOldAddress.Add(-1) })}
					}
					return conn, err
				}
			}
		})
		r.source.createTopic("t", 2)
		r.create()
		r.must(api.Request{Op: api.Forward})
		check := r.countInto(2, 200*time.Millisecond, withoutIdempotence(5))
		time.Sleep(time.Second)
		before := toOldAddress.Load()
		r.must(api.Request{Op: api.Alter, Source: &state.Source{
			Brokers: []string{r.source.host(0) + ":9094"},
			Properties: map[string]string{
				"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "m", "sasl.password": "p",
			},
		}})
		time.Sleep(2 * time.Minute)
		if after := toOldAddress.Load(); before == 0 || after != 0 {
			t.Errorf("%d connections to the old address before the alteration, and %d after it", before, after)
		}
		check()
	})
}
