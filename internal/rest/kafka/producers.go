package kafka

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// maxIdleSequences bounds the memory of a producerPool.
const maxIdleSequences = 100_000

// producer is an idempotent producer id. One call of Produce at a time has it.
type producer struct {
	id        protocol.ProducerID
	sequences map[Partition]*sequence
}

// sequence is a producer's state in one partition.
type sequence struct {
	epoch protocol.ProducerEpoch
	next  protocol.Sequence
}

// restart begins a new epoch, which fences a batch that is still on its way (KIP-360).
func (s *sequence) restart() { *s = sequence{epoch: s.epoch + 1} }

func (s *sequence) nearOverflow() bool { return s.epoch > math.MaxInt16/2 || s.next > math.MaxInt32/2 }

// producerPool lends the most recently used producer first, so the brokers keep as few ids as there are concurrent
// requests.
type producerPool struct {
	mu        sync.Mutex
	idle      []*producer
	sequences int // of idle
}

func (p *producerPool) take() *producer {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}
	last := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	p.sequences -= len(last.sequences)
	return last
}

func (p *producerPool) put(returned *producer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sequences+len(returned.sequences) > maxIdleSequences {
		p.idle, p.sequences = nil, 0
		return
	}
	p.idle = append(p.idle, returned)
	p.sequences += len(returned.sequences)
}

func (c *Client) borrowProducer(ctx context.Context) (*producer, error) {
	for idle := c.cluster.producers.take(); idle != nil; idle = c.cluster.producers.take() {
		if !c.cluster.Image().ProducerIDRetired(idle.id) { // by a mirror, whose source may use the id
			return idle, nil
		}
	}
	fresh := &producer{sequences: map[Partition]*sequence{}}
	ask := func() (time.Duration, error) {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, c.Local())
		if err != nil {
			return 0, protocol.Errorf(kerr.RequestTimedOut, "the controller does not answer (see `ottla cluster health`)")
		}
		fresh.id = protocol.ProducerID(resp.ProducerID)
		return time.Duration(resp.ThrottleMillis) * time.Millisecond, kerr.ErrorForCode(resp.ErrorCode)
	}
	return fresh, retrying(ctx, func() error { return c.pace(ctx, protocol.NoBroker, 1, ask) })
}
