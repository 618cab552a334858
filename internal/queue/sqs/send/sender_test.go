package send

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/relay"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

func TestSendIsRepeatedOnlyIfThatCannotDuplicateIt(t *testing.T) {
	for _, test := range []struct {
		fifo bool
		err  error
		want string
	}{{false, relay.ErrNotSent, "0"}, {false, relay.ErrNoReply, "REQUEST_TIMED_OUT"}, {true, relay.ErrNoReply, "=0"}} {
		inCluster(t, func(c *cluster) {
			c.queue.FIFO = test.fifo
			call := c.gateway.o.Call
			c.gateway.o.Call = func(ctx context.Context, to protocol.BrokerID, b []byte) ([]byte, error) {
				if c.gateway.o.Call = call; test.err == relay.ErrNoReply {
					if _, err := call(ctx, to, b); err != nil {
						c.Error(err)
					}
				}
				return nil, test.err
			}
			c.expect(test.want, job("a"))
			c.expect("1", job("b"))
		})
	}
}

func TestLeaderChangesBeforeTheAcknowledgement(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.log.stalled = true
		time.AfterFunc(time.Second, func() {
			c.log.elect(2)
			c.log.change(func() { c.log.stalled = false })
		})
		c.expect("REQUEST_TIMED_OUT =1 2", api.Outgoing{Key: []byte("g")}, job("kept"), job("lost"))
	})
}

func TestRepeatedMessageIsNotOvertaken(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.log.appendErrs = []error{kerr.MessageTooLarge, nil, kerr.NotLeaderForPartition}
		c.expect("0 1 2", job("a"), job("b"), job("c"))
	})
}

func TestBytesInFlightAreBounded(t *testing.T) {
	inCluster(t, func(c *cluster) {
		large := api.Outgoing{Value: make([]byte, 60)}
		c.leader.bytes.Max, c.log.stalled = 100, true
		time.AfterFunc(time.Second, func() {
			c.expect("THROTTLING_QUOTA_EXCEEDED", large)
			c.log.change(func() { c.log.stalled = false })
		})
		c.expect("0", large)
		c.expect("1", large)
	})
}

func FuzzRequest(f *testing.F) {
	f.Add((&request{messages: []*message{newMessage(job("")), newMessage(api.Outgoing{})}}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decodeRequest(b)
		if err != nil {
			return
		}
		if again, err := decodeRequest(r.encode()); err != nil || !reflect.DeepEqual(r, again) {
			t.Errorf("%+v came back as %+v, %v", r, again, err)
		}
	})
}

func TestDrainWaitsForSendsInFlightAndRefusesLaterOnes(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.log.stalled = true
		go c.expect("0", job("a"))
		synctest.Wait()
		time.AfterFunc(time.Second, func() { c.log.change(func() { c.log.stalled = false }) })
		c.gateway.Drain(c.Context())
		if n := c.gateway.sending.Load(); n != 0 {
			c.Errorf("%d sends are still in flight", n)
		}
		c.expect("NOT_LEADER_FOR_PARTITION", job("b"))
	})
}

func TestAStalledQueueLeavesMemoryForOthers(t *testing.T) {
	s := New(Options{MaxBytes: 4 * maxBatchBytes})
	defer s.Close()
	stalled, calls := protocol.TopicID{1}, 0
	for s.acquire(stalled, maxBatchBytes) {
		calls++
	}
	if calls != 3 || !s.acquire(protocol.TopicID{2}, maxBatchBytes) {
		t.Errorf("the stalled queue got %d calls, or the other one none", calls)
	}
}
