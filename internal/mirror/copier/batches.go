package copier

import (
	"errors"

	"ottla/log/batch"
	"ottla/protocol"
)

var errOverlap = errors.New("a batch spans the end of the copy")

// run is consecutive whole batches of a response.
type run struct {
	batches    []byte
	base, next protocol.Offset
	last       batch.Header // with the source's leader epoch
	compacted  bool         // some offsets have no record
}

// parseWhole decodes the first batch's header, and reports whether data has all of that batch.
func parseWhole(data []byte, h *batch.Header) (bool, error) {
	if len(data) < batch.HeaderSize {
		return false, nil
	}
	err := batch.ParseHeader(data, h)
	return err == nil && h.Size() <= len(data), err
}

// dropBelow drops the batches that end at or below offset. Some brokers begin a response with such.
func dropBelow(data []byte, offset protocol.Offset) []byte {
	var h batch.Header
	for {
		if whole, _ := parseWhole(data, &h); !whole || h.NextOffset() > offset {
			return data // the caller meets any error again
		}
		data = data[h.Size():]
	}
}

// continuation returns the batches that can follow a log which ends at end. It fails only if the first cannot.
func continuation(data []byte, end protocol.Offset) (run, error) {
	data = dropBelow(data, end)
	r := run{next: end}
	var h batch.Header
	for {
		size := len(r.batches)
		whole, err := parseWhole(data[size:], &h)
		if whole && h.BaseOffset < r.next {
			whole, err = false, errOverlap
		}
		switch {
		case !whole && size == 0:
			return r, err
		case !whole:
			return r, nil
		case size == 0:
			r.base = h.BaseOffset
		}
		r.compacted = r.compacted || h.BaseOffset > r.next || h.Count <= h.LastOffsetDelta
		r.batches, r.next, r.last = data[:size+h.Size()], h.NextOffset(), h
	}
}

// intact reports whether compaction has left a batch as it was written.
func intact(h *batch.Header) bool {
	return h.Count > h.LastOffsetDelta && !h.Attributes.DeleteHorizon()
}

// sameOrigin reports whether two batches that end at the same offset can be what is left of one batch.
func sameOrigin(ours, theirs *batch.Header) bool {
	switch {
	case theirs.Count == 0:
		return true
	case ours.BaseOffset != theirs.BaseOffset:
		return false
	// A broker may clear the transactional flag of committed records when it compacts.
	case intact(ours) && intact(theirs) && ours.Attributes.Transactional() == theirs.Attributes.Transactional():
		return ours.CRC == theirs.CRC
	case intact(ours) && ours.MaxTimestamp != protocol.NoTimestamp && theirs.MaxTimestamp > ours.MaxTimestamp:
		return false
	}
	return ours.ProducerID == theirs.ProducerID && ours.ProducerEpoch == theirs.ProducerEpoch &&
		ours.BaseSequence == theirs.BaseSequence
}
