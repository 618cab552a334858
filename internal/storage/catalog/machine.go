package catalog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"ottla/group/runtime"
	"ottla/internal/storage/object"
	"ottla/log/timeline"
	"ottla/protocol"
)

// ShardOf returns the partition of Topic that holds the entries of a topic.
func ShardOf(id protocol.TopicID, shards int) int32 { return protocol.Shard(id.String(), shards) }

// Machine is the state of one partition of Topic. It implements runtime.Machine, and is not safe for
// concurrent use.
//
// Its host applies the log, and calls Replayed before it marks the timeline. It then applies and appends
// the records of each decision before the next, as one batch, and reveals a decision's result only when
// the log is committed up to it.
type Machine struct {
	runtime.Plain
	entries *timeline.Map[protocol.TopicIDPartition, state]
	// garbage has, for each object to delete, the offset of a record from which on no replay lists it.
	garbage       *timeline.Map[objectKey, protocol.Offset]
	newestGarbage *timeline.Value[protocol.Offset]
	end           *timeline.Value[protocol.Offset] // the offset after the last record

	// replayed has the listed objects until Replayed, which sets it to nil. A compacted log yields
	// consistent entries only at its end.
	replayed map[objectKey]listing
	// staged has the objects that a decision lists, until its last record, the entry's, is applied.
	staged []object.Range
}

// NewMachine returns an empty machine whose state lives on t.
func NewMachine(t *timeline.Timeline) *Machine {
	return &Machine{
		entries:       timeline.NewMap[protocol.TopicIDPartition, state](t),
		garbage:       timeline.NewMap[objectKey, protocol.Offset](t),
		newestGarbage: timeline.NewValue(t, protocol.NoOffset),
		end:           timeline.NewValue[protocol.Offset](t, 0),
		replayed:      map[objectKey]listing{},
	}
}

// ErrCorrupt fails the requests for a partition whose records are incomplete, until Relist.
var ErrCorrupt = errors.New("the catalog's list of this partition's objects is incomplete, because " + Topic +
	" has lost records")

// Decide returns the records of a request, and for Describe and Claim the entry that results from them.
// It changes nothing.
func (m *Machine) Decide(r Request) ([]runtime.Record, Entry, error) {
	records, s, err := m.decide(r)
	return records, s.Entry, err
}

func (m *Machine) decide(r Request) ([]runtime.Record, state, error) {
	old, _ := m.entries.Get(r.Partition)
	switch {
	case old.corrupt && r.Op == Inherit && len(r.Ranges) == 0:
		return emptyCorrupt(r.Partition, old), state{}, nil
	case old.corrupt:
		return nil, state{}, ErrCorrupt
	case r.Op == Describe && len(r.Ranges) > 0:
		garbage := slices.DeleteFunc(slices.Clone(r.Ranges), func(o object.Range) bool {
			_, doomed := m.garbage.Get(keyOf(r.Partition, &o))
			return !doomed
		})
		return nil, state{Entry: Entry{Ranges: garbage}}, nil
	}
	s := old
	var err error
	if s.Entry, err = old.advance(r); err != nil {
		return nil, state{}, err
	}
	s.Ranges = slices.Clip(s.Ranges) // the spare capacity is the machine's
	var records []runtime.Record
	switch r.Op {
	case Describe:
		return nil, s, nil
	case Claim:
		s.dropped = false
		if s.Activation != old.Activation {
			s.series++
			s.revision++
		}
		return []runtime.Record{entryRecord(r.Partition, &s)}, s, nil
	case Reset:
		s.series++
		s.revision++
	case Discard:
		for i := range r.Ranges {
			if k := keyOf(r.Partition, &r.Ranges[i]); !s.lists(k) {
				records = append(records, garbageRecord(k))
			}
		}
	case Add, Inherit, Replace:
		if records = dropOverlapped(r, s.Ranges); len(records) > 0 {
			s.revision++
		}
		if n := len(records) + len(r.Ranges); n > MaxObjects {
			return nil, state{}, conflict("it changes %d objects, more than the limit of %d", n, MaxObjects)
		}
		for i := range r.Ranges {
			if _, doomed := m.garbage.Get(keyOf(r.Partition, &r.Ranges[i])); doomed {
				return nil, state{}, conflict("the object at offset %d is about to be deleted", r.Ranges[i].Base)
			}
			records = append(records, listedRecord(r.Partition, s.series, &r.Ranges[i]))
		}
	}
	last := entryRecord(r.Partition, &s)
	if len(records) == 0 && bytes.Equal(last.Value, entryRecord(r.Partition, &old).Value) {
		return nil, state{}, nil
	}
	return append(records, last), state{}, nil
}

// dropOverlapped returns the records for the listed objects whose place a request's objects take.
func dropOverlapped(r Request, listed []object.Range) (records []runtime.Record) {
	if len(r.Ranges) == 0 {
		return nil
	}
	for i := endingBy(listed, r.Ranges[0].Base); i < endingBy(listed, r.Ranges[len(r.Ranges)-1].Next); i++ {
		if k := keyOf(r.Partition, &listed[i]); r.Op == Replace {
			records = append(records, garbageRecord(k))
		} else {
			records = append(records, runtime.Record{Key: k.encode()})
		}
	}
	return records
}

