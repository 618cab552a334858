package forward

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/link"
	"ottla/protocol"
)

const (
	// Kafka serves a connection one request at a time, and a request has one batch for each partition. So many
	// partitions share a few connections, and each further producer of one partition adds another.
	sharedConnections, maxConnections = 4, 16

	maxRequestBytes = 4 << 20 // unless one batch is larger
	sourceTimeoutMs = 15_000
	idleTimeout     = time.Minute
	// recheckAfter is the idle time after which a connection may lead to a dead broker or another cluster.
	recheckAfter = time.Second

	topicIDsSince = 13 // the version of Produce
)

// broker packs the batches for one of the source's brokers into requests.
type broker struct {
	router  *router
	address string

	mu      sync.Mutex
	queue   []*queued
	pending map[destination]int // batches that are queued or on the wire
	active  int                 // connections that serve the queue
	idle    []*connection       // the most recently used is last
}

// destination is a partition of the source.
type destination struct {
	topic     string
	id        protocol.TopicID
	partition int32
}

type queued struct {
	to      destination
	records []byte
	done    chan outcome // has a capacity of one
}

// connection is a client that talks to one address. kgo does not retry such requests once a byte is written.
type connection struct {
	client *kgo.Client // nil until it is needed, and after an error
	link   *link.Link  // whose login the client has
	used   time.Time
}

func (c *connection) close() {
	if c.client != nil {
		c.client.Close()
	}
	*c = connection{}
}

func (b *broker) send(ctx context.Context, to destination, records []byte) outcome {
	if err := ctx.Err(); err != nil {
		return unreachable(b.router.mirror(), err)
	}
	q := &queued{to, records, make(chan outcome, 1)}
	b.enqueue(q)
	stop := context.AfterFunc(ctx, func() { b.withdraw(q, ctx.Err()) })
	defer stop()
	o := <-q.done
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending[to]--; b.pending[to] == 0 {
		delete(b.pending, to)
	}
	return o
}

func (b *broker) enqueue(q *queued) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, q)
	if b.active < min(sharedConnections+b.pending[q.to], maxConnections) {
		c := new(connection)
		if last := len(b.idle) - 1; last >= 0 {
			c, b.idle = b.idle[last], b.idle[:last]
		}
		b.active++
		b.router.running.Go(func() { b.serve(c) })
	}
	b.pending[q.to]++
}

// withdraw fails a batch unless a request has taken it.
func (b *broker) withdraw(q *queued, cause error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.queue, q); i >= 0 {
		b.queue = slices.Delete(b.queue, i, i+1)
		q.done <- unreachable(b.router.mirror(), cause)
	}
}

func (b *broker) serve(c *connection) {
	for batches := b.next(c); len(batches) > 0; batches = b.next(c) {
		failure, err := unreachable, b.connect(c)
		if err == nil {
			failure, err = unanswered, b.exchange(c, batches)
		}
		c.used = time.Now()
		if err != nil {
			c.close()
			for _, q := range batches {
				q.done <- failure(b.router.mirror(), err)
			}
		}
	}
}

// next takes the batches of one request from the queue. If there are none, c becomes idle.
func (b *broker) next(c *connection) map[destination]*queued {
	b.mu.Lock()
	defer b.mu.Unlock()
	batches, size := map[destination]*queued{}, 0
	b.queue = slices.DeleteFunc(b.queue, func(q *queued) bool {
		if size > 0 && size+len(q.records) > maxRequestBytes || batches[q.to] != nil {
			return false
		}
		batches[q.to], size = q, size+len(q.records)
		return true
	})
	if len(batches) == 0 {
		b.active--
		b.idle = append(b.idle, c)
	}
	return batches
}

// connect makes sure that the source answers at the address, while a failure still leaves no batch in doubt.
func (b *broker) connect(c *connection) (err error) {
	if current := b.router.link.Load(); c.client == nil || c.link != current {
		c.close()
		c.link = current
		c.client, err = current.NewClient(kgo.SeedBrokers(b.address), kgo.RequiredAcks(kgo.AllISRAcks()))
	}
	if err == nil && time.Since(c.used) > recheckAfter {
		_, err = b.router.metadata(c.client.SeedBrokers()[0], []kmsg.MetadataRequestTopic{})
	}
	return err
}

// exchange sends one request, and removes the batches that it has answered. The error is that of the others.
func (b *broker) exchange(c *connection, batches map[destination]*queued) error {
	req := request(batches)
	resp, err := req.RequestWith(b.router.ctx, c.client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	names, ids := map[protocol.TopicID]string{}, map[string]protocol.TopicID{}
	for _, t := range req.Topics {
		names[t.TopicID], ids[t.Topic] = t.Topic, t.TopicID
	}
	for _, t := range resp.Topics {
		if resp.Version >= topicIDsSince {
			t.Topic = names[t.TopicID]
		}
		for _, p := range t.Partitions {
			if q := batches[destination{t.Topic, ids[t.Topic], p.Partition}]; q != nil {
				delete(batches, q.to)
				q.done <- answered(b.router.mirror(), &p)
			}
		}
	}
	if len(batches) > 0 {
		return errors.New("its response leaves out the partition")
	}
	return nil
}

func request(batches map[destination]*queued) *kmsg.ProduceRequest {
	topics := map[destination][]kmsg.ProduceRequestTopicPartition{}
	for to, q := range batches {
		t := destination{topic: to.topic, id: to.id}
		topics[t] = append(topics[t], kmsg.ProduceRequestTopicPartition{Partition: to.partition, Records: q.records})
	}
	req := &kmsg.ProduceRequest{TimeoutMillis: sourceTimeoutMs} // the client sets Acks
	for t, partitions := range topics {
		req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: t.topic, TopicID: t.id, Partitions: partitions})
	}
	return req
}

// takeIdle removes the connections that have not been used for age.
func (b *broker) takeIdle(age time.Duration) (old []*connection) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.idle) > 0 && time.Since(b.idle[0].used) >= age {
		old, b.idle = append(old, b.idle[0]), b.idle[1:]
	}
	return old
}
