package replica

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/meta/trash"
	"ottla/log"
	"ottla/protocol"
)

// Traffic is what was appended to a broker's partitions as their leader, and what consumers have
// fetched from them. Replication does not count. Bytes are those of record batches as consumers get them.
type Traffic struct{ BytesIn, BytesOut, RecordsIn, RecordsOut int64 }

func (t Traffic) plus(o Traffic) Traffic {
	return Traffic{t.BytesIn + o.BytesIn, t.BytesOut + o.BytesOut, t.RecordsIn + o.RecordsIn, t.RecordsOut + o.RecordsOut}
}

func (t Traffic) minus(o Traffic) Traffic {
	return t.plus(Traffic{-o.BytesIn, -o.BytesOut, -o.RecordsIn, -o.RecordsOut})
}

// hostedTopic is what the partitions of one topic on this broker share. It lasts until the topic is
// deleted, so its counters survive replicas that leave and return.
type hostedTopic struct {
	manager *Manager // here because Partition has no room for a second pointer
	name    string
	created time.Time

	bytesIn, bytesOut, recordsIn, recordsOut atomic.Int64

	// Guarded by hostedTopics.mu. Each scrape adds what was counted since the one before either to own
	// or to hostedTopics.others, so neither ever goes down.
	scraped Traffic // the counters at the last scrape
	own     Traffic // the values of the topic's own series
	named   bool    // the last scrape showed the topic's own series

	sampled Traffic // the counters at the last SampleTraffic; guarded likewise

	openAt    atomic.Int64 // the offset of an image in which the topic has no state.Closing
	appending atomic.Int32 // appends in progress that have not seen a state.Closing

	undo atomic.Pointer[undo]
}

func (t *hostedTopic) traffic() Traffic {
	return Traffic{t.bytesIn.Load(), t.bytesOut.Load(), t.recordsIn.Load(), t.recordsOut.Load()}
}

func (p *Partition) countAppended(info *log.AppendInfo) {
	if !info.Duplicate {
		p.bytesIn.Add(int64(info.Bytes))
		p.recordsIn.Add(int64(info.NextOffset - info.BaseOffset))
	}
}

// CountFetched adds what a consumer is sent to the topic's metrics. It takes no lock and allocates nothing.
func (p *Partition) CountFetched(bytes, records int64) {
	p.bytesOut.Add(bytes)
	p.recordsOut.Add(records)
}

// hostedTopics has the topics that have, or had, a replica on this broker. The produce and fetch
// paths never come here: a Partition points to its topic.
type hostedTopics struct {
	mu      sync.Mutex
	all     map[protocol.TopicID]*hostedTopic
	others  Traffic // the series that sums the topics beyond the limit
	deleted Traffic // of the deleted topics
}

// hosted returns the entry of a topic, which it adds if necessary.
func (m *Manager) hosted(t *image.Topic) *hostedTopic {
	h := &m.topics
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.all == nil {
		h.all = map[protocol.TopicID]*hostedTopic{}
	}
	if h.all[t.ID] == nil {
		h.all[t.ID] = &hostedTopic{manager: m, name: t.Name, created: time.Now()}
	}
	return h.all[t.ID]
}

// forget drops a deleted topic.
func (h *hostedTopics) forget(id protocol.TopicID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.all[id]; t != nil {
		h.deleted = h.deleted.plus(t.traffic())
		delete(h.all, id)
	}
}

// ClientTraffic sums all topics but the internal ones since the broker's start. It never goes down.
func (m *Manager) ClientTraffic() Traffic {
	h := &m.topics
	h.mu.Lock()
	defer h.mu.Unlock()
	sum := h.deleted
	for _, t := range h.all {
		if !protocol.IsInternal(t.name) {
			sum = sum.plus(t.traffic())
		}
	}
	return sum
}

// Appended returns what this broker has appended to a topic as a leader, and since when it has counted.
func (m *Manager) Appended(id protocol.TopicID) (bytes, records int64, since time.Time) {
	h := &m.topics
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.all[id]; t != nil {
		return t.bytesIn.Load(), t.recordsIn.Load(), t.created
	}
	return 0, 0, since
}

// SampleTraffic visits the topics that have had traffic since the previous call, with that traffic.
// visit must not call the manager.
func (m *Manager) SampleTraffic(visit func(protocol.TopicID, Traffic)) {
	h := &m.topics
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, t := range h.all {
		if now := t.traffic(); now != t.sampled {
			visit(id, now.minus(t.sampled))
			t.sampled = now
		}
	}
}

// otherTopics labels the sum of the topics beyond the limit. It is not a legal topic name.
const otherTopics = "(other)"

// topicSeries is the values of one topic's metrics.
type topicSeries struct {
	name string
	Traffic
	size int64
}

// topicScrape is a topic during one scrape.
type topicScrape struct {
	*hostedTopic
	now  Traffic
	size int64
}

// topicSeries returns the series of at most limit topics, then their sum for all others if there are
// or were any, and how many those are. It loads no log.
func (m *Manager) topicSeries(limit int) (series []topicSeries, omitted int) {
	h := &m.topics
	h.mu.Lock()
	defer h.mu.Unlock()
	topics := make([]topicScrape, 0, len(h.all))
	for id, t := range h.all {
		if trash.IsHiddenName(t.name) {
			continue
		}
		s := topicScrape{hostedTopic: t, now: t.traffic()}
		for _, p := range m.table.topic(id) {
			if p != nil {
				s.size += p.log.LoadedSize()
			}
		}
		topics = append(topics, s)
	}
	if omitted = max(0, len(topics)-limit); omitted > 0 {
		slices.SortFunc(topics, mostDeservingFirst)
	}
	others := topicSeries{name: otherTopics}
	for rank, t := range topics {
		added := t.now.minus(t.scraped)
		t.scraped, t.named = t.now, rank < limit
		if t.named {
			t.own = t.own.plus(added)
			series = append(series, topicSeries{t.name, t.own, t.size})
		} else {
			h.others = h.others.plus(added)
			others.size += t.size
		}
	}
	if others.Traffic = h.others; omitted > 0 || h.others != (Traffic{}) {
		series = append(series, others)
	}
	return series, omitted
}

// mostDeservingFirst ranks topics for the limited series. A series that has counted something stays,
// so that a graph does not break off; the remaining ones go to the busiest topics, then to the largest.
func mostDeservingFirst(a, b topicScrape) int {
	if aStays, bStays := a.named && a.own != (Traffic{}), b.named && b.own != (Traffic{}); aStays != bStays {
		if aStays {
			return -1
		}
		return 1
	}
	order := cmp.Or(cmp.Compare(b.now.BytesIn+b.now.BytesOut, a.now.BytesIn+a.now.BytesOut), cmp.Compare(b.size, a.size))
	if order != 0 {
		return order
	}
	return strings.Compare(a.name, b.name)
}
