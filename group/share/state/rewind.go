package state

import (
	"context"
	"time"

	"ottla/group/runtime"
	"ottla/protocol"
)

// Reaches reports whether s says anything about the offsets from o on.
func (s Stored) Reaches(o protocol.Offset) bool {
	_, finished := s.Finished.NextPresent(o)
	return finished || s.StartOffset > o || len(s.Pending) > 0 && s.Pending[len(s.Pending)-1].Last >= o
}

// Rewind forgets the state of the offsets from to on, because the log has lost their records. It is
// fenced like a write, and starts a new incarnation: the caller reads the state again afterwards. A
// rewind whose first response was lost therefore ends with FENCED_STATE_EPOCH.
func (c *Client) Rewind(ctx context.Context, key Key, epochs Epochs, to protocol.Offset) error {
	return c.doAll(ctx, []operation{{kind: opRewind, key: key, epochs: epochs, Update: Update{StartOffset: to}}})[0].err
}

// rewind returns the record of an opRewind. The new incarnation keeps a late copy of the operation from
// undoing the writes that follow it.
func (p partition) rewind(op *operation, now time.Time) runtime.Record {
	v := snapshot{
		header: p.header, Update: Update{StartOffset: min(p.progress.start, op.StartOffset)},
		partial: true, rewindTo: &op.StartOffset, writtenMs: now.UnixMilli(), finished: -1,
	}
	v.snapshotEpoch++
	if v.epochs.Incarnation++; p.epochs.Incarnation == 0 { // Kafka's state
		v.epochs.Incarnation = newIncarnation()
	}
	v.epochs.Leader = op.epochs.Leader
	return v.record(op.key)
}

// below returns a copy of p without the offsets from end on.
func (p *progress) below(end protocol.Offset) *progress {
	kept := &progress{start: min(p.start, end)}
	for first, last := range p.finished.Runs(0) {
		kept.finished.Add(first, min(last, end-1))
	}
	for r := range p.pending.from(0) {
		if r.First < end {
			kept.pending.insert(r.between(r.First, min(r.Last, end-1)))
		}
	}
	return kept
}
