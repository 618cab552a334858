package relay

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
	"ottla/protocol/peer"
)

// broker is a Relay, and its connection to the other broker.
type broker struct {
	*Relay
	id       protocol.BrokerID
	other    *broker
	metadata atomic.Int64
	waiting  atomic.Int32
	undone   atomic.Int32
	ended    chan struct{}
}

func (b *broker) Done() <-chan struct{} { return b.ended }
func (b *broker) End(error)             { close(b.ended) }

func (b *broker) Send(_ context.Context, _, _ int16, body []byte) error {
	if len(body) > peer.MaxForwardFrame {
		return errors.New("frame too large")
	}
	defer clear(body)
	return b.other.Deliver(b.id, body)
}

func (b *broker) connect(_ context.Context, to protocol.BrokerID) (Conn, error) {
	if to != b.other.id {
		return nil, errors.New("connection refused")
	}
	return b, nil
}

func (b *broker) handle(ctx context.Context, request []byte) ([]byte, error) {
	switch string(request) {
	case "wait":
		b.waiting.Add(1)
		defer b.waiting.Add(-1)
		<-ctx.Done()
	case "slow":
		time.Sleep(2 * time.Second)
	case "undo slow":
		b.undone.Add(1)
	case "fail":
		return nil, protocol.Errorf(kerr.PolicyViolation, "not today")
	}
	return bytes.Repeat(request, 5), nil
}

func withBrokers(t *testing.T, test func(t *testing.T, a, b *broker)) {
	synctest.Test(t, func(t *testing.T) {
		both := []*broker{{id: 1}, {id: 2}}
		for i, b := range both {
			b.other, b.ended = both[1-i], make(chan struct{})
			b.Relay = New(Options{
				Connect: b.connect, Handle: b.handle, Logger: slog.New(slog.DiscardHandler),
				Undo: func(request, _ []byte) []byte {
					if string(request) != "slow" {
						return nil
					}
					return []byte("undo slow")
				},
				MetadataOffset: func() protocol.Offset { return protocol.Offset(b.metadata.Load()) },
			})
			defer b.Close()
		}
		test(t, both[0], both[1])
	})
}

func TestCallsOfAnySizePassWaitingOnesWhichEndWithTheirCallers(t *testing.T) {
	withBrokers(t, func(t *testing.T, a, b *broker) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range 100 {
			go a.Call(ctx, b.id, []byte("wait"))
		}
		synctest.Wait()
		for _, size := range []int{0, 3, maxRequestBytes} {
			request := bytes.Repeat([]byte("abc"), size/3)
			if got, err := a.Call(ctx, b.id, request); err != nil || !bytes.Equal(got, bytes.Repeat(request, 5)) {
				t.Fatalf("request of %d bytes: %d bytes, %v", size, len(got), err)
			}
		}
		before := b.waiting.Load()
		cancel()
		synctest.Wait()
		if before != 100 || len(a.outgoing)+len(b.incoming) > 0 {
			t.Fatalf("of %d calls, %d and %d remain", before, len(a.outgoing), len(b.incoming))
		}
	})
}

func TestAnErrorSaysWhetherTheCallMayHaveRun(t *testing.T) {
	withBrokers(t, func(t *testing.T, a, b *broker) {
		_, err := a.Call(t.Context(), b.id, []byte("fail"))
		if !errors.Is(err, kerr.PolicyViolation) || err.Error() != "not today" {
			t.Errorf("the handler's error: %v", err)
		}
		if _, err := a.Call(t.Context(), 3, nil); !errors.Is(err, ErrNotSent) || !kerr.IsRetriable(err) {
			t.Errorf("without a connection: %v", err)
		}
		began := time.Now()
		time.AfterFunc(time.Second, func() { a.End(nil) })
		_, err = a.Call(t.Context(), b.id, []byte("wait"))
		if !errors.Is(err, ErrNoReply) || time.Since(began) > time.Second {
			t.Errorf("with a connection that ends: %v after %v", err, time.Since(began))
		}
	})
}

func TestSilenceEndsTheConnection(t *testing.T) {
	withBrokers(t, func(t *testing.T, a, b *broker) {
		if _, err := a.Call(t.Context(), b.id, []byte("wait")); !errors.Is(err, ErrNoReply) {
			t.Error(err)
		}
		<-a.ended
	})
}

func TestACallWaitsForItsCallersMetadata(t *testing.T) {
	withBrokers(t, func(t *testing.T, a, b *broker) {
		a.metadata.Store(7)
		if _, err := a.Call(t.Context(), b.id, nil); !errors.Is(err, ErrNotSent) {
			t.Errorf("a callee that stays behind: %v", err)
		}
		time.AfterFunc(100*time.Millisecond, func() { b.metadata.Store(7) })
		if _, err := a.Call(t.Context(), b.id, nil); err != nil {
			t.Errorf("a callee that catches up: %v", err)
		}
	})
}

func TestMalformedMessagesAreRefused(t *testing.T) {
	for _, body := range [][]byte{nil, make([]byte, headerBytes-1), message{kind: kindRefusal + 1}.encode()} {
		if _, err := readMessage(body); !errors.Is(err, errMalformed) {
			t.Errorf("%x: %v", body, err)
		}
	}
}

func TestACallIsUndoneOnceIfItsReplyReachesNoCaller(t *testing.T) {
	for name, c := range map[string]struct {
		event func(a, b *broker, cancel func())
		want  int32
	}{
		"the reply arrives":   {func(_, _ *broker, _ func()) {}, 0},
		"the caller gives up": {func(_, _ *broker, cancel func()) { cancel() }, 1},
		"the connection ends": {func(a, _ *broker, _ func()) { a.End(nil) }, 1},
		"the callee stops":    {func(_, b *broker, _ func()) { b.Close() }, 1},
	} {
		withBrokers(t, func(t *testing.T, a, b *broker) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(time.Second, func() { c.event(a, b, cancel) })
			_, err := a.Call(ctx, b.id, []byte("slow"))
			time.Sleep(time.Minute)
			if got := b.undone.Load(); got != c.want || (err == nil) != (got == 0) {
				t.Errorf("%s: undone %d times, error %v", name, got, err)
			}
		})
	}
}
