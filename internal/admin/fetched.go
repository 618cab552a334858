package admin

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/batch"
)

// MaxInflatedBytes bounds one batch, and roughly the work for one partition of a response.
const MaxInflatedBytes = 64 << 20

// Fetched is one partition of a Fetch response.
type Fetched struct {
	Batches []byte // the last one may be cut off
	Aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction
	// First says that no earlier partition of the response has data. The broker then sends at least one
	// whole batch, however large, so an empty answer means that there is none.
	First bool
	// Unstable says that the batches lie at or after the last stable offset, where Aborted does not reach.
	Unstable bool
}

// Outcome says what has become of a record's transaction. It is empty for a committed record, and for one that
// was written without a transaction.
type Outcome string

// The outcomes.
const (
	Aborted   Outcome = "aborted"
	Undecided Outcome = "undecided" // its transaction, or an earlier one in the partition, is open
	Redriven  Outcome = "redriven"  // a copy for one queue, which other readers pass over like an aborted record
)

// Walk visits the records with offsets in [from, to) until visit returns false, leaving out markers
// and aborted records. It returns the offset from which on records have not been visited.
func (f Fetched) Walk(from, to int64, visit func(*batch.Record) bool) (int64, error) {
	return f.WalkOutcomes(from, to, false, func(r *batch.Record, _ Outcome) bool { return visit(r) })
}

// WalkOutcomes is Walk with each record's outcome, and on request with the aborted records.
func (f Fetched) WalkOutcomes(
	from, to int64, withAborted bool, visit func(*batch.Record, Outcome) bool,
) (int64, error) {
	if len(f.Batches) == 0 && f.First {
		return to, nil
	}
	if from >= to {
		return from, nil
	}
	work := 0
	err := f.EachBatch(func(h *batch.Header, b []byte, outcome Outcome) (bool, error) {
		next, stopped := int64(h.NextOffset()), false
		if !h.Attributes.Control() && (withAborted || (outcome != Aborted && outcome != Redriven)) {
			err := batch.Visit(b, MaxInflatedBytes, func(r *batch.Record) bool {
				work += batch.HeaderSize + len(r.Key) + len(r.Value)
				if offset := int64(r.Offset); offset >= from && offset < to && !visit(r, outcome) {
					next, stopped = offset+1, true
				}
				return !stopped
			})
			if err != nil {
				return false, fmt.Errorf("the batch at offsets %d to %d cannot be read: %w",
					h.BaseOffset, h.LastOffset(), err)
			}
		}
		from = max(from, min(next, to))
		return !stopped && from < to && work < MaxInflatedBytes, nil
	})
	return from, err
}

// EachBatch visits the whole batches, including markers, until visit returns false or an error. It checks their
// checksums first.
func (f Fetched) EachBatch(visit func(h *batch.Header, b []byte, outcome Outcome) (more bool, _ error)) error {
	aborted := slices.Clone(f.Aborted)
	var h batch.Header
	for rest := f.Batches; len(rest) >= batch.HeaderSize; rest = rest[h.Size():] {
		if err := batch.ParseHeader(rest, &h); err != nil {
			return fmt.Errorf("the batch at offset %d is invalid: %w", int64(binary.BigEndian.Uint64(rest)), err)
		}
		if h.Size() > len(rest) {
			break
		}
		if !batch.CheckCRC(rest) {
			return fmt.Errorf("the batch at offset %d is corrupt: its checksum does not match", h.BaseOffset)
		}
		ofThisBatch := func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return t.ProducerID == int64(h.ProducerID) && t.FirstOffset <= int64(h.LastOffset())
		}
		var outcome Outcome
		if h.Attributes.Transactional() && f.Unstable {
			outcome = Undecided
		} else if h.Attributes.Transactional() && slices.ContainsFunc(aborted, ofThisBatch) {
			outcome = Aborted
		} else if h.ProducerID.IsForOneQueue() {
			outcome = Redriven
		}
		if h.Attributes.Control() {
			aborted = slices.DeleteFunc(aborted, ofThisBatch)
		}
		if more, err := visit(&h, rest[:h.Size()], outcome); !more || err != nil {
			return err
		}
	}
	return nil
}
