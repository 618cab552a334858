package quota

import (
	"math"
	"time"
)

// rate is what was used lately, in samples of a length. The last one is under way; one begins when something is used after the end of the one before. As with Kafka's, whoever rests for as many samples as there are begins anew.
type rate struct {
	samples []sample // a ring
	current int
}

type sample struct {
	began time.Time
	used  float64
}

// Windows is how long a memory goes back: Count samples of Length each, at least two.
type Windows struct {
	Length time.Duration
	Count  int
}

// KafkasWindows are Apache Kafka's, where nobody sets quota.window.num and quota.window.size.seconds.
var KafkasWindows = Windows{Length: time.Second, Count: 11}

// whole is the time that all samples but the one under way take: no rate is of less.
func (w Windows) whole() time.Duration { return w.Length * time.Duration(max(w.Count-1, 1)) }

func (r *rate) use(amount float64, now time.Time, w Windows) {
	if now.Sub(r.samples[r.current].began) >= w.Length {
		r.current = (r.current + 1) % len(r.samples)
		r.samples[r.current] = sample{began: now}
	}
	r.samples[r.current].used += amount
}

// recent is what was used in the samples that still count, and how long that took.
func (r *rate) recent(now time.Time, w Windows) (used float64, over time.Duration) {
	over = w.whole()
	for _, s := range r.samples {
		if age := now.Sub(s.began); age < w.whole()+w.Length {
			used += s.used
			over = max(over, age)
		}
	}
	return used, over
}

// maxWait is the longest wait: what Kafka's answers can tell.
const maxWait = math.MaxInt32 * time.Millisecond

// wait is how long nothing may be used, until all that was is within the limit.
func wait(used, limit float64, over time.Duration) time.Duration {
	if used <= limit*over.Seconds() {
		return 0
	}
	if seconds := used/limit - over.Seconds(); seconds < maxWait.Seconds() { // a limit of zero gives infinity
		return time.Duration(seconds * float64(time.Second))
	}
	return maxWait
}
