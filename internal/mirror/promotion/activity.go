package promotion

import (
	"cmp"
	"slices"
	"time"
)

const (
	// burstGapMs is the longest silence within a burst. Leaders look at the source's ends once a second.
	burstGapMs = 1500
	// briefMs is the length up to which a burst counts as a single write.
	briefMs = 3000
	// keptBursts is how many of the latest bursts show a producer's rhythm.
	keptBursts = 16
)

// Burst is a time in which records were written without a pause.
type Burst struct {
	FromMs int64 `json:"from"`
	ToMs   int64 `json:"to"`
}

// Activity says when something was written. It is complete from SinceMs on. Values share their bursts.
type Activity struct {
	SinceMs int64   `json:"since,omitempty"`
	Bursts  []Burst `json:"bursts,omitempty"`
}

// Merge returns the union of activities, with its bursts in order. Merging an activity twice changes nothing.
func Merge(activities ...Activity) (sum Activity) {
	var all []Burst
	for _, a := range activities {
		sum.SinceMs, all = max(sum.SinceMs, a.SinceMs), append(all, a.Bursts...)
	}
	slices.SortFunc(all, func(a, b Burst) int { return cmp.Compare(a.FromMs, b.FromMs) })
	for _, b := range all {
		switch last := len(sum.Bursts) - 1; {
		case b.ToMs < sum.SinceMs:
		case last >= 0 && b.FromMs-sum.Bursts[last].ToMs <= burstGapMs:
			sum.Bursts[last].ToMs = max(sum.Bursts[last].ToMs, b.ToMs)
		default:
			sum.Bursts = append(sum.Bursts, b)
		}
	}
	return sum
}

// Latest returns a merged activity without the bursts that are too old to matter.
func (a Activity) Latest() Activity {
	if excess := len(a.Bursts) - keptBursts; excess > 0 {
		return Activity{SinceMs: a.Bursts[excess].FromMs, Bursts: a.Bursts[excess:]}
	}
	return a
}

// Brief reports whether a merged activity is a single write.
func (a Activity) Brief() bool {
	return len(a.Bursts) == 1 && a.Bursts[0].ToMs-a.Bursts[0].FromMs <= briefMs
}

// Rhythm describes a producer that pauses between its writes. The zero value stands for none.
type Rhythm struct {
	Last  time.Time // its last write
	Pause time.Duration
}

// GoneAt is when the producer counts as gone, unless it writes again.
func (r Rhythm) GoneAt() time.Time { return r.Last.Add(2 * r.Pause) }

// Rhythm finds the longest pause that a merged activity has made at least twice, and has not given up. A single
// pause may be an outage. A last burst that is much longer than the others is that of a busy producer, whose end
// shows within seconds.
func (a Activity) Rhythm() Rhythm {
	bursts := a.Latest().Bursts
	if len(bursts) < 3 {
		return Rhythm{}
	}
	last := bursts[len(bursts)-1]
	var pauses []int64 // pauses[i] follows bursts[i]
	var longestBurst int64
	for i, b := range bursts[:len(bursts)-1] {
		pauses = append(pauses, bursts[i+1].FromMs-b.ToMs)
		longestBurst = max(longestBurst, b.ToMs-b.FromMs)
	}
	if last.ToMs-last.FromMs > max(briefMs, 2*longestBurst) {
		return Rhythm{}
	}
	repeated := slices.Sorted(slices.Values(pauses))[:len(pauses)-1]
	for _, pause := range slices.Backward(repeated) {
		latest := len(pauses) - 1
		for pauses[latest] < pause {
			latest--
		}
		if sinceThen := last.ToMs - bursts[latest+1].FromMs; sinceThen <= 4*pause {
			return Rhythm{Last: time.UnixMilli(last.ToMs), Pause: time.Duration(pause) * time.Millisecond}
		}
	}
	return Rhythm{}
}
