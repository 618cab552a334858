package main

import (
	"slices"
	"testing"
	"time"
)

func TestPercentilesOfUnsortedValues(t *testing.T) {
	var values []int
	for v := 2000; v > 0; v-- {
		values = append(values, v)
	}
	for perMille, want := range map[int]int{0: 1, 500: 1001, 990: 1981, 999: 1999, 1000: 2000} {
		if got := percentile(values, perMille); got != want {
			t.Errorf("percentile(1..2000, %d) = %d, want %d", perMille, got, want)
		}
	}
	if slices.IsSorted(values) {
		t.Error("percentile reordered its argument")
	}
}

func TestMedianOfFewValues(t *testing.T) {
	for want, values := range map[float64][]float64{7: {7}, 5: {5, 1}, 2: {90, 1, 2}} {
		if got := median(values); got != want {
			t.Errorf("median(%v) = %v, want %v", values, got, want)
		}
	}
}

func TestLongestGapIsPerPartition(t *testing.T) {
	at := func(partition int32, ms int64) ack {
		return ack{position: position{partition: partition}, at: time.UnixMilli(ms)}
	}
	for name, c := range map[string]struct {
		acks []ack
		want time.Duration
	}{
		"none":            {nil, 0},
		"one of each":     {[]ack{at(0, 10), at(1, 900)}, 0},
		"in the middle":   {[]ack{at(0, 0), at(0, 5), at(0, 305), at(0, 310)}, 300 * time.Millisecond},
		"another goes on": {[]ack{at(0, 0), at(1, 30), at(1, 60), at(1, 90), at(0, 100)}, 100 * time.Millisecond},
	} {
		if got := longestGap(c.acks); got != c.want {
			t.Errorf("%s: longestGap = %v, want %v", name, got, c.want)
		}
	}
}
