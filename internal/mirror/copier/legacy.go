package copier

// This file handles messages of format 0 and 1. A lane converts each to one batch before the cursor sees it.
//
// Unlike a batch, such a message does not keep its offset range when the source compacts it, so two replicas there
// may have it with different ranges. Nor need two versions of ottla compress it to the same bytes. So where the CRCs
// differ, the cursor compares the records.

import (
	"bytes"
	"errors"
	"sync"

	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/source"
	"ottla/log/batch"
)

var errOldFormat = errors.New("the source stores new records in a format from before Kafka 0.11, so forwarded " +
	"producers fail or write twice: raise the topic's message.format.version there, or undo the forwarding")

// noteFormat finds a source whose format was lowered after forwarding began. The forwarder does not recognize a batch
// that comes back converted, so its producer sends it again. Messages from before the first catching up prove nothing.
func (p *partition) noteFormat(r reply, s step) {
	if p.topic.Phase != state.Forwarding {
		p.health.oldFormat = false
	} else if len(s.batches) > 0 {
		p.health.oldFormat = r.converted && source.Converted(&s.last) && !p.meter.level.IsZero()
	}
}

// convert returns a reply whose data has no old messages.
func convert(q query, r reply) reply {
	if q.stage == peeking || q.stage == probingGap {
		return r // only the presence of data counts
	}
	data, err := source.Convert(r.data)
	if err != nil && len(dropBelow(data, q.offset)) == 0 { // otherwise the next fetch meets the error
		r.data, r.invalid = nil, err
		return r
	}
	r.data, r.converted = data, len(data) > 0 && &data[0] != &r.data[0]
	if !q.split {
		return r
	}
	data = dropBelow(data, q.offset)
	var h batch.Header
	if whole, _ := parseWhole(data, &h); whole && source.Converted(&h) && h.BaseOffset < q.offset {
		r.data, r.invalid = batch.TrimBelow(nil, data, q.offset, batch.MaxDecompressed)
	}
	return r
}

// compareMu lets one lane at a time hold two decompressed batches.
var compareMu sync.Mutex

// compareRecords counts the offsets at which both batches have a record, unless they differ at one.
func compareRecords(ours, theirs []byte) (common int, differ bool, err error) {
	compareMu.Lock()
	defer compareMu.Unlock()
	var readers [2]batch.Reader
	for i, data := range [][]byte{ours, theirs} {
		defer readers[i].Close()
		if err := readers[i].Reset(data, batch.MaxDecompressed); err != nil {
			return 0, false, err
		}
	}
	a, b := batch.Record{Offset: -1}, batch.Record{Offset: -1}
	for {
		reader, behind := &readers[0], &a
		if b.Offset < a.Offset {
			reader, behind = &readers[1], &b
		}
		if more, err := reader.Next(behind); !more {
			return common, false, err
		}
		if a.Offset != b.Offset {
			continue
		}
		if a.Timestamp != b.Timestamp || !sameBytes(a.Key, b.Key) || !sameBytes(a.Value, b.Value) {
			return 0, true, nil
		}
		common++
	}
}

// sameBytes tells null from empty.
func sameBytes(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
