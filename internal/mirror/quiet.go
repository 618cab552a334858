package mirror

import (
	"maps"
	"sync"
	"time"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/mirror/promotion"
	"ottla/protocol"
)

// Other producers count as gone after twice the interval at which they have been writing, within these limits.
const minQuiet, maxQuiet = 3 * time.Second, 15 * time.Second

// foreignWrites remembers when something other than this broker last wrote to the source's partitions.
type foreignWrites struct {
	mu         sync.Mutex
	partitions map[protocol.TopicIDPartition]writeHistory
	topics     map[protocol.TopicID]promotion.Activity // also what other leaders have seen
}

type writeHistory struct {
	epoch   protocol.LeaderEpoch
	end     protocol.Offset
	since   time.Time // when end was first seen
	written bool      // end has moved in this leadership
	gaps    [2]time.Duration
}

// observe takes a partition's ForeignEnd, and fills in QuietInMs and ForeignWrites.
func (f *foreignWrites) observe(id protocol.TopicIDPartition, p *api.Partition, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	h, known := f.partitions[id]
	switch {
	case !known || h.epoch != p.LeaderEpoch || h.end < 0:
		h = writeHistory{epoch: p.LeaderEpoch, end: p.ForeignEnd, since: now}
	case p.ForeignEnd > h.end:
		if h.written {
			h.gaps = [2]time.Duration{h.gaps[1], now.Sub(h.since)}
		}
		h.end, h.since, h.written = p.ForeignEnd, now, true
		f.addLocked(id.ID, promotion.Activity{Bursts: []promotion.Burst{{FromMs: now.UnixMilli(), ToMs: now.UnixMilli()}}})
	}
	if f.partitions == nil {
		f.partitions = map[protocol.TopicIDPartition]writeHistory{}
	}
	f.partitions[id] = h
	quiet := min(max(2*min(h.gaps[0], h.gaps[1]), minQuiet), maxQuiet)
	p.ForeignEnd, p.QuietInMs = h.end, max(0, h.since.Add(quiet).Sub(now).Milliseconds())
	p.ForeignWrites = h.written && p.QuietInMs > 0
}

func (f *foreignWrites) addLocked(topic protocol.TopicID, a promotion.Activity) {
	if f.topics == nil {
		f.topics = map[protocol.TopicID]promotion.Activity{}
	}
	f.topics[topic] = promotion.Merge(f.topics[topic], a).Latest()
}

func (f *foreignWrites) learn(topic protocol.TopicID, a promotion.Activity) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.addLocked(topic, a)
}

func (f *foreignWrites) activity(topic protocol.TopicID) promotion.Activity {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.topics[topic]
}

func (f *foreignWrites) forget(gone func(protocol.TopicID) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.partitions, func(id protocol.TopicIDPartition, _ writeHistory) bool { return gone(id.ID) })
	maps.DeleteFunc(f.topics, func(id protocol.TopicID, _ promotion.Activity) bool { return gone(id) })
}
