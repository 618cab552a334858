package log

import "time"

// leastIdleCores is how much of a core must be idle for a slow flush to count as the disk's fault.
const leastIdleCores = 0.4

// cpuMeter finds out whether the machine's CPUs are the limit. Writing records only once may then be slower, because
// all replicas of a partition wait for their syncs at the same time.
type cpuMeter struct {
	readAt, idle time.Duration
	isSaturated  bool
}

// update reads the machine's idle time, which is 0 if unknown, unless the last reading is recent.
func (m *cpuMeter) update(now time.Duration, readIdle func() time.Duration) {
	if now-m.readAt < sampleTime {
		return
	}
	idle := readIdle()
	m.isSaturated = idle > 0 && float64(idle-m.idle) <= leastIdleCores*float64(now-m.readAt)
	m.readAt, m.idle = now, idle
}
