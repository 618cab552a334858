package replica

// This file takes a follower's requests on the leader. subscription_response.go answers them.

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// Subscription is one follower's connection as its leader sees it (peer.Replicate). It visits a partition only when
// that has something to send, so idle partitions cost nothing.
type Subscription struct {
	manager *Manager
	broker  protocol.BrokerID
	epoch   protocol.BrokerEpoch
	session uint64
	news    purgatory.List
	ended   atomic.Bool // a newer connection has replaced it, so its remaining requests are outdated

	mu          sync.Mutex
	subscribers map[protocol.TopicIDPartition]*subscriber
	queues      sendQueues
}

// subscriber is a follower's last request for one partition, and what it has been sent. Subscription.mu guards it.
type subscriber struct {
	subscription *Subscription
	partition    *Partition // nil if this broker has no such partition
	id           protocol.TopicIDPartition

	fetchOffset protocol.Offset
	epoch       protocol.LeaderEpoch
	err         error         // to answer with
	diverging   log.Diverging // likewise
	waiting     bool          // the request is not answered yet
	catchingUp  bool          // the high watermark does not wait for the follower
	prefetched  bool          // the request has waited for the disk once
	throttled   bool

	sentFrom           protocol.Offset // the fetch offset of the last answer, or -1
	sentAt             time.Time       // of the last answer, if that had new records
	repeats            int             // how often in a row the follower has asked again for records that it was sent
	knownHighWatermark protocol.Offset
	knownLogStart      protocol.Offset
	tiered             tieredSubscriber

	queue      *subscriberQueue // that it is in, or nil
	next, prev *subscriber
}

// subscriptions has each follower's newest subscription.
type subscriptions struct {
	mu  sync.Mutex
	all map[protocol.BrokerID]*Subscription
}

// Subscribe takes a follower's request, and returns the subscription that has the response.
//
// Errors: STALE_BROKER_EPOCH if the follower has restarted since, FETCH_SESSION_ID_NOT_FOUND if it has reconnected.
func (m *Manager) Subscribe(
	from protocol.BrokerID, head peer.Replicate, requests peer.RequestScanner,
) (*Subscription, error) {
	img := m.image.Load()
	if img == nil {
		return nil, kerr.NotLeaderForPartition // the follower asks again
	}
	if b := img.Broker(from); b != nil && b.Epoch > head.BrokerEpoch {
		return nil, protocol.Errorf(kerr.StaleBrokerEpoch, "broker %d is registered in epoch %d, not %d",
			from, b.Epoch, head.BrokerEpoch)
	}
	s, replaced := m.subscriptions.of(m, from, head)
	if s == nil {
		return nil, kerr.FetchSessionIDNotFound
	}
	if replaced != nil {
		replaced.end()
	}
	s.wake() // each request completes the previous one
	var r peer.PartitionRequest
	for requests.Next(&r) {
		s.handle(&r)
	}
	return s, nil
}

// of returns the subscription of a request, or nil. A connection's first request replaces the follower's earlier one.
func (all *subscriptions) of(m *Manager, from protocol.BrokerID, head peer.Replicate) (s, replaced *Subscription) {
	all.mu.Lock()
	defer all.mu.Unlock()
	known := all.all[from]
	if head.Begins {
		all.all[from] = &Subscription{
			manager: m, broker: from, epoch: head.BrokerEpoch, session: head.Session,
			subscribers: map[protocol.TopicIDPartition]*subscriber{},
		}
		return all.all[from], known
	}
	if known == nil || known.session != head.Session || known.epoch != head.BrokerEpoch {
		return nil, nil
	}
	return known, nil
}

// end unsubscribes from all partitions. Requests of the connection may still be running.
func (s *Subscription) end() {
	s.ended.Store(true)
	s.mu.Lock()
	subscribers := s.subscribers
	s.subscribers = nil
	s.queues.clear()
	s.mu.Unlock()
	for _, sub := range subscribers {
		if sub.partition != nil {
			sub.partition.unsubscribe(sub)
		}
	}
	s.news.Fail()
}

// News is advanced when there is something to send. It fails when a newer connection has replaced this one.
func (s *Subscription) News() *purgatory.List { return &s.news }

func (s *Subscription) wake() { s.news.Advance(0, 1) }

// handle takes the request for one partition.
func (s *Subscription) handle(r *peer.PartitionRequest) {
	if sub := s.subscriberOf(r.TopicIDPartition); sub != nil {
		sub.handle(r)
	}
}

