package volume

import (
	"fmt"
	"time"
)

// Limits are the speed of a volume. A MB has 10^6 bytes.
type Limits struct{ LatencyMs, IOPS, MBPerS float64 }

var (
	// Baseline is about what Amazon's gp3 offers at its lowest price.
	Baseline = Limits{1, 3000, 125}
	// Unlimited is as fast as the machine.
	Unlimited = Limits{0, 1e9, 1e9}
)

// ParseLimits is the inverse of Limits.String.
func ParseLimits(text string) (l Limits, _ error) {
	_, err := fmt.Sscanln(text, &l.LatencyMs, &l.IOPS, &l.MBPerS)
	valid := l.LatencyMs >= 0 && l.IOPS > 0 && l.MBPerS > 0
	if err != nil || !valid {
		return Limits{}, fmt.Errorf("want the latency in ms, IOPS and MB/s, such as %q, not %q", Baseline, text)
	}
	return l, nil
}

func (l Limits) String() string { return fmt.Sprint(l.LatencyMs, l.IOPS, l.MBPerS) }

// Seconds returns the least time in which a volume serves these requests.
func (l Limits) Seconds(c Counters) float64 {
	return max((c.Reads+c.Writes)/l.IOPS, (c.ReadBytes+c.WrittenBytes)/1e6/l.MBPerS)
}

// burst is how much unused allowance a volume saves up.
const burst = 50 * time.Millisecond

// schedule decides when requests complete. Its times count from the start of the server.
type schedule struct {
	Limits
	requestsSpent, bytesSpent time.Duration // each allowance is used up until then
}

// admit charges a request that arrives now, and returns when it completes.
func (s *schedule) admit(now time.Duration, bytes int) time.Duration {
	s.requestsSpent = max(s.requestsSpent, now-burst) + time.Duration(1e9/s.IOPS)
	s.bytesSpent = max(s.bytesSpent, now-burst) + time.Duration(1e3*float64(bytes)/s.MBPerS)
	return max(now, s.requestsSpent, s.bytesSpent) + time.Duration(1e6*s.LatencyMs)
}

const chunkBytes = 64 << 10

// image is a sparse disk. It reuses discarded chunks, because new memory costs page faults.
type image struct {
	chunks map[int64][]byte // by offset / chunkBytes
	free   [][]byte         // zeroed
}

func (m *image) write(p []byte, at int64) {
	for len(p) > 0 {
		i := at / chunkBytes
		if m.chunks[i] == nil {
			m.chunks[i] = m.allocate()
		}
		n := copy(m.chunks[i][at%chunkBytes:], p)
		p, at = p[n:], at+int64(n)
	}
}

func (m *image) allocate() []byte {
	if len(m.free) == 0 {
		return make([]byte, chunkBytes)
	}
	chunk := m.free[len(m.free)-1]
	m.free = m.free[:len(m.free)-1]
	return chunk
}

func (m *image) read(p []byte, at int64) {
	for len(p) > 0 {
		n := min(int64(len(p)), chunkBytes-at%chunkBytes)
		if chunk := m.chunks[at/chunkBytes]; chunk != nil {
			copy(p, chunk[at%chunkBytes:])
		} else {
			clear(p[:n])
		}
		p, at = p[n:], at+n
	}
}

// discard zeroes a range.
func (m *image) discard(at, bytes int64) {
	for bytes > 0 {
		n := min(bytes, chunkBytes-at%chunkBytes)
		if chunk := m.chunks[at/chunkBytes]; chunk != nil {
			clear(chunk[at%chunkBytes:][:n])
			if n == chunkBytes {
				delete(m.chunks, at/chunkBytes)
				m.free = append(m.free, chunk)
			}
		}
		at, bytes = at+n, bytes-n
	}
}
