package protocol

// ByArrivalTag is an empty tagged field of our own in a partition of a ListOffsets request. With it the broker
// answers with an offset below which all records had arrived by the timestamp. Other brokers go by timestamps.
const ByArrivalTag = 10_000

// AgeTag is a tagged field of our own in a partition of the response to a fetch with FetchCheckedTag. It says how
// many milliseconds ago the oldest and the newest of the records arrived, as two int64.
const AgeTag = 10_000

// Age says how long ago some records arrived. Unlike times, ages need no common clock.
type Age struct {
	Known              bool
	OldestMs, NewestMs int64
}
