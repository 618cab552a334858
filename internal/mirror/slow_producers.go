package mirror

// This file finds the source's producers that pause for longer than a promotion watches. It judges whole topics,
// because a busy producer may write to each single partition rarely. There are two kinds of evidence:
//
//   - The leaders note when the source gets records that they have not forwarded. That needs no timestamps, and
//     forwarded records do not hide them. But it is kept in memory, and cannot tell producers apart.
//   - The last copied batches have timestamps and producer ids, which outlast a restart.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/promotion"
	"ottla/protocol"
)

const (
	shareWritesInterval = 10 * time.Second
	// maxSlowWait is how long a promotion waits for a slow producer to count as gone, instead of refusing.
	maxSlowWait = 30 * time.Second

	// What one broker reads for a promotion. Its partitions have equal shares.
	scanBatches, scanBytes = 100_000, 128 << 20
	scanTimeout            = 3 * time.Second
)

// topicWrites is what brokers know of the other producers of a topic.
type topicWrites struct {
	Seen promotion.Activity `json:"seen,omitzero"`
	// Stored has the timestamps of the copied batches, which are complete from StoredSinceMs on.
	Stored        map[protocol.ProducerID][]promotion.Burst `json:"stored,omitempty"`
	StoredSinceMs int64                                     `json:"stored_since_ms,omitempty"`
}

func (w topicWrites) join(other topicWrites) topicWrites {
	w.Seen, w.StoredSinceMs = promotion.Merge(w.Seen, other.Seen), max(w.StoredSinceMs, other.StoredSinceMs)
	if w.Stored == nil && len(other.Stored) > 0 {
		w.Stored = map[protocol.ProducerID][]promotion.Burst{}
	}
	for id, bursts := range other.Stored {
		w.Stored[id] = append(w.Stored[id], bursts...)
	}
	return w
}

// slowest returns the rhythm that is the last to count as gone. It ignores the writes before sinceMs.
func (w topicWrites) slowest(sinceMs int64) promotion.Rhythm {
	since := promotion.Activity{SinceMs: max(sinceMs, w.StoredSinceMs)}
	var producers, brief []promotion.Activity
	for _, bursts := range w.Stored {
		a := promotion.Merge(since, promotion.Activity{Bursts: bursts})
		producers = append(producers, a)
		if a.Brief() { // a job gets a new producer id in each run
			brief = append(brief, a)
		}
	}
	slowest := w.Seen.Rhythm()
	for _, a := range append(producers, promotion.Merge(producers...), promotion.Merge(brief...)) {
		if r := a.Rhythm(); r.GoneAt().After(slowest.GoneAt()) {
			slowest = r
		}
	}
	return slowest
}

// localWrites returns this broker's knowledge by topic name.
func (m *session) localWrites(ctx context.Context, names []string, scan bool) map[string]topicWrites {
	topics, writes := m.mirrored(names), map[string]topicWrites{}
	for _, t := range topics {
		if seen := m.foreign.activity(t.ID); len(seen.Bursts) > 0 {
			writes[t.Name] = topicWrites{Seen: seen}
		}
	}
	if !scan {
		return writes
	}
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	shares := 0
	for range m.led(topics) {
		shares++
	}
	for t, id := range m.led(topics) {
		writes[t.Name] = writes[t.Name].join(m.scanWrites(ctx, t, id, max(shares, 1)))
	}
	return writes
}

// scanWrites reads a partition backwards from its last record that this leader has not forwarded. Earlier forwards
// without a producer id count as other producers' writes, which only delays a promotion.
func (m *session) scanWrites(
	ctx context.Context, t *state.Topic, id protocol.TopicIDPartition, shares int,
) topicWrites {
	img, nowMs := m.service.local.Image(), time.Now().UnixMilli()
	w := topicWrites{Stored: map[protocol.ProducerID][]promotion.Burst{}, StoredSinceMs: nowMs}
	log, err := m.service.broker.Replicas.Mirrored(id.ID, id.Partition)
	if err != nil { // the promotion's other checks report that
		return w
	}
	offsets := log.Offsets()
	at := min(m.progressOf(t, id).ForeignEnd, offsets.LogEnd) - 1
	for batches, bytes := 0, 0; batches*shares < scanBatches && bytes*shares < scanBytes; batches++ {
		if at < offsets.LogStart || ctx.Err() != nil {
			break
		}
		h, found, err := log.HeaderAt(at)
		if err != nil {
			m.link.Logger.Warn("cannot look for slow producers in the copy", "topic", t.Name, "error", err)
		}
		if err != nil || h.Length == 0 { // the latter is not on the local disk
			break
		}
		at, bytes = min(at, h.BaseOffset)-1, bytes+h.Size()
		if !found || h.Attributes.Control() || h.MaxTimestamp <= 0 || h.MaxTimestamp > nowMs {
			continue
		}
		w.StoredSinceMs = h.MaxTimestamp
		if !issuedHere(img, h.ProducerID) {
			write := promotion.Burst{FromMs: h.MaxTimestamp, ToMs: h.MaxTimestamp}
			w.Stored[h.ProducerID] = append(w.Stored[h.ProducerID], write)
		}
	}
	if at < offsets.LogStart {
		w.StoredSinceMs = 0
	}
	for producer, bursts := range w.Stored {
		w.Stored[producer] = promotion.Merge(promotion.Activity{Bursts: bursts}).Bursts
	}
	return w
}

