package queue

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/state"
	"ottla/protocol"
)

// Finish archives the offsets in [from, to) without a delivery. The result is that of Acknowledge,
// except that a write that fails is repeated.
func (m *Machine) Finish(now int64, from, to protocol.Offset) (uint64, error) {
	m.Tick(now)
	if to > m.logEnd { // retriable, because a new leader's high watermark may lag
		return 0, protocol.Errorf(kerr.OffsetNotAvailable, "The partition ends at offset %d, before %d.", m.logEnd, to)
	}
	if from = m.nextUnfinished(min(from, to)); from >= to {
		return 0, nil
	}
	archived := state.Range{First: from, Last: to - 1, State: state.Archived}
	m.outbox.changes, m.outbox.flushAt = append(m.outbox.changes, change{Range: archived, anywhere: true}), 0
	return m.outbox.writes + 1, nil
}

// Purge finishes every record below the log's end, whatever its state. It returns the ID of the Write
// that does so. There always is one, because what is finished in memory may not be stored yet.
func (m *Machine) Purge(now int64) uint64 {
	m.Tick(now)
	all := state.Range{Last: max(m.logEnd, m.spans.end()) - 1, State: state.Archived}
	m.outbox.changes, m.outbox.flushAt = append(m.outbox.changes, change{Range: all, anywhere: true}), 0
	return m.outbox.writes + 1
}

// IsFinished reports whether an offset is finished, or before the start offset.
func (m *Machine) IsFinished(o protocol.Offset) bool { return m.isFinished(o) }

// Finished yields the first and last offset of each run of finished offsets after the start offset.
func (m *Machine) Finished() iter.Seq2[protocol.Offset, protocol.Offset] {
	return m.finished.Runs(m.start)
}
