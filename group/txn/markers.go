package txn

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// markers has the partitions of transactions told how those have ended, by their leaders, until all have been. What is for one broker is gathered while it has enough to do.
//
// A marker may be written twice, when an answer is lost: the second ends nothing.
type markers struct {
	cluster Cluster
	logger  *slog.Logger
	metrics *Metrics
	told    func(*ending) // called once a transaction, from any goroutine

	lastTrashWait atomic.Pointer[trashWait]

	mu     sync.Mutex
	out    map[protocol.BrokerID]*outgoing
	retry  []func()
	timer  *time.Timer
	closed bool
}

// outgoing is what is to be written by one broker.
type outgoing struct {
	waiting  []portion
	underWay int // requests
}

// portion is partitions of one transaction that one broker leads.
type portion struct {
	*delivery
	partitions []protocol.TopicPartition
}

// delivery is a transaction on its way. left is the partitions that have yet to be told; markers.mu guards it.
type delivery struct {
	*ending
	left   int
	warned atomic.Bool
}

const (
	retryPause  = 50 * time.Millisecond // before a marker is tried again
	maxUnderWay = 4                     // requests to one broker: one partition that is slow does not hold up all
	maxTold     = 4000                  // partitions in one request: about 1 MiB if their topics' names are as long as they may be
)

// write has the partitions of a transaction told.
func (m *markers) write(e *ending) {
	targets := e.of.markerTargets(m.cluster)
	m.send(&delivery{ending: e, left: len(targets)}, targets)
}

// send looks for the leaders of partitions.
func (m *markers) send(d *delivery, tps []protocol.TopicPartition) {
	if d.stopped.Load() {
		return
	}
	byLeader := map[protocol.BrokerID][]protocol.TopicPartition{}
	gone := 0
	for _, tp := range tps {
		leader, exists := m.cluster.Leader(tp)
		if !exists {
			gone++
			continue
		}
		byLeader[leader] = append(byLeader[leader], tp)
	}
	m.delivered(d, gone)
	for leader, tps := range byLeader {
		if leader == protocol.NoBroker {
			m.again(d, tps)
			continue
		}
		m.mu.Lock()
		o := m.out[leader]
		if o == nil {
			o = &outgoing{}
			m.out[leader] = o
		}
		o.waiting = append(o.waiting, portion{d, tps})
		m.mu.Unlock()
		m.flush(leader)
	}
}

// flush sends what waits for a broker, unless that has enough to do: then it is called again when it has answered.
func (m *markers) flush(to protocol.BrokerID) {
	m.mu.Lock()
	o := m.out[to]
	var all []portion
	if !m.closed && o.underWay < maxUnderWay {
		all = o.take()
	}
	if len(all) == 0 {
		m.mu.Unlock()
		return
	}
	o.underWay++
	m.mu.Unlock()
	m.cluster.WriteMarkers(to, request(all), func(resp *kmsg.WriteTxnMarkersResponse, err error) {
		m.mu.Lock()
		o.underWay--
		m.mu.Unlock()
		if err != nil {
			m.logger.Debug("cannot write transaction markers: retrying", "broker", to, "error", err)
			resp = &kmsg.WriteTxnMarkersResponse{}
		}
		m.answered(to, all, resp)
		m.flush(to)
	})
}

// take is what the next request has. What another coordinator does by now is left out: its producer may have begun another transaction, which a marker of this one would end.
func (o *outgoing) take() (all []portion) {
	for room := maxTold; room > 0 && len(o.waiting) > 0; {
		p := &o.waiting[0]
		n := len(p.partitions)
		if !p.stopped.Load() {
			n = min(n, room)
			all = append(all, portion{p.delivery, p.partitions[:n]})
			room -= n
		}
		if p.partitions = p.partitions[n:]; len(p.partitions) == 0 {
			*p = portion{}
			o.waiting = o.waiting[1:]
		}
	}
	return all
}

