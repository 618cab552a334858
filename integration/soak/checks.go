// Package soak runs three nodes with every feature on for hours, under faults and with clients that
// come and go. Nothing may be lost, and what the nodes keep must level off. Run it with `make soak`.
package soak

import (
	"errors"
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

// lastingKeys is the number of a compacted stream's first records whose keys are never written again.
const lastingKeys = 20

// tombstoneAfter is the number of records from an even key's first value to its tombstone.
const tombstoneAfter = 101

// compactedKey returns the key of a compacted stream's record n. Keys are ever new, half of the even ones
// get a second value, and tombstones delete them.
func compactedKey(n int64) (key int64, tombstone bool) {
	switch {
	case n%2 == 1 && n-tombstoneAfter > lastingKeys:
		return n - tombstoneAfter, true
	case n%4 == 0 && n-50 > lastingKeys:
		return n - 50, false
	}
	return n, false
}

// errBehind says that records are missing only at the end, so that they may still arrive.
var errBehind = errors.New("the latest acknowledged records are missing")

// writes is what a stream's writer has done.
type writes struct {
	acked   int64          // N of the latest acknowledged record before the read
	sent    int64          // N of the latest record that was sent before the read ended
	unacked map[int64]bool // the records that may or may not exist
}

// checkLatest checks a partition of a compacted stream. latest has the N of each key's value, and no
// deleted keys.
func (w writes) checkLatest(latest map[int64]int64) error {
	var newest int64
	for _, n := range latest {
		newest = max(newest, n)
	}
	for n := int64(1); n <= max(w.acked, newest); n++ {
		key, tombstone := compactedKey(n)
		got, present := latest[key]
		_, hasTombstone := compactedKey(key + tombstoneAfter)
		mayBeDeleted := tombstone || (hasTombstone && key+tombstoneAfter <= w.sent)
		switch {
		case w.unacked[n], got >= n, !present && mayBeDeleted:
		case n > newest:
			return fmt.Errorf("%w, from record %d on", errBehind, n)
		case present:
			return fmt.Errorf("key %d has record %d, which the acknowledged record %d has replaced", key, got, n)
		default:
			return fmt.Errorf("key %d is lost, with the acknowledged record %d", key, n)
		}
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
