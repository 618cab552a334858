package protocol

import "encoding/binary"

// ByArrivalTag is an empty tagged field of our own in a partition of a ListOffsets request. With it the broker
// answers with an offset below which all records had arrived by the timestamp. Other brokers go by timestamps.
const ByArrivalTag = 10_000

// AgeTag is a tagged field of our own in a partition of the response to a fetch with FetchCheckedTag. It has the
// three numbers of an Age, as int64.
const AgeTag = 10_000

// Age says how long ago some records arrived. Unlike times, ages need no common clock.
type Age struct {
	Known              bool
	OldestMs, NewestMs int64
	LateMs             int64 // the most by which a batch arrived after its largest timestamp
}

// AgeSize is the size of the value of AgeTag.
const AgeSize = 3 * 8

// AppendTo appends the value of AgeTag.
func (a Age) AppendTo(b []byte) []byte {
	for _, ms := range [...]int64{a.OldestMs, a.NewestMs, a.LateMs} {
		b = binary.BigEndian.AppendUint64(b, uint64(ms))
	}
	return b
}

// ParseAge reads the value of AgeTag. The age is unknown if that is absent or malformed.
func ParseAge(b []byte) Age {
	if len(b) < AgeSize {
		return Age{}
	}
	at := func(n int) int64 { return int64(binary.BigEndian.Uint64(b[8*n:])) }
	return Age{Known: at(0) >= at(1), OldestMs: at(0), NewestMs: at(1), LateMs: max(at(2), 0)}
}
