package rest

import (
	"context"
	"sync"
	"time"

	"ottla/internal/base/lru"
	"ottla/internal/base/mem"
	"ottla/internal/httpserver"
	"ottla/internal/registry/serde"
	"ottla/internal/rest/kafka"
	"ottla/protocol/audit"
)

const (
	// operationTimeout bounds the wait for the brokers. It covers a leader change.
	operationTimeout = 30 * time.Second
	// drainTime is how long a node that stops lets records in flight get their answers.
	drainTime = 3 * time.Second
	// slotBytes is about the most that a stream or a consumer instance holds.
	slotBytes = 2 << 20
)

var errStopping = errorf(unavailable, "The node is stopping.")

// service has the state of a node's REST API.
type service struct {
	*Gateway
	cluster   *kafka.Cluster
	clients   clientPool
	instances instanceTable
	unsettled sync.Map // from the ticket of a forwarded request to its *forwardedResponse
	slots     slots
	memory    httpserver.Memory // for the bodies of requests
	decoders  *serde.Decoder
	encoders  *lru.Cache[encoderKey, cachedEncoder]
	metrics   metrics

	reading, writing         context.Context // the first ends when the node begins to stop, and the second after drainTime
	stopReading, stopWriting context.CancelFunc
	running                  sync.RWMutex // each request and each instance holds a read lock
}

func newService(g *Gateway, cluster *kafka.Cluster) *service {
	s := &service{
		Gateway: g, cluster: cluster, decoders: serde.NewDecoder(nil), encoders: lru.New[encoderKey, cachedEncoder](16 << 20),
		metrics: newMetrics(g.Metrics),
	}
	s.memory.Max = mem.Share(8, 512<<20)
	s.memory.PerRequest = s.memory.Max / 2
	s.slots.max = int(mem.Share(4, 1000*slotBytes) / slotBytes)
	s.clients.cluster, s.clients.max = cluster, 4*s.slots.max
	s.writing, s.stopWriting = context.WithCancel(context.Background())
	s.reading, s.stopReading = context.WithCancel(s.writing)
	return s
}

func (s *service) serve(r *request) {
	if !s.running.TryRLock() {
		r.fail(errStopping)
		return
	}
	defer s.running.RUnlock()
	r.memory = s.memory.Hold(r.user, freeBytes)
	defer r.finish()
	if err := route(r); err != nil {
		r.logRefusal(r.ContentLength, err)
		r.fail(err)
	}
}

// close ends the streams, and has the instances leave their groups.
func (s *service) close(ctx context.Context) error {
	s.stopReading()
	idle := make(chan struct{})
	go func() {
		s.running.Lock() // for good
		close(idle)
	}()
	select {
	case <-idle:
	case <-ctx.Done():
	case <-time.After(drainTime):
	}
	s.stopWriting()
	s.clients.close()
	return nil
}

// slots bounds the streams and consumer instances.
type slots struct {
	max int

	mu     sync.Mutex
	used   int
	byUser map[httpserver.Owner]int
}

// take leaves a quarter of the slots to other users, or to other addresses on a node without logins.
func (s *slots) take(from audit.Client) (release func(), _ error) {
	user := httpserver.OwnerOf(from)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used >= s.max || s.byUser[user] >= s.max-s.max/4 {
		return nil, errorf(tooMany, "The node has %d streams and consumer instances, and %d of them are yours. "+
			"Close or delete some, or use another node.", s.used, s.byUser[user])
	}
	if s.byUser == nil {
		s.byUser = map[httpserver.Owner]int{}
	}
	s.used++
	s.byUser[user]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.used--
		s.byUser[user]--
		if s.byUser[user] == 0 {
			delete(s.byUser, user)
		}
	}, nil
}
