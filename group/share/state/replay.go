package state

import (
	"cmp"
	"slices"
	"time"

	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// Replay rebuilds the state in one partition of Topic without a running coordinator.
type Replay struct{ shard *shard }

// NewReplay returns a replay that has seen no record.
func NewReplay() *Replay { return &Replay{newShard(nil, timeline.New(), nil)} }

// Apply takes the partition's next record.
func (r *Replay) Apply(offset protocol.Offset, record runtime.Record) error {
	return r.shard.Apply(offset, record)
}

// Keys returns the share partitions that have state, in the order of their text.
func (r *Replay) Keys() (keys []Key) {
	for key := range r.shard.partitions.All() {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b Key) int { return cmp.Compare(a.String(), b.String()) })
	return keys
}

// Rewind returns the record that makes one of Keys forget the offsets from to on, and the offset after
// the last one that it knows. ok is false if it knows none of them.
func (r *Replay) Rewind(key Key, to protocol.Offset, now time.Time) (_ runtime.Record, from protocol.Offset, ok bool) {
	p, _ := r.shard.partitions.Get(key)
	from = p.progress.start
	for _, last := range p.progress.finished.Runs(0) {
		from = max(from, last+1)
	}
	for pending := range p.progress.pending.from(0) {
		from = max(from, pending.Last+1)
	}
	if from <= to {
		return runtime.Record{}, from, false
	}
	return p.rewind(&operation{key: key, epochs: p.epochs, Update: Update{StartOffset: to}}, now), from, true
}
