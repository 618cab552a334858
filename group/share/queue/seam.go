package queue

import (
	"errors"

	"ottla/group/share/state"
	"ottla/protocol"
)

type change struct{}

// Machine is one share partition. It is not safe for concurrent use.
type Machine struct{}

// New returns the machine for stored state, and takes ownership of it. If stored.StartOffset is
// NoOffset, the machine starts at resetOffset and offers a Write that stores it. Call SetLog next.
func New(stored state.Stored, resetOffset protocol.Offset, settings Settings, budget *Budget) *Machine {
	return &Machine{}
}

// Close returns the machine's part of the budget. The machine must not be used afterwards.
func (m *Machine) Close() {}

// Configure applies settings. It is cheap when they have not changed.
func (m *Machine) Configure(now int64, settings Settings) {}

// SetLog reports the log start offset and the end of what the group may read: the high watermark,
// or the last stable offset with read_committed.
func (m *Machine) SetLog(now int64, start, end protocol.Offset) {}

// Tick expires locks and records, and makes due records ready.
func (m *Machine) Tick(now int64) {}

// Deadline returns the time at which Tick should be called next, or Never.
func (m *Machine) Deadline() int64 { return Never }

// Deliverable reports whether a fetch is worth trying.
func (m *Machine) Deliverable() bool { return false }

// NextOffset returns the offset from which to read batches for Acquire, or false if nothing can be
// acquired. It is for groups without queue features.
func (m *Machine) NextOffset() (protocol.Offset, bool) { return 0, false }

// Acquire locks records among batches, which the caller has read from offset from and which are
// consecutive in the log. Offsets between from and the first batch count as compacted away. It
// appends ascending ranges to dst. The state may have changed since NextOffset; an empty result means
// that the caller should ask NextOffset again.
func (m *Machine) Acquire(now int64, r Request, from protocol.Offset, batches []Batch, dst []Acquired) []Acquired {
	return dst
}

// Pick is Acquire for a group with queue features. It appends ascending ranges to dst, and the
// caller then reads their bytes.
func (m *Machine) Pick(now int64, r Request, dst []Acquired) []Acquired { return dst }

// Unacquire undoes the acquisition of ranges, or parts of them, that were not sent. Their delivery
// count goes back.
func (m *Machine) Unacquire(now int64, member string, ranges []Acquired) {}

// Acknowledge applies all of acks or, with an error for the client, none. It returns the ID of the
// Write whose outcome is the client's answer, which is the next that TakeWrite returns, or 0 if
// nothing needs storing.
func (m *Machine) Acknowledge(now int64, member string, acks []Ack) (uint64, error) {
	return 0, errors.ErrUnsupported
}

// ReleaseMember releases the records of a member whose share session has closed.
func (m *Machine) ReleaseMember(now int64, member string) {}

// HoldsUp reports whether records wait for the member's own locks. The caller should then answer
// the member's fetch within milliseconds, because its acknowledgements may be queued behind it.
func (m *Machine) HoldsUp(member string) bool { return false }

// TakeWrite returns the next update to store. Call it until it returns false. Several writes may be
// under way at once.
func (m *Machine) TakeWrite(now int64) (Write, bool) { return Write{}, false }

// Written reports the outcome of w. After a failure, acknowledged records are acquired again, as in
// Kafka, and the machine's own changes are offered again later.
func (m *Machine) Written(now int64, w Write, err error) {}

// TakeDeadLetters returns ascending ranges whose Archiving state is durable. Each is returned once.
func (m *Machine) TakeDeadLetters() []state.Range { return nil }

// DeadLettered reports that the dead letters of ranges from TakeDeadLetters are written.
func (m *Machine) DeadLettered(now int64, ranges []state.Range) {}

// NextScan returns a part of the log to decode. One scan is under way at a time.
func (m *Machine) NextScan(now int64) (Scan, bool) { return Scan{}, false }

// Scanned reports the ascending entries of the batches that were read for s, and the offset after
// the last batch (s.To if the log has no batch left below it). Offsets from s.From up to next that
// have no entry are finished for good: control records, aborted records and compaction gaps. Entries
// outside s are ignored, and so is a scan that began before the settings changed. The machine does
// not keep entries.
func (m *Machine) Scanned(now int64, s Scan, entries []Entry, next protocol.Offset) {}

// ScanFailed reports that the log could not be read for s. The machine asks again after a pause.
func (m *Machine) ScanFailed(now int64, s Scan) {}

// Unblock resolves the failed record at offset, which blocks its key. With retry it is delivered
// once more; otherwise it is dead-lettered or archived. The result is that of Acknowledge.
func (m *Machine) Unblock(now int64, offset protocol.Offset, retry bool) (uint64, error) {
	return 0, errors.ErrUnsupported
}

// Counts returns the partition's lag by cause.
func (m *Machine) Counts(now int64) Counts { return Counts{} }

// TakeTotals returns the counters and resets them.
func (m *Machine) TakeTotals() Totals { return Totals{} }

// Explain says what the record at offset waits for. The entry is optional: without it, the answer
// for a record that is not in memory is ReasonNotLoaded.
func (m *Machine) Explain(now int64, offset protocol.Offset, e *Entry) Explanation {
	return Explanation{}
}

// ExplainKey explains the oldest unfinished record of a key, given as Entry.Key, under key order. The
// offset is NoOffset if the machine knows of none; the reason is then ReasonFinished, or
// ReasonNotLoaded if there may be one that is not in memory.
func (m *Machine) ExplainKey(now int64, key uint64) Explanation { return Explanation{} }
