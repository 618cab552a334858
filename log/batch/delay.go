package batch

// This file refuses a delayed record whose due time would be in doubt.

import (
	"fmt"
	"strconv"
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
	delay := r.Headers.Last(queueheader.Delay)
	if delay == nil || r.Headers.Last(queueheader.DeliverAt) != nil {
		return ""
	}
	delayMs, err := strconv.ParseInt(string(delay), 10, 64)
	if err != nil || delayMs <= o.Now-r.Timestamp {
		return "" // a queue ignores an invalid delay, and counts one that would be over from the arrival
	}
	return fmt.Sprintf("The record has %s, and its timestamp %s is over a day old, so its due time is not clear. "+
		"Correct the producer's clock, or send %s.",
		queueheader.Delay, time.UnixMilli(r.Timestamp).UTC().Format(time.RFC3339), queueheader.DeliverAt)
}
