package remote

import "time"

// rateBurst is how far requests may run ahead of the rate limit.
const rateBurst = time.Second

// rateLimit spaces requests by their size.
type rateLimit struct {
	bytesPerSecond int64     // 0 is no limit
	paid           time.Time // when the bytes so far will be within the limit
}

func (r *rateLimit) set(bytesPerSecond int64) {
	if bytesPerSecond != r.bytesPerSecond {
		*r = rateLimit{bytesPerSecond: bytesPerSecond}
	}
}

func (r *rateLimit) allows(now time.Time) bool { return r.paid.Sub(now) < rateBurst }

func (r *rateLimit) take(bytes int64, now time.Time) {
	if r.bytesPerSecond <= 0 {
		return
	}
	if r.paid.Before(now) {
		r.paid = now
	}
	r.paid = r.paid.Add(time.Duration(float64(bytes) / float64(r.bytesPerSecond) * float64(time.Second)))
}