func (sub *subscriber) handle(r *peer.PartitionRequest) {
	s, p := sub.subscription, sub.partition
	var diverging log.Diverging
	var catchingUp bool
	err := error(kerr.NotLeaderForPartition)
	if p != nil {
		diverging, err = p.recordFetch(s, r)
		catchingUp = p.commitsWithout(s.broker)
	}
	// An acknowledgement below the log start offset says nothing about the fetch offset, and another follows.
	if r.Kind == peer.AcknowledgeOnly && !diverging.Found && (err == nil || errors.Is(err, kerr.OffsetOutOfRange)) {
		return
	}
	s.mu.Lock()
	if r.Kind == peer.FetchAndAcknowledge && !sub.sentAt.IsZero() && r.Offset > sub.sentFrom {
		s.queues.noteRoundTrip(time.Since(sub.sentAt)) // of another kind it would lack the follower's flush
	}
	sub.storeRequest(r)
	sub.catchingUp, sub.err, sub.diverging = catchingUp, err, diverging
	suspectsCorruption := sub.repeats == 2 // the first repeat may have another cause
	s.mu.Unlock()
	if p != nil {
		p.subscribe(sub) // before the look at the log, so that no append is missed
		s.queueOffsets(sub)
	}
	s.queueRecords(sub)
	if p != nil && suspectsCorruption {
		p.log.MarkSuspect(r.Offset)
	}
}

// storeRequest is called under Subscription.mu.
func (sub *subscriber) storeRequest(r *peer.PartitionRequest) {
	if r.Offset == sub.sentFrom && r.LeaderEpoch == sub.epoch && !sub.isRefused() {
		sub.repeats++
	} else {
		sub.repeats = 0
	}
	if r.LeaderEpoch != sub.epoch {
		sub.knownHighWatermark = 0 // the follower ignores what was still on its way in the previous epoch
	}
	sub.tiered.requested(r, sub.fetchOffset)
	sub.fetchOffset, sub.knownLogStart, sub.epoch = r.Offset, r.LogStart, r.LeaderEpoch
	sub.waiting, sub.prefetched, sub.sentAt = true, false, time.Time{}
}

// isRefused reports whether the answer is an error or a divergence, and not records.
func (sub *subscriber) isRefused() bool { return sub.err != nil || sub.diverging.Found }

// subscriberOf returns nil if the subscription has ended.
func (s *Subscription) subscriberOf(id protocol.TopicIDPartition) *subscriber {
	p := s.manager.table.partition(id.ID, id.Partition)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended.Load() {
		return nil
	}
	if known := s.subscribers[id]; known != nil && known.partition == p {
		return known
	} else if known != nil {
		known.dequeue()
	}
	s.subscribers[id] = &subscriber{subscription: s, partition: p, id: id, sentFrom: protocol.NoOffset}
	return s.subscribers[id]
}

// queueRecords wakes the follower's request if it waits for this partition, and there is an answer.
func (s *Subscription) queueRecords(sub *subscriber) {
	s.mu.Lock()
	isDue := sub.waiting && !sub.throttled && !s.queues.hasAnswerFor(sub) && !s.ended.Load() &&
		(sub.isRefused() || sub.partition.log.LogEndOffset() > sub.fetchOffset)
	if isDue {
		sub.dequeue()
		s.queues.pushAnswer(sub)
	}
	s.mu.Unlock()
	if isDue {
		s.wake()
	}
}

// queueOffsets has the next response tell the follower the offsets that it lacks. A follower that diverges gets none,
// because it would take its own records for committed.
func (s *Subscription) queueOffsets(sub *subscriber) {
	p, q := sub.partition, &s.queues
	s.mu.Lock()
	if sub.queue == nil && sub.waiting && !sub.isRefused() && sub.lacksOffsets() && !s.ended.Load() {
		q.offsets.push(sub)
	}
	isUrgent := p.flags.has(servesZone) && !q.hasUrgentOffsets && sub.queue == &q.offsets &&
		protocol.Offset(p.highWatermark.Load()) > sub.knownHighWatermark
	q.hasUrgentOffsets = q.hasUrgentOffsets || isUrgent
	s.mu.Unlock()
	if isUrgent {
		s.wake()
	}
}

// lacksOffsets reports whether the follower lacks the high watermark, the log start offset or the state of
// tiered storage. The caller holds Subscription.mu.
func (sub *subscriber) lacksOffsets() bool {
	p := sub.partition
	return protocol.Offset(p.highWatermark.Load()) > sub.knownHighWatermark ||
		p.log.LogStartOffset() > sub.knownLogStart || sub.hasTierNews()
}

// forget drops a subscriber whose partition is gone, or no longer has a replica on the follower. A waiting request gets
// an error, because the follower may have newer metadata than this broker and must ask again.
func (s *Subscription) forget(sub *subscriber) {
	s.mu.Lock()
	sub.err = kerr.NotLeaderForPartition
	s.drop(sub)
	s.mu.Unlock()
	s.queueRecords(sub)
}

// drop is called under mu.
func (s *Subscription) drop(sub *subscriber) {
	if s.subscribers[sub.id] == sub {
		delete(s.subscribers, sub.id)
	}
}
