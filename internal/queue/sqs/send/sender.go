package send

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/mem"
	"ottla/internal/base/relay"
	"ottla/internal/base/retry"
	"ottla/internal/ingest"
	"ottla/internal/meta/partitioner"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

// The pause between attempts doubles within these bounds.
const (
	minPause = 5 * time.Millisecond
	maxPause = 200 * time.Millisecond
)

var errBusy = protocol.Errorf(kerr.ThrottlingQuotaExceeded, "too many bytes of messages wait to be acknowledged")

// Options configure a Sender. All are required.
type Options struct {
	Broker protocol.BrokerID
	// Topic returns a topic of the current metadata, or nil.
	Topic func(protocol.TopicID) *image.Topic
	// Leader returns a partition that this broker leads, if clients may write to it.
	Leader func(protocol.TopicIDPartition) (Log, error)
	// Call runs Serve on another broker, as relay.Relay.Call does.
	Call func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error)

	MaxBytes            int64 // of the messages in flight; raised so that the largest call fits
	MaxDeduplicationIDs int64
}

// Sender implements api.Sender.
type Sender struct {
	o       Options
	bytes   mem.Semaphore
	windows windows

	mu      sync.Mutex
	bytesOf map[protocol.TopicID]int64 // only the queues that have messages in flight

	sending  atomic.Int64 // calls of send
	draining atomic.Bool
}

// New returns a Sender. Close must follow.
func New(o Options) *Sender {
	return &Sender{
		o: o, bytes: mem.Semaphore{Max: max(o.MaxBytes, maxBatchBytes)}, bytesOf: map[protocol.TopicID]int64{},
		windows: windows{
			ids: mem.Semaphore{Max: o.MaxDeduplicationIDs, Fixed: true}, all: map[protocol.TopicIDPartition]*window{},
		},
	}
}

// Close stops the timer that frees deduplication ids.
func (s *Sender) Close() { s.windows.close() }

// drainTime leaves most of the default --drain to the handover of leaderships.
const drainTime = 2 * time.Second

// Drain refuses further attempts, and waits for those in flight. A stopping broker would not hear their outcome later,
// and the client's retry would store the messages again.
func (s *Sender) Drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, drainTime)
	defer cancel()
	s.draining.Store(true)
	for s.sending.Load() > 0 && ctx.Err() == nil {
		retry.Sleep(ctx, minPause)
	}
}

// Send implements api.Sender. Each error wraps a Kafka error.
func (s *Sender) Send(ctx context.Context, q *api.Queue, outgoing []api.Outgoing) []api.Sent {
	messages := make([]*message, len(outgoing))
	for i, o := range outgoing {
		messages[i] = newMessage(o)
		messages[i].setFingerprint(q)
	}
	if t := s.o.Topic(q.TopicID); t == nil {
		fail(messages, kerr.UnknownTopicID)
	} else if len(messages) > 0 {
		s.withinBudget(q.TopicID, messages, func() { s.sendAll(ctx, split(q.TopicID, len(t.Partitions), messages)) })
	}
	sent := make([]api.Sent, len(messages))
	for i, m := range messages {
		sent[i] = m.Sent
	}
	return sent
}

// Serve is the relay.Handler for the calls of other brokers.
func (s *Sender) Serve(ctx context.Context, encoded []byte) ([]byte, error) {
	r, err := decodeRequest(encoded)
	if err != nil {
		return nil, err
	}
	s.withinBudget(r.to.ID, r.messages, func() { s.write(ctx, r) })
	return encodeOutcomes(r.messages), nil
}

// withinBudget throttles rather than waits, because a waiting message takes as much memory.
func (s *Sender) withinBudget(queue protocol.TopicID, messages []*message, send func()) {
	size := int64(sizeOf(messages))
	if !s.acquire(queue, size) {
		fail(messages, errBusy)
		return
	}
	defer s.release(queue, size)
	send()
}

