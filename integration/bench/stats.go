package main

import (
	"cmp"
	"slices"
	"time"
)

// percentile returns the smallest value that is greater than perMille thousandths of the values,
// or the maximum for 1000. The values must not be empty.
func percentile[T cmp.Ordered](values []T, perMille int) T {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(len(sorted)*perMille/1000, len(sorted)-1)]
}

// median returns the middle value, or the greater of the two in the middle.
func median[T cmp.Ordered](values []T) T { return percentile(values, 500) }

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// longestGap returns the longest time between two consecutive acknowledgements of one partition.
// Partitions are looked at separately because those with a live leader go on during a failover.
// The acknowledgements of each partition must be in the order of their arrival.
func longestGap(acks []ack) time.Duration {
	var longest time.Duration
	previous := map[int32]time.Time{}
	for _, a := range acks {
		if before, ok := previous[a.partition]; ok {
			longest = max(longest, a.at.Sub(before))
		}
		previous[a.partition] = a.at
	}
	return longest
}
