package soak

import (
	"strings"
	"testing"
	"time"
)

func TestCursorFindsLossesAndDuplicates(t *testing.T) {
	const old, recent = 999, 1000
	for _, c := range []struct {
		name   string
		offset int64
		link   link
		want   string
	}{
		{"the next record", 8, link{6, 5, recent}, ""},
		{"an offset that is read again", 7, link{5, 4, recent}, ""},
		{"after a record that was not acknowledged", 8, link{7, 5, recent}, ""},
		{"after a record beyond retention", 9, link{7, 6, old}, ""},
		{"after a lost record", 9, link{7, 6, recent}, "record 6 is lost"},
		{"a duplicate", 8, link{5, 4, recent}, "duplicate"},
		{"an aborted record", 8, link{0, 5, recent}, "aborted"},
	} {
		at := cursor{nextOffset: 8, last: 5}
		err := at.advance(c.offset, c.link, time.UnixMilli(recent))
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

func TestEachKeyMustHaveItsLatestRecord(t *testing.T) {
	const absent = 0
	for _, c := range []struct {
		name   string
		writes writes
		key, n int64 // the change to the keys after 200 records
		want   string
	}{
		{"no change", writes{acked: 200, sent: 200}, 1, 1, ""},
		{"a lost key", writes{acked: 200, sent: 200}, 2, absent, "key 2 is lost"},
		{"a lost update", writes{acked: 200, sent: 200}, 102, 102, "record 152 has replaced"},
		{"a lost tombstone", writes{acked: 200, sent: 200}, 24, 24, "record 125 has replaced"},
		{"a loss that later records reveal", writes{acked: 100, sent: 200}, 194, absent, "key 194 is lost"},
		{"a tombstone without a response", writes{200, 200, map[int64]bool{125: true}}, 24, 24, ""},
		{"a tombstone in flight", writes{acked: 200, sent: 203}, 102, absent, ""},
		{"a key that is gone too early", writes{acked: 200, sent: 202}, 102, absent, "key 102 is lost"},
		{"a missing end", writes{acked: 202, sent: 202}, 1, 1, errBehind.Error()},
	} {
		latest := map[int64]int64{}
		for n := int64(1); n <= 200; n++ {
			if key, tombstone := compactedKey(n); tombstone {
				delete(latest, key)
			} else {
				latest[key] = n
			}
		}
		latest[c.key] = c.n
		if c.n == absent {
			delete(latest, c.key)
		}
		err := c.writes.checkLatest(latest)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

func TestLeakIsGrowthAndSawtoothIsNot(t *testing.T) {
	for name, value := range map[string]func(minute int) int{
		"leak":     func(minute int) int { return 100 + minute/3 },
		"sawtooth": func(minute int) int { return 100 + 20*(minute%7) },
		"warm-up":  func(minute int) int { return min(minute, 30) },
	} {
		var samples []sample
		for minute := range 120 {
			samples = append(samples, sample{time.Duration(minute) * time.Minute, float64(value(minute))})
		}
		second, _ := quarterMedian(samples, 2*time.Hour, 2)
		last, _ := quarterMedian(samples, 2*time.Hour, 4)
		if got := hasGrown(second, last, 1); got != (name == "leak") {
			t.Errorf("%s: from %v to %v, hasGrown is %v", name, second, last, got)
		}
	}
}
