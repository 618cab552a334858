package batch

// This file refuses a delayed record whose due time would be in doubt.

import (
	"fmt"
	"time"

	"ottla/protocol/queueheader"
)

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
