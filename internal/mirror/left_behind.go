package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ottla/internal/mirror/api"
	"ottla/internal/mirror/promotion"
	"ottla/internal/mirror/state"
	"ottla/protocol"
)

const (
	leftBehindInterval = 10 * time.Second
	leftBehindTimeout  = 2 * time.Second
)

// leftBehind has the records that the source holds beyond the ends of promoted topics. They come from a producer
// that was forgotten, or were cut off by a forced promotion.
type leftBehind struct {
	mu     sync.Mutex
	ranges map[protocol.TopicPartition]offsetRange
}

type offsetRange struct{ from, to protocol.Offset }

// findLeftBehind asks the source. What was found stays reported when the source is shut down.
func (m *session) findLeftBehind(ctx context.Context) {
	promoted := map[string]*state.Topic{}
	for _, t := range m.Image().MirrorTopics(m.link.Mirror.Name) {
		if !t.Mirrored() {
			promoted[t.Name] = t
		}
	}
	ctx, cancel := context.WithTimeout(ctx, leftBehindTimeout)
	defer cancel()
	ends, err := m.SourceEnds(ctx, slices.Collect(maps.Values(promoted)))
	if err != nil {
		m.link.Logger.Debug("the source does not answer for all promoted topics", "error", err)
	}
	for id, end := range ends {
		left := offsetRange{to: end}
		if copied := promoted[id.Topic].Ends; int(id.Partition) < len(copied) {
			left.from = copied[id.Partition].Offset
		}
		if left.from < left.to && m.leftBehind.note(id, left) {
			m.link.Logger.Warn("the source has records that the promoted topic lacks",
				"partition", id.String(), "from_offset", left.from, "source_end", left.to)
		}
	}
}

func (l *leftBehind) note(id protocol.TopicPartition, r offsetRange) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ranges == nil {
		l.ranges = map[protocol.TopicPartition]offsetRange{}
	}
	_, known := l.ranges[id]
	l.ranges[id] = r
	return !known
}

func (l *leftBehind) findings() []api.Finding {
	l.mu.Lock()
	defer l.mu.Unlock()
	var o promotion.Obstacles
	for id, r := range l.ranges {
		o.Add(id, fmt.Sprintf("the source has offsets %d to %d, which the promotion did not copy; stop what writes "+
			"there, produce the records here if they are needed, and delete the mirror", r.from, r.to-1))
	}
	return o.Findings()
}
