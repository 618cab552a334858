package report

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"math"
	"slices"
	"time"
)

const (
	// MaxSeries is how many series of one Kind a broker keeps. One takes at most about 10 KB.
	MaxSeries = 200
	// maxOmitted is how many keys a Table remembers as not kept.
	maxOmitted = 20_000
	// displacement is how many times a newcomer must exceed the peak of the series that it replaces, so
	// that similar series do not take turns.
	displacement = 2
	// stillOmitted is the end of a gap that lasts until the next Record, however late that comes.
	stillOmitted = math.MaxInt32
)

// Key names a series. It holds a digest of the group's id, so that a client cannot choose its size.
type Key struct{ group, Topic [16]byte }

// NewKey returns the key of a group in the topic with this id or, without a group, of the topic.
func NewKey(group string, topic [16]byte) Key {
	if group == "" {
		return Key{Topic: topic}
	}
	digest := sha256.Sum256([]byte(group))
	return Key{[16]byte(digest[:]), topic}
}

// Table keeps the last Span of the largest series of one Kind. Values that stay zero take no series,
// and values that stay the same add nothing to one. The zero value is ready. It is not safe for
// concurrent use.
type Table struct {
	kept map[Key]Series
	// omitted has the uptime in seconds until which a key had values that were not kept.
	omitted map[Key]int32
	// overflowed is the last uptime at which omitted had no room, and recorded that of the last Record.
	overflowed, recorded int32
}

// Record stores the values at an uptime. A series that readings lacks gets the values absent.
func (t *Table) Record(uptime time.Duration, readings map[Key]Values, absent Values) {
	if t.kept == nil {
		t.kept, t.omitted = map[Key]Series{}, map[Key]int32{}
	}
	t.recorded = wholeSeconds(uptime)
	oldest := wholeSeconds(uptime - Span)
	for key, until := range t.omitted {
		if until == stillOmitted && absent.Known() {
			t.omitted[key] = t.recorded
		} else if until <= oldest {
			delete(t.omitted, key)
		}
	}
	for key, s := range t.kept {
		values, read := readings[key]
		if !read {
			values = absent
		}
		for len(s) > 1 && s[1].AtSeconds <= oldest {
			s = s[1:]
		}
		if values != s[len(s)-1].Values {
			s = append(s, Change{t.recorded, values})
		}
		if t.kept[key] = s; len(s) == 1 && values == (Values{}) {
			delete(t.kept, key)
		}
	}
	t.admit(readings)
}

type weightedKey struct {
	Key
	weight float32
}

func lightestFirst(a, b weightedKey) int { return cmp.Compare(a.weight, b.weight) }

func (v Values) weight() float32 { return max(0, v[0]+v[1]+v[2]+v[3]) }

// admit starts series for the readings that have none, the largest first.
func (t *Table) admit(readings map[Key]Values) {
	var newcomers []weightedKey
	for key, values := range readings {
		if t.kept[key] == nil && values != (Values{}) {
			newcomers = append(newcomers, weightedKey{key, values.weight()})
		}
	}
	if len(newcomers) == 0 {
		return
	}
	slices.SortFunc(newcomers, lightestFirst)
	weakest := t.peaks()
	for _, n := range slices.Backward(newcomers) {
		if len(t.kept) == MaxSeries && len(weakest) > 0 && n.weight > displacement*weakest[0].weight {
			t.omit(weakest[0].Key)
			weakest = weakest[1:]
		}
		if len(t.kept) < MaxSeries {
			t.kept[n.Key] = Series{{t.recorded, readings[n.Key]}}
		} else {
			t.omit(n.Key)
		}
	}
}

// peaks returns the kept series with their largest weights, the lightest first.
func (t *Table) peaks() (peaks []weightedKey) {
	for key, s := range t.kept {
		peak := weightedKey{Key: key}
		for _, c := range s {
			peak.weight = max(peak.weight, c.Values.weight())
		}
		peaks = append(peaks, peak)
	}
	slices.SortFunc(peaks, lightestFirst)
	return peaks
}

func (t *Table) omit(key Key) {
	delete(t.kept, key)
	if _, listed := t.omitted[key]; listed || len(t.omitted) < maxOmitted {
		t.omitted[key] = stillOmitted
	} else {
		t.overflowed = t.recorded
	}
}

// Forget frees the series of deleted topics.
func (t *Table) Forget(deleted func(topic [16]byte) bool) {
	maps.DeleteFunc(t.kept, func(key Key, _ Series) bool { return deleted(key.Topic) })
}

// Sum adds up the series of a group, or those without one, in the wanted topics.
func (t *Table) Sum(group string, wanted func(topic [16]byte) bool) SeriesAnswer {
	digest := NewKey(group, [16]byte{}).group
	var parts []Series
	for key, s := range t.kept {
		if key.group == digest && wanted(key.Topic) {
			parts = append(parts, s)
		}
	}
	var omittedUntil int32
	for key, until := range t.omitted {
		if key.group == digest && until > omittedUntil && wanted(key.Topic) {
			omittedUntil = until
		}
	}
	if omittedUntil > 0 {
		gap := Series{{0, Unknown()}}
		if omittedUntil != stillOmitted {
			gap = append(gap, Change{AtSeconds: omittedUntil})
		}
		parts = append(parts, gap)
	}
	return SeriesAnswer{Series: sumOf(parts), Omitted: omittedUntil > 0,
		Overflowed: t.overflowed > max(0, t.recorded-wholeSeconds(Span))}
}

func sumOf(parts []Series) (sum Series) {
	times := map[int32]bool{}
	for _, s := range parts {
		for _, c := range s {
			times[c.AtSeconds] = true
		}
	}
	for _, at := range slices.Sorted(maps.Keys(times)) {
		change := Change{AtSeconds: at}
		for _, s := range parts {
			change.Values = change.Values.Plus(s.at(at))
		}
		sum = append(sum, change)
	}
	return sum
}
