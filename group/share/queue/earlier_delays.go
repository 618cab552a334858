package queue

import "encoding/binary"

// EarlierDelays lists the default delays that applied before the present one, oldest first. Each is two int64: the
// last timestamp to which it applies, and the delay. It is a string so that Settings stays comparable.
type EarlierDelays string

// With appends a delay.
func (d EarlierDelays) With(untilMs, delayMs int64) EarlierDelays {
	b := binary.BigEndian.AppendUint64([]byte(d), uint64(untilMs))
	return EarlierDelays(binary.BigEndian.AppendUint64(b, uint64(delayMs)))
}

// at returns the default delay of a record, or presentMs if no earlier one applies.
func (d EarlierDelays) at(timestampMs, presentMs int64) int64 {
	for ; len(d) > 0; d = d[16:] {
		if timestampMs <= int64(binary.BigEndian.Uint64([]byte(d[:8]))) {
			return int64(binary.BigEndian.Uint64([]byte(d[8:16])))
		}
	}
	return presentMs
}