func request(all []portion) *kmsg.WriteTxnMarkersRequest {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Version = req.MaxVersion()
	for _, p := range all {
		k := kmsg.NewWriteTxnMarkersRequestMarker()
		k.ProducerID, k.ProducerEpoch, k.Committed = int64(p.of.producer), int16(p.of.epoch), p.of.commits()
		k.CoordinatorEpoch, k.TransactionVersion = int32(p.epoch), int8(p.of.version)
		byTopic(p.partitions, func(topic string, partitions []int32) {
			k.Topics = append(k.Topics, kmsg.WriteTxnMarkersRequestMarkerTopic{Topic: topic, Partitions: partitions})
		})
		req.Markers = append(req.Markers, k)
	}
	return req
}

// answered looks at what a broker says of each partition. One that it says nothing of is tried again.
func (m *markers) answered(by protocol.BrokerID, all []portion, resp *kmsg.WriteTxnMarkersResponse) {
	type place struct {
		producer int64
		protocol.TopicPartition
	}
	codes := map[place]int16{}
	for _, k := range resp.Markers {
		for _, t := range k.Topics {
			for _, p := range t.Partitions {
				codes[place{k.ProducerID, protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}}] = p.ErrorCode
			}
		}
	}
	for _, p := range all {
		var again []protocol.TopicPartition
		for _, tp := range p.partitions {
			if code, told := codes[place{int64(p.of.producer), tp}]; !told || !m.final(by, p.delivery, tp, code) {
				again = append(again, tp)
			}
		}
		m.metrics.markers.Add(float64(len(p.partitions) - len(again)))
		m.metrics.failures.Add(float64(len(again)))
		m.delivered(p.delivery, len(p.partitions)-len(again))
		if len(again) > 0 {
			m.again(p.delivery, again)
		}
	}
}

// final tells whether nothing is left to do for a partition.
func (m *markers) final(by protocol.BrokerID, d *delivery, tp protocol.TopicPartition, code int16) bool {
	err := kerr.ErrorForCode(code)
	ended := err == nil || code == kerr.InvalidProducerEpoch.Code // a later transaction is there, so this one is over
	if err != nil && !kerr.IsRetriable(err) && !d.warned.Swap(true) {
		partition := tp
		partition.Topic, _ = m.cluster.Describe(tp.Topic)
		m.logger.Warn("partition leader rejected a transaction marker", "partition", partition.String(), "broker", by,
			"transactional_id", protocol.Printable(d.id), "producer_id", d.of.producer,
			"producer_epoch", d.of.epoch, "error", err)
	}
	if w := m.lastTrashWait.Load(); ended && w != nil && w.delivery == d && w.target == tp {
		m.lastTrashWait.CompareAndSwap(w, nil)
	}
	return ended
}

// delivered notes that n more partitions of a transaction have been told.
func (m *markers) delivered(d *delivery, n int) {
	if n == 0 {
		return
	}
	m.mu.Lock()
	d.left -= n
	all := d.left == 0
	m.mu.Unlock()
	if all {
		m.told(d.ending)
	}
}

// again tries partitions once more, after a pause.
func (m *markers) again(d *delivery, tps []protocol.TopicPartition) {
	m.noteTrashWait(d, tps)
	m.later(func() { m.send(d, tps) })
}

// later calls f after a pause, with all that is to be done then.
func (m *markers) later(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return
	}
	if m.retry = append(m.retry, f); len(m.retry) == 1 {
		m.timer = time.AfterFunc(retryPause, m.retryAll)
	}
}

func (m *markers) retryAll() {
	m.mu.Lock()
	all := m.retry
	m.retry = nil
	m.mu.Unlock()
	for _, f := range all {
		f()
	}
}

// close forgets what is not written.
func (m *markers) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed, m.retry = true, nil
	if m.timer != nil {
		m.timer.Stop()
	}
}
