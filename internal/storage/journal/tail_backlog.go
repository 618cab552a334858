package journal

// This file reports the tails that have stopped at inline records. A restore loses more than an interval of those.

import (
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
)

// backlog says since when a tail has been unable to reach an offset. It is zero for a tail that keeps up.
type backlog struct {
	end   protocol.Offset
	since time.Time
}

// backlogs sums up those of a broker.
type backlogs struct {
	partitions []string
	since      time.Time // the earliest
}

// noteBacklog is called after t was extended towards end. A backlog that the uploader keeps clearing does not age.
func (t *tail) noteBacklog(old mark, end protocol.Offset) {
	switch {
	case t.inlineBytes <= maxInlineBytes || t.to >= end:
	case old.tail != nil && t.to < old.tail.backlog.end:
		t.backlog = old.tail.backlog
	default:
		t.backlog = backlog{end, time.Now()}
	}
}

// reportBacklogs must follow readMarks, which freezes the marks of partitions that are deleted or led elsewhere.
func (w *writer) reportBacklogs(img *image.Image) {
	all := backlogs{since: time.Now()}
	for p, k := range w.manifest.marks {
		topic := img.TopicByID(p.ID)
		if topic == nil || k.untilMs != 0 || k.tail == nil || k.tail.backlog.since.IsZero() {
			continue
		}
		all.partitions = append(all.partitions, fmt.Sprintf("%s-%d", topic.Name, p.Partition))
		if since := k.tail.backlog.since; since.Before(all.since) {
			all.since = since
		}
	}
	slices.Sort(all.partitions)
	w.j.mu.Lock()
	defer w.j.mu.Unlock()
	w.j.behind = all
}
