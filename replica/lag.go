package replica

import (
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// few is how many bytes a flush takes along for next to nothing.
const few = 64 << 10

// lag tells whether a portion is old records, and how urgent they are. Who lacks what is committed is not in sync; with the last few of them it will be, which is not to wait for others.
func (f *follow) lag(o *peer.Portion) log.Lag {
	p, h := f.part, &f.link.headway
	at := stand{lags: p.log.LogEndOffset() < o.HighWatermark, bytes: int64(len(o.Records)), remaining: o.Remaining}
	if f.last.lags {
		h.note(f.last, at, time.Now())
	}
	f.last = at
	switch {
	case !at.lags || at.bytes <= few:
		return log.Current
	case h.loses, p.flags.has(pacedCopy) && p.receives().isChosen():
		return log.Urgent
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spare {
		return log.Moving
	}
	return log.Returning
}

// isSpare tells whether a broker's replica is a new one that nobody misses: without it as many are in sync as there are to be. One in the place of a broker that has died is missed.
func isSpare(state *image.Partition, broker protocol.BrokerID) bool {
	return isCopy(state, broker) && isCalmMove(state)
}

// isCalmMove reports whether a partition is being reassigned and has a full ISR meanwhile.
func isCalmMove(state *image.Partition) bool {
	r := state.Reassignment
	return r != nil && len(state.ISR) >= len(state.Replicas)-len(r.Removing)
}

// The copies of a reassignment begin in so many steps, so far apart: each makes a folder and fetches a portion before any rest paces it, and all nodes hear of them at one moment.
const (
	staggerSteps = 16
	staggerStep  = 10 * time.Millisecond
)

// staggered is when a broker's replica first asks its leader; the zero time: at once, as somebody may wait for it.
func staggered(state *image.Partition, broker protocol.BrokerID, topic protocol.TopicID, partition int32) time.Time {
	if !isSpare(state, broker) || slices.Contains(state.ISR, broker) {
		return time.Time{}
	}
	return time.Now().Add(time.Duration((int(topic[0])+int(partition))%staggerSteps) * staggerStep)
}

// stand is where a replica was when a portion came.
type stand struct {
	lags             bool  // it lacked what is committed
	bytes, remaining int64 // of the portion, and behind it in the leader's log
}

// headwayTime is how long replicas are watched for one verdict.
const headwayTime = 10 * time.Second

// headway is whether the replicas that lag behind one leader are copied at least twice as fast as producers write to them: else they would be in sync late, or never. They count together, as most of them fall behind while
// they wait for their turn.
type headway struct {
	since, last     time.Time // of the first and the last portion that are counted
	copied, written int64     // bytes: offsets would not do, as old records may be of another size than new ones
	loses           bool      // until one of the replicas is there
}

// note counts what has happened to a replica from one portion to the next.
func (h *headway) note(was, is stand, now time.Time) {
	if now.Sub(h.last) > headwayTime {
		*h = headway{since: now}
	}
	h.last, h.loses = now, h.loses && is.lags
	if is.lags {
		h.copied += is.bytes
		h.written += max(0, is.bytes+is.remaining-was.remaining) // compaction makes it less
	}
	if now.Sub(h.since) >= headwayTime {
		*h = headway{since: now, last: now, loses: h.loses || h.copied < 2*h.written}
	}
}
