// Package scan turns a share group's configs and record batches into the input of its queue.Machine,
// and takes single records out of a batch for delivery.
//
// It is pure. Its functions take one whole batch from the log, do not check the CRC, and decompress at
// most maxDecompressed bytes. Batches that decompress to more than 1 MiB take turns (see batch.Visit),
// so callers must not hold a lock.
package scan

import (
	"fmt"
	"hash/maphash"
	"math"

	"ottla/group/share/queue"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/filter"
	"ottla/protocol/queueheader"
)

// keySeed is secret, so that a producer cannot choose a key that waits behind another one.
var keySeed = maphash.MakeSeed()

// KeyHash returns queue.Entry.Key for a key. It is stable while the process runs.
func KeyHash(key []byte) uint64 { return maphash.Bytes(keySeed, key) }

// Scanner extracts entries under one group's settings. It is safe for concurrent use.
type Scanner struct {
	settings queue.Settings
	filter   *filter.Filter // nil if the group has none
}

// New returns a scanner. It fails only for a filter that did not come from Settings.
func New(settings queue.Settings) (*Scanner, error) {
	s := &Scanner{settings: settings}
	if settings.Filter != "" {
		var err error
		if s.filter, err = filter.Parse(settings.Filter); err != nil {
			return nil, fmt.Errorf("ottla.share.filter: %w", err)
		}
	}
	return s, nil
}

// Arrival says when a batch arrived.
type Arrival struct {
	Ms     int64 // the Unix time, or a later one; 0 if it is not known
	LateMs int64 // all its timestamps were at least this old
}

// EntriesIn appends an entry for the first limit records with from <= offset < to of the batch at the start of b, and
// none for a control batch. The caller leaves out aborted batches. After an error, dst is as it was.
// A compressed batch can hold millions of records, and limit bounds the memory for them. If it appends limit entries,
// the scan has reached the offset after the last of them, and not the end of the batch.
func (s *Scanner) EntriesIn(dst []queue.Entry, b []byte, maxDecompressed int, from, to protocol.Offset,
	limit int, arrival Arrival) ([]queue.Entry, error) {
	var h batch.Header
	if err := batch.ParseHeader(b, &h); err != nil || h.Attributes.Control() {
		return dst, err
	}
	var values [][]byte
	if s.filter != nil {
		values = make([][]byte, s.filter.Slots())
	}
	out := dst
	err := batch.Visit(b, maxDecompressed, func(r *batch.Record) bool {
		if r.Offset >= to || len(out)-len(dst) >= limit {
			return false
		}
		if r.Offset >= from {
			out = append(out, s.entry(r, values, arrival))
		}
		return true
	})
	if err != nil {
		return dst, err
	}
	return out, nil
}

// maxSkewMs is how far a timestamp may be ahead of its record's arrival before the producer's clock counts as wrong.
const maxSkewMs = 1000

// Timestamp returns the time from which a record's delay, TTL and aging count. That is its arrival, unless that is
// unknown, or the timestamp is just after it.
func Timestamp(timestamp, arrivedMs int64) int64 {
	if arrivedMs > 0 && (timestamp < arrivedMs || timestamp > arrivedMs+maxSkewMs) {
		return arrivedMs
	}
	return timestamp
}

// dueAfter returns the end of a record's delay. A record that certainly arrived days old, and was not due by its own
// timestamp, is a copy, as from a backup, and keeps that time. The broker refuses such a record from a producer.
func dueAfter(delayMs, timestamp, fromMs, lateMs int64) int64 {
	if timestamp >= 0 && lateMs > queueheader.CopiedAfterMs && fromMs-timestamp < delayMs {
		return timestamp + delayMs
	}
	return fromMs + delayMs
}

// recordOverhead is about what a record's lengths and deltas take.
const recordOverhead = 10

// timing holds the values of a record's queue headers; nil is absent. Of several headers with one
// name the last counts, as in Kafka's Headers.lastHeader.
type timing struct{ deliverAt, delay, ttl, priority []byte }

// entry uses values as scratch space for the filter.
func (s *Scanner) entry(r *batch.Record, values [][]byte, arrival Arrival) queue.Entry {
	e := queue.Entry{Offset: r.Offset, TimestampMs: Timestamp(r.Timestamp, arrival.Ms)}
	if r.Key != nil && s.settings.KeyOrder {
		e.Key, e.Flags = KeyHash(r.Key), queue.HasKey
	}
	var t timing
	size := recordOverhead + len(r.Key) + len(r.Value)
	clear(values)
	for name, value := range r.Headers.All() {
		size += 2 + len(name) + len(value)
		switch string(name) {
		case queueheader.DeliverAt:
			t.deliverAt = value
		case queueheader.Delay:
			t.delay = value
		case queueheader.TTL:
			t.ttl = value
		case queueheader.Priority:
			t.priority = value
		}
		if s.filter != nil {
			if slot, ok := s.filter.Slot(name); ok {
				values[slot] = value
			}
		}
	}
	e.Size = int32(min(size, math.MaxInt32))
	if s.filter != nil && !s.filter.Match(values) {
		e.Flags |= queue.Filtered
	}
	s.schedule(&e, &t, r.Timestamp, arrival.LateMs)
	return e
}

// schedule applies the headers of the features that are on.
func (s *Scanner) schedule(e *queue.Entry, t *timing, timestamp, lateMs int64) {
	// A duration must fit behind the timestamp, and means nothing in a record that has none.
	longest := int64(-1)
	if e.TimestampMs >= 0 {
		longest = queue.Never - 1 - e.TimestampMs
	}
	if s.settings.DelayHeaders {
		if delay, ok := number(e, t.delay, longest); ok {
			e.DeliverAtMs, e.Flags = dueAfter(delay, timestamp, e.TimestampMs, lateMs), e.Flags|queue.HasDeliverAt
		}
		if at, ok := number(e, t.deliverAt, queue.Never-1); ok {
			e.DeliverAtMs, e.Flags = at, e.Flags|queue.HasDeliverAt
		}
	}
	if s.settings.TTLHeaders {
		if ttl, ok := number(e, t.ttl, longest); ok {
			e.TTLMs, e.Flags = ttl, e.Flags|queue.HasTTL
		}
	}
	if s.settings.Priority {
		if priority, _ := number(e, t.priority, math.MaxInt64); priority <= queueheader.MaxPriority {
			e.Priority = uint8(priority)
		} else {
			e.Flags |= queue.Malformed
		}
	}
}

// number reads a header value of decimal digits, and cuts it to limit: a job that is to wait for ever must not run at
// once. Any other value counts as absent, and marks e as malformed. So does every value if limit is negative.
func number(e *queue.Entry, value []byte, limit int64) (n int64, ok bool) {
	if value == nil {
		return 0, false
	}
	if n, ok = queueheader.Number(value); !ok || limit < 0 {
		e.Flags |= queue.Malformed
		return 0, false
	}
	return min(n, limit), true
}
