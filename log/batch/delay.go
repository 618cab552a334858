package batch

// This file finds the records that a queue delays or expires, and refuses one whose due time would be in doubt.

import (
	"fmt"
	"time"

	"ottla/protocol/queueheader"
)

// MayCountFromArrival reports whether a record of some batches has a delay or a TTL. It never waits for memory, so
// it takes a large compressed batch to have one.
func MayCountFromArrival(batches []byte) (may bool) {
	var h Header
	for ; len(batches) > 0 && !may; batches = batches[h.Size():] {
		if ParseHeader(batches, &h) != nil {
			return true
		}
		if h.Attributes.Pointer() {
			continue
		}
		err := Visit(batches, smallWhole, func(r *Record) bool {
			may = r.Headers.Last(queueheader.Delay) != nil || r.Headers.Last(queueheader.TTL) != nil
			return !may
		})
		may = may || err != nil
	}
	return may
}

// looksCopied reports whether a queue would take a record with this timestamp for a copy of an older one.
func (o *ValidateOptions) looksCopied(timestamp int64) bool {
	return timestamp >= 0 && timestamp < o.Now-queueheader.CopiedAfterMs && !o.Timestamps.LogAppendTime
}

// doubtfulDelay returns why a record is refused, or "". A queue counts the delay of a copy from its timestamp. A slow
// clock looks the same, and its record would run early.
func (o *ValidateOptions) doubtfulDelay(r *Record) string {
	if !o.looksCopied(r.Timestamp) {
		return ""
	}
	delayMs, hasDelay := queueheader.Number(r.Headers.Last(queueheader.Delay))
	if !hasDelay || delayMs <= o.Now-r.Timestamp { // a delay that would be over counts from the arrival
		return ""
	}
	if _, hasFixedTime := queueheader.Number(r.Headers.Last(queueheader.DeliverAt)); hasFixedTime {
		return ""
	}
	return fmt.Sprintf("%s has no clear end, because the timestamp %s is over a day old: "+
		"correct the producer's clock, or send %s in Unix milliseconds",
		queueheader.Delay, time.UnixMilli(r.Timestamp).UTC().Format(time.RFC3339), queueheader.DeliverAt)
}
