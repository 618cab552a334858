package admin

import (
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
}

// Walk visits the records with offsets in [from, to) until visit returns false, leaving out markers
// and aborted records. It returns the offset from which on records have not been visited.
func (f Fetched) Walk(from, to int64, visit func(*batch.Record) bool) (int64, error) {
	if len(f.Batches) == 0 && f.First {
		return to, nil
	}
	aborted, work := slices.Clone(f.Aborted), 0
	for rest := f.Batches; len(rest) >= batch.HeaderSize && from < to && work < MaxInflatedBytes; {
		var h batch.Header
		if err := batch.ParseHeader(rest, &h); err != nil {
			return from, fmt.Errorf("the batch at offset %d is invalid: %w", from, err)
		}
		if h.Size() > len(rest) {
			break
		}
		if !batch.CheckCRC(rest) {
			return from, fmt.Errorf("the batch at offset %d is corrupt: its checksum does not match", h.BaseOffset)
		}
		next := int64(h.NextOffset())
		stopped := false
		ofThisBatch := func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return t.ProducerID == int64(h.ProducerID) && t.FirstOffset <= int64(h.LastOffset())
		}
		if h.Attributes.Control() {
			aborted = slices.DeleteFunc(aborted, ofThisBatch)
		} else if !h.Attributes.Transactional() || !slices.ContainsFunc(aborted, ofThisBatch) {
			err := batch.Visit(rest, MaxInflatedBytes, func(r *batch.Record) bool {
				work += batch.HeaderSize + len(r.Key) + len(r.Value)
				if offset := int64(r.Offset); offset >= from && offset < to && !visit(r) {
					next, stopped = offset+1, true
				}
				return !stopped
			})
			if err != nil {
				return from, fmt.Errorf("the batch at offsets %d to %d cannot be read: %w",
					h.BaseOffset, h.LastOffset(), err)
			}
		}
		if from, rest = max(from, min(next, to)), rest[h.Size():]; stopped {
			break
		}
	}
	return from, nil
}