// emptyCorrupt unlists some objects of a corrupt entry. With the last of them, all of the entry's offsets count as
// lost, until Relist has found their objects.
func emptyCorrupt(p protocol.TopicIDPartition, s state) (records []runtime.Record) {
	for i := range min(len(s.Ranges), stepSize) {
		records = append(records, runtime.Record{Key: keyOf(p, &s.Ranges[i]).encode()})
	}
	if len(s.Ranges) > stepSize {
		return records
	}
	if s.Start < s.End {
		gap := object.Lost(s.Start, s.End, s.LastEpoch, 0)
		gap.MaxTimestamp = math.MaxInt64 // its age is unknown, so retention must not pass it
		records = append(records, listedRecord(p, s.series, &gap))
	} else if s.Claim == 0 {
		s.LastEpoch = protocol.NoLeaderEpoch
	}
	s.fence()
	s.MetadataOffset = protocol.NoOffset
	s.revision++
	return append(records, entryRecord(p, &s))
}

// Apply implements runtime.Machine.
func (m *Machine) Apply(at protocol.Offset, raw runtime.Record) error {
	r, err := decodeRecord(raw)
	if err != nil {
		return err
	}
	m.end.Set(at + 1)
	switch {
	case r.kind == kindEntry && r.tombstone:
		m.entries.Delete(r.key.partition)
	case r.kind == kindEntry:
		m.applyEntry(r.key.partition, r.state)
	case r.tombstone:
		delete(m.replayed, r.key)
		m.garbage.Delete(r.key)
		if s, _ := m.entries.Get(r.key.partition); s.corrupt && len(s.Ranges) > 0 &&
			keyOf(r.key.partition, &s.Ranges[0]) == r.key { // see emptyCorrupt
			s.Ranges = s.Ranges[1:]
			m.entries.Set(r.key.partition, s)
		}
	case !r.listed:
		delete(m.replayed, r.key)
		m.addGarbage(r.key)
	case m.replayed != nil:
		m.replayed[r.key] = r.listing
		m.garbage.Delete(r.key)
	default:
		m.staged = append(m.staged, r.listing.Range)
	}
	return nil
}

// applyEntry gives s its ranges. Those that it drops become garbage without a record of their own, so
// that one record drops any number of objects.
func (m *Machine) applyEntry(p protocol.TopicIDPartition, s state) {
	old, _ := m.entries.Get(p)
	if n := len(m.staged); n > 0 { // the journal must have the replacements too
		for i := endingBy(old.Ranges, m.staged[0].Base); i < endingBy(old.Ranges, m.staged[n-1].Next); i++ {
			k := keyOf(p, &old.Ranges[i])
			if _, replaced := m.garbage.Get(k); replaced {
				m.addGarbage(k)
			}
		}
	}
	ranges := splice(old.Ranges, m.staged)
	m.staged = nil
	n := len(ranges)
	if s.series == old.series {
		n = endingBy(ranges, s.Start)
	}
	for i := range n {
		m.addGarbage(keyOf(p, &ranges[i]))
	}
	s.Ranges = dropFirst(ranges, n)
	m.entries.Set(p, s)
}

func (m *Machine) addGarbage(k objectKey) {
	at := m.end.Get() - 1
	m.garbage.Set(k, at)
	m.newestGarbage.Set(at)
}

// Replayed ends the replay of the log. It sorts the listed objects into entries and garbage.
func (m *Machine) Replayed() {
	for k := range m.garbage.All() {
		m.addGarbage(k) // compaction may have moved the record that completes its Replace to the end
	}
	ranges := map[protocol.TopicIDPartition][]object.Range{}
	for k, l := range m.replayed {
		s, _ := m.entries.Get(k.partition)
		if l.series < s.series || l.Next <= s.Start {
			m.addGarbage(k)
			continue
		}
		if s.Claim == 0 || l.series > s.series {
			s.corrupt = true
			m.entries.Set(k.partition, s)
		}
		ranges[k.partition] = append(ranges[k.partition], l.Range)
	}
	m.replayed = nil
	for p, s := range m.entries.All() {
		s.Ranges = ranges[p]
		slices.SortFunc(s.Ranges, func(a, b object.Range) int { return cmp.Compare(a.Base, b.Base) })
		s.corrupt = s.corrupt || !s.complete()
		m.entries.Set(p, s)
	}
}

// complete tells whether the ranges cover the offsets from Start up to End, each once.
func (e *Entry) complete() bool {
	next := e.Start
	for i := range e.Ranges {
		r := &e.Ranges[i]
		if r.Base > next || i > 0 && r.Base < next {
			return false
		}
		next = r.Next
	}
	return next == e.End
}

// lists tells whether an object is one of the entry's.
func (e *Entry) lists(k objectKey) bool {
	i := endingBy(e.Ranges, k.base)
	return i < len(e.Ranges) && keyOf(k.partition, &e.Ranges[i]) == k
}

// Loaded implements runtime.Machine.
func (m *Machine) Loaded(time.Time) runtime.Effects { return runtime.Effects{} }

// Deadline implements runtime.Machine. Time changes nothing in the catalog.
func (m *Machine) Deadline() time.Time { return time.Time{} }

// Expire implements runtime.Machine.
func (m *Machine) Expire(time.Time) runtime.Effects { return runtime.Effects{} }

// Close implements runtime.Machine.
func (m *Machine) Close(error) {}

// partitions returns the partitions whose state matches, in a fixed order.
func (m *Machine) partitions(match func(protocol.TopicIDPartition, *state) bool) (found []protocol.TopicIDPartition) {
	for p, s := range m.entries.All() {
		if match(p, &s) {
			found = append(found, p)
		}
	}
	slices.SortFunc(found, comparePartitions)
	return found
}

// garbageBelow returns the objects that became garbage below an offset, in a fixed order.
func (m *Machine) garbageBelow(o protocol.Offset) (keys []objectKey) {
	for k, at := range m.garbage.All() {
		if at < o {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, compareObjects)
	return keys
}

func describePartition(p protocol.TopicIDPartition) string {
	return fmt.Sprintf("partition %d of the topic with id %s", p.Partition, p.ID)
}