// issuedHere reports whether a producer has its id from this cluster. Since its first mirror, the cluster counts
// from a random id above 2^48, and no cluster uses 2^32 ids.
func issuedHere(img *image.Image, id protocol.ProducerID) bool {
	age := img.NextProducerID() - id
	return 0 < age && age < 1<<32
}

// shareForeignWrites learns what the other brokers have seen, so that a rolling restart loses none of it. That
// matters only while forwarded records bury the others in the log.
func (m *session) shareForeignWrites(ctx context.Context) {
	for retry.Sleep(ctx, shareWritesInterval) {
		topics := m.mirrored(nil)
		if !slices.ContainsFunc(topics, func(t *state.Topic) bool { return t.Phase == state.Forwarding }) {
			continue
		}
		writes := m.callAll(ctx, call{Writes: true}).Writes
		for _, t := range topics {
			m.foreign.learn(t.ID, writes[t.Name].Seen)
		}
	}
}

// slowProducers is the verdict on the topics of a promotion.
type slowProducers struct {
	goneAt             map[string]time.Time // by topic
	hopeless           bool                 // waiting would take too long, or a broker has not answered
	blockers, warnings []api.Finding
}

// findSlowProducers holds up a promotion for the rhythms that the mirror has witnessed. Older timestamps may be those
// of imported events, so a rhythm that only they show gives a warning.
func (m *session) findSlowProducers(ctx context.Context, topics []*state.Topic, ignore bool) slowProducers {
	r := m.callAll(ctx, call{Writes: true, ScanWrites: true, Topics: namesOf(topics)})
	found := slowProducers{goneAt: map[string]time.Time{}, hopeless: len(r.Failures) > 0, blockers: r.Failures}
	now := time.Now()
	for _, name := range slices.Sorted(maps.Keys(r.Writes)) {
		witnessed, suspected := r.Writes[name].slowest(m.link.Mirror.CreatedMs), r.Writes[name].slowest(0)
		if witnessed.GoneAt().After(now) && !ignore {
			found.goneAt[name] = witnessed.GoneAt()
			found.hopeless = found.hopeless || witnessed.GoneAt().Sub(now) > maxSlowWait
			blocker := api.Finding{Topic: name, Text: slowProducerBlocker(name, witnessed, now)}
			found.blockers = append(found.blockers, blocker)
		}
		if suspected.GoneAt().After(now.Add(minQuiet)) && suspected.GoneAt().After(found.goneAt[name]) {
			found.warnings = append(found.warnings, api.Finding{Topic: name, Text: describeRhythm(name, suspected, now) +
				" Make sure that it has moved, because its next records at the source are not copied."})
		}
	}
	return found
}

func describeRhythm(topic string, r promotion.Rhythm, now time.Time) string {
	return fmt.Sprintf("A producer has been writing to topic %s at the source with pauses of about %v, last at %s "+
		"(%v ago).", topic, r.Pause.Round(time.Second), r.Last.UTC().Format(time.RFC3339),
		now.Sub(r.Last).Round(time.Second))
}

func slowProducerBlocker(topic string, r promotion.Rhythm, now time.Time) string {
	again := r.GoneAt().Add(time.Second).Truncate(time.Second)
	return fmt.Sprintf("%s Stop or move it, and promote after %s (in %v). If you know that it is gone, promote with "+
		"--ignore-slow-producers.", describeRhythm(topic, r, now), again.UTC().Format(time.RFC3339),
		again.Sub(now).Round(time.Second))
}
