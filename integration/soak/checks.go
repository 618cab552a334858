// Package soak runs three nodes with every feature on for hours, under faults and with clients that
// come and go. Nothing may be lost, and what the nodes keep must level off. Run it with `make soak`.
package soak

import (
	"fmt"
	"slices"
	"time"
)

// link is what a record of a stream says about its place. Each record names the latest acknowledged
// one before it, so a reader finds losses without a ledger that grows.
type link struct {
	N          int64 `json:"n"`           // from 1; 0 in a transaction that is aborted
	Previous   int64 `json:"previous"`    // 0 if no record has been acknowledged
	PreviousMs int64 `json:"previous_ms"` // the timestamp of that record
}

// cursor checks the records of one partition, in the order of their offsets.
type cursor struct {
	nextOffset int64
	last       int64 // N of the latest record
}

// advance checks a record. Records from before keptSince may be missing. An offset that the cursor has
// passed is skipped, because a group reads again what it has not committed.
func (c *cursor) advance(offset int64, l link, keptSince time.Time) error {
	if offset < c.nextOffset {
		return nil
	}
	last := c.last
	c.nextOffset, c.last = offset+1, max(last, l.N)
	switch {
	case l.N == 0:
		return fmt.Errorf("offset %d has a record of an aborted transaction", offset)
	case l.N <= last:
		return fmt.Errorf("offset %d has record %d after record %d: a duplicate, or out of order", offset, l.N, last)
	case l.Previous > last && l.PreviousMs >= keptSince.UnixMilli():
		return fmt.Errorf("acknowledged record %d is lost: offset %d has record %d after %d", l.Previous, offset, l.N, last)
	}
	return nil
}

// tolerance is the share by which a figure may grow from the second quarter of a run to the last.
const tolerance = 0.10

// sample is the value of a figure at a time since the load began.
type sample struct {
	at    time.Duration
	value float64
}

// quarterMedian returns the median of the samples in quarter 1, 2, 3 or 4 of a run, if it has any.
func quarterMedian(samples []sample, length time.Duration, quarter int) (median float64, ok bool) {
	var values []float64
	for _, s := range samples {
		if int(4*s.at/length)+1 == quarter {
			values = append(values, s.value)
		}
	}
	if len(values) == 0 {
		return 0, false
	}
	slices.Sort(values)
	return values[len(values)/2], true
}

// hasGrown reports whether a figure has grown by more than the tolerance plus slack, in its own unit.
func hasGrown(second, last, slack float64) bool { return last > second*(1+tolerance)+slack }
