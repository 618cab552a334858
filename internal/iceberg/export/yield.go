package export

import "time"

// yielder gives a job's processor to waiting threads. The kernel would let the job finish its time slice first, which
// takes longer than a produce request.
type yielder struct {
	records int
	next    time.Time
}

// afterRecord gives away at most a third of the job's time, so that a table keeps up on a busy machine.
func (y *yielder) afterRecord() {
	const recordsPerLook, period = 32, 200 * time.Microsecond
	y.records++
	if y.records%recordsPerLook != 0 {
		return
	}
	if now := time.Now(); now.After(y.next) {
		yieldThread()
		y.next = now.Add(max(period, 3*time.Since(now)))
	}
}
