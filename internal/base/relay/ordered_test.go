package relay

import (
	"context"
	"errors"
	"testing"
	"time"

	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/peer"
)

// pool brings ordered calls to a broker.
type pool struct {
	to                  *broker
	calls               int
	connectErr, callErr error
}

func (p *pool) Connect(context.Context, protocol.BrokerID) error { return p.connectErr }

func (p *pool) CallOwn(_ context.Context, _ protocol.BrokerID, _, version int16, body []byte) ([]byte, error) {
	if version != 0 {
		return nil, errors.New("unsupported version")
	}
	p.calls++
	responses := make(chan []byte, 1)
	if err := p.to.Serve(body, func(response []byte) { responses <- response }); err != nil {
		return nil, err
	}
	clear(body)
	return <-responses, p.callErr
}

func allowOrdered(b *broker, registered bool) (quick, slow *pool) {
	quick, slow = &pool{to: b.other}, &pool{to: b.other}
	b.o.Ordered = &Ordered{
		Pool: quick, SlowPool: slow, Registration: func() (protocol.Offset, bool) { return 0, registered },
	}
	return quick, slow
}

func TestACallIsOrderedOnlyIfItCannotBeRelayed(t *testing.T) {
	for name, c := range map[string]struct {
		version            int16
		registered, closed bool
		ordered            int
	}{
		"current brokers":     {version: peer.RelayedVersion, registered: true},
		"earlier callee":      {registered: true, ordered: 1},
		"unregistered caller": {version: peer.RelayedVersion, ordered: 1},
		"stopping caller":     {version: peer.RelayedVersion, registered: true, closed: true, ordered: 1},
	} {
		withBrokers(t, func(t *testing.T, a, b *broker) {
			quick, slow := allowOrdered(a, c.registered)
			b.version = c.version
			a.metadata.Store(9) // the callee lags
			if c.closed {
				a.Close()
			}
			for _, hint := range []bool{false, true} {
				if got, err := a.CallWithHint(t.Context(), b.id, hint, []byte("x")); err != nil || string(got) != "xxxxx" {
					t.Errorf("%s: %q, %v", name, got, err)
				}
			}
			if quick.calls != c.ordered || slow.calls != c.ordered {
				t.Errorf("%s: %d quick and %d slow ordered calls", name, quick.calls, slow.calls)
			}
		})
	}
}

func TestAnOrderedCallSaysWhetherItMayHaveRun(t *testing.T) {
	withBrokers(t, func(t *testing.T, a, b *broker) {
		p, _ := allowOrdered(a, true)
		for _, c := range []struct {
			request                   string
			connectErr, callErr, want error
		}{
			{"x", client.ErrClosed, nil, ErrNotSent},
			{"x", nil, client.ErrBusy, ErrNotSent},
			{"x", nil, client.ErrClosed, ErrNoReply},
			{"fail", nil, nil, ErrNoReply},
		} {
			p.connectErr, p.callErr = c.connectErr, c.callErr
			if _, err := a.Call(t.Context(), b.id, []byte(c.request)); !errors.Is(err, c.want) {
				t.Errorf("%v: got %v", c, err)
			}
		}
	})
}

func TestARelayedCallIsNotRepeatedAsAnOrderedOne(t *testing.T) {
	withBrokers(t, func(t *testing.T, a, b *broker) {
		p, _ := allowOrdered(a, true)
		b.version = peer.RelayedVersion
		time.AfterFunc(time.Second, func() { a.End(nil) })
		if _, err := a.Call(t.Context(), b.id, []byte("wait")); !errors.Is(err, ErrNoReply) || p.calls > 0 {
			t.Errorf("%v, after %d ordered calls", err, p.calls)
		}
	})
}