// acquire leaves as much free as the queue holds, up to a quarter. So a stalled queue does not stop the others.
func (s *Sender) acquire(queue protocol.TopicID, size int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.bytes.TryAdd(size, min(s.bytesOf[queue], s.bytes.Max/4)) {
		return false
	}
	s.bytesOf[queue] += size
	return true
}

func (s *Sender) release(queue protocol.TopicID, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes.Add(-size)
	s.bytesOf[queue] -= size
	if s.bytesOf[queue] == 0 {
		delete(s.bytesOf, queue)
	}
}

// unassigned is the partition of a request that any partition may take.
const unassigned = -1

// split makes one request for each partition. Messages without a key stay together.
func split(topic protocol.TopicID, partitions int, messages []*message) (requests []*request) {
	for _, m := range messages {
		to := protocol.TopicIDPartition{ID: topic, Partition: unassigned}
		if m.Key != nil || m.deduplicated() {
			to.Partition = partitioner.Java.Partition(m.Key, partitions)
		}
		i := slices.IndexFunc(requests, func(r *request) bool { return r.to == to })
		if i < 0 {
			i, requests = len(requests), append(requests, &request{to: to})
		}
		requests[i].messages = append(requests[i].messages, m)
	}
	return requests
}

func (s *Sender) sendAll(ctx context.Context, requests []*request) {
	var others sync.WaitGroup
	for _, r := range requests[1:] {
		others.Go(func() { s.send(ctx, r) })
	}
	s.send(ctx, requests[0])
	others.Wait()
}

// send repeats a request until each message has a final outcome, or ctx ends.
func (s *Sender) send(ctx context.Context, r *request) {
	s.sending.Add(1)
	defer s.sending.Add(-1)
	movable := r.to.Partition == unassigned
	backoff := retry.Backoff{First: minPause, Max: maxPause}
	for {
		if s.draining.Load() {
			fail(r.messages, protocol.Errorf(kerr.NotLeaderForPartition, "broker %d is stopping", s.o.Broker))
			return
		}
		t := s.o.Topic(r.to.ID)
		if t == nil {
			fail(r.messages, kerr.UnknownTopicID)
			return
		}
		if movable {
			r.to.Partition = ingest.AnyPartition(t)
		}
		s.attempt(ctx, t, r)
		r.messages = slices.DeleteFunc(r.messages, (*message).isFinal)
		if len(r.messages) == 0 || !backoff.Wait(ctx) {
			return
		}
	}
}

func (s *Sender) attempt(ctx context.Context, t *image.Topic, r *request) {
	for _, m := range r.messages {
		m.Sent = api.Sent{Partition: r.to.Partition, Offset: protocol.NoOffset}
	}
	switch leader := t.Partitions[r.to.Partition].Leader; leader {
	case protocol.NoBroker:
		fail(r.messages, protocol.Errorf(kerr.LeaderNotAvailable, "%s-%d has no leader", t.Name, r.to.Partition))
	case s.o.Broker:
		s.write(ctx, r)
	default:
		if err := s.forward(ctx, leader, r); err != nil {
			fail(r.messages, err)
		}
	}
}

func (s *Sender) forward(ctx context.Context, leader protocol.BrokerID, r *request) error {
	response, err := s.o.Call(ctx, leader, r.encode())
	if errors.Is(err, relay.ErrNoReply) {
		return protocol.Errorf(kerr.RequestTimedOut, "%s; the outcome is unknown", *protocol.ErrorMessage(err))
	} else if err != nil {
		return err
	}
	return decodeOutcomes(response, r.messages)
}

// isFinal reports whether another attempt is needless, hopeless, or might duplicate the message.
func (m *message) isFinal() bool {
	switch protocol.ErrorCode(m.Err) {
	case kerr.NotLeaderForPartition.Code, kerr.LeaderNotAvailable.Code, kerr.FencedLeaderEpoch.Code,
		kerr.UnknownLeaderEpoch.Code, kerr.UnknownTopicID.Code, kerr.UnknownTopicOrPartition.Code:
		return false
	case kerr.RequestTimedOut.Code:
		return !m.deduplicated()
	}
	return !errors.Is(m.Err, relay.ErrNotSent)
}
