package forward

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/protocol"
)

const (
	metadataTimeout = 5 * time.Second
	// minRouteAge spaces the lookups of a topic whose batches fail.
	minRouteAge = 100 * time.Millisecond
)

// router sends each batch to the source's leader of its partition.
type router struct {
	ctx     context.Context
	link    atomic.Pointer[link.Link]
	running sync.WaitGroup

	mu      sync.Mutex
	routes  map[protocol.TopicID]*route
	brokers map[string]*broker // by address
}

// route is the source's metadata of one topic. It is immutable once ready is closed.
type route struct {
	ready    chan struct{}
	loaded   time.Time
	sourceID protocol.TopicID
	leaders  map[int32]string // addresses
	err      error
}

func newRouter(ctx context.Context, l *link.Link) *router {
	r := &router{ctx: ctx, routes: map[protocol.TopicID]*route{}, brokers: map[string]*broker{}}
	r.link.Store(l)
	return r
}

func (r *router) mirror() *state.Mirror { return r.link.Load().Mirror }

// relink forgets the routes, because the new addresses may be those of another listener.
func (r *router) relink(l *link.Link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.link.Store(l)
	clear(r.routes)
}

func (r *router) send(ctx context.Context, t *state.Topic, partition int32, records []byte) (o outcome) {
	route := r.route(t)
	select {
	case <-route.ready:
	case <-ctx.Done():
		return unreachable(r.mirror(), ctx.Err())
	}
	switch address := route.leaders[partition]; {
	case route.err == kerr.TopicAuthorizationFailed:
		o = answered(r.mirror(), &kmsg.ProduceResponseTopicPartition{ErrorCode: protocol.ErrorCode(route.err)})
	case route.err != nil:
		o = unreachable(r.mirror(), route.err)
	case address == "":
		o = unreachable(r.mirror(), fmt.Errorf("partition %s-%d has no leader there", t.Name, partition))
	default:
		o = r.broker(address).send(ctx, destination{t.Name, route.sourceID, partition}, records)
	}
	if o.Err != nil {
		r.forget(t.ID, route)
	}
	return o
}

// route returns a topic's route, which may still be loading.
func (r *router) route(t *state.Topic) *route {
	r.mu.Lock()
	defer r.mu.Unlock()
	if known := r.routes[t.ID]; known != nil {
		return known
	}
	fresh := &route{ready: make(chan struct{})}
	r.routes[t.ID] = fresh
	r.running.Go(func() {
		fresh.err = r.load(fresh, t)
		fresh.loaded = time.Now()
		close(fresh.ready)
		if fresh.err != nil && retry.Sleep(r.ctx, minRouteAge) {
			r.forget(t.ID, fresh)
		}
	})
	return fresh
}

func (r *router) forget(id protocol.TopicID, stale *route) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.routes[id] == stale && time.Since(stale.loaded) >= minRouteAge {
		delete(r.routes, id)
	}
}

func (r *router) load(into *route, t *state.Topic) error {
	resp, err := r.metadata(r.link.Load().Client, []kmsg.MetadataRequestTopic{{Topic: &t.Name}})
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return fmt.Errorf("its metadata of topic %s has %d topics", t.Name, len(resp.Topics))
	}
	topic := &resp.Topics[0]
	if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
		return err
	}
	into.sourceID = topic.TopicID
	if none := (protocol.TopicID{}); t.SourceID != none && into.sourceID != none && into.sourceID != t.SourceID {
		return fmt.Errorf("topic %s has been deleted and created again there", t.Name)
	}
	addresses := map[int32]string{}
	for _, b := range resp.Brokers {
		addresses[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	into.leaders = map[int32]string{}
	for _, p := range topic.Partitions {
		into.leaders[p.Partition] = addresses[p.Leader]
	}
	return nil
}

// metadata fails if another cluster than the source answers.
func (r *router) metadata(from kmsg.Requestor, topics []kmsg.MetadataRequestTopic) (*kmsg.MetadataResponse, error) {
	ctx, cancel := context.WithTimeout(r.ctx, metadataTimeout)
	defer cancel()
	resp, err := (&kmsg.MetadataRequest{Topics: topics}).RequestWith(ctx, from)
	want := r.mirror().SourceClusterID
	if err == nil && want != "" && resp.ClusterID != nil && *resp.ClusterID != want {
		return nil, fmt.Errorf("cluster %s answers at the address of cluster %s", *resp.ClusterID, want)
	}
	return resp, err
}

func (r *router) broker(address string) *broker {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.brokers[address] == nil {
		r.brokers[address] = &broker{router: r, address: address, pending: map[destination]int{}}
	}
	return r.brokers[address]
}

// dropIdle closes idle connections, and forgets the routes of topics that are not forwarded any more.
func (r *router) dropIdle() {
	img, _ := r.link.Load().Image()
	r.mu.Lock()
	for id := range r.routes {
		if t := img.MirroredTopic(id); t == nil || t.Phase != state.Forwarding {
			delete(r.routes, id)
		}
	}
	r.mu.Unlock()
	r.closeIdle(idleTimeout)
}

// close is called after ctx has ended and the last send has returned.
func (r *router) close() {
	r.running.Wait()
	r.closeIdle(0)
}

func (r *router) closeIdle(age time.Duration) {
	var idle []*connection
	r.mu.Lock()
	for _, b := range r.brokers {
		idle = append(idle, b.takeIdle(age)...)
	}
	r.mu.Unlock()
	for _, c := range idle {
		c.close()
	}
}
