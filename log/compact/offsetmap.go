package compact

import (
	"hash/maphash"
	"math/bits"

	"ottla/protocol"
)

// OffsetMap knows the last offset of each key that was put in, by a hash of 128 bits, so keys themselves take no room.
// An entry is 24 bytes; the table grows with the keys, up to its budget.
//
// The table is cut into shards by the hash's first byte, which grow one at a time, so that growing takes little more room than what is there.
type OffsetMap struct {
	shards [shardCount]shard
	count  int
	slots  int // over all shards
	most   int // slots that the budget allows

	// states has a recordState for each offset from first on, up to a limit. It spares IsSuperseded the hash and its
	// cache miss for the records that were put in.
	states []uint64
	first  protocol.Offset
}

// recordState takes two bits.
type recordState uint64

const (
	wasPut recordState = 1 << iota
	wasReplaced

	statesPerWord = 32
	// statesPerSlot take one byte of the budget.
	statesPerSlot = 4
)

const (
	shardCount = 64
	entryBytes = 24
	firstSlots = 16 // of a shard
)

// shard is an open table with linear probing, at most loadFactor full.
type shard struct {
	entries []mapEntry
	count   int
}

// mapEntry is one key; next is its offset plus one, so that zero is an empty slot.
type mapEntry struct {
	high, low uint64
	next      int64
}

// Kafka's log.cleaner.io.buffer.load.factor.
const loadNumerator, loadDenominator = 9, 10

// NewOffsetMap returns an empty map that takes at most budget bytes (log.cleaner.dedupe.buffer.size), but a few shards in any case.
func NewOffsetMap(budget int64) *OffsetMap {
	return &OffsetMap{most: int(max(budget/(entryBytes+1), 4*firstSlots))}
}

// Len is the number of keys.
func (m *OffsetMap) Len() int { return m.count }

// Bytes is the memory that the entries take, without their states.
func (m *OffsetMap) Bytes() int64 { return int64(m.slots) * entryBytes }

// Put notes that key is at offset, which is larger than all before. False means that the map is full and key is not in it.
func (m *OffsetMap) Put(key []byte, offset protocol.Offset) bool {
	high, low := hash(key)
	s := &m.shards[high%shardCount]
	e := s.find(high, low)
	if e != nil && e.next != 0 {
		if earlier := protocol.Offset(e.next - 1); earlier < offset { // a record that is put twice must not replace itself
			m.mark(earlier, wasReplaced)
		}
	} else {
		// Probing is slow in a table that is nearly full, so it grows early while that leaves room for the other shards.
		isFull := loadDenominator*(s.count+1) > loadNumerator*len(s.entries)
		if isFull || (4*s.count > 3*len(s.entries) && m.slots < m.most/2) {
			if m.grow(s) {
				e = s.find(high, low)
			} else if isFull {
				return false
			}
		}
		if m.count == 0 {
			m.first = offset
		}
		s.count++
		m.count++
	}
	*e = mapEntry{high, low, int64(offset) + 1}
	m.mark(offset, wasPut)
	return true
}

func (m *OffsetMap) mark(offset protocol.Offset, state recordState) {
	at := uint64(offset - m.first)
	if at >= statesPerSlot*uint64(m.most) {
		return
	}
	for at/statesPerWord >= uint64(len(m.states)) {
		m.states = append(m.states, 0)
	}
	m.states[at/statesPerWord] |= uint64(state) << (at % statesPerWord * 2)
}

// IsSuperseded reports whether the map has the key of the record at offset with a later offset.
func (m *OffsetMap) IsSuperseded(key []byte, offset protocol.Offset) bool {
	if at := uint64(offset - m.first); at/statesPerWord < uint64(len(m.states)) {
		if state := recordState(m.states[at/statesPerWord] >> (at % statesPerWord * 2)); state&wasPut != 0 {
			return state&wasReplaced != 0
		}
	}
	return m.Last(key) > offset
}

// Last is the last offset of key, NoOffset if it is not in the map.
func (m *OffsetMap) Last(key []byte) protocol.Offset {
	high, low := hash(key)
	if e := m.shards[high%shardCount].find(high, low); e != nil {
		return protocol.Offset(e.next - 1)
	}
	return protocol.NoOffset
}

// find is the key's slot, or the empty one that it would take; nil if the shard has none at all.
func (s *shard) find(high, low uint64) *mapEntry {
	n := uint64(len(s.entries))
	if n == 0 {
		return nil
	}
	at, _ := bits.Mul64(low, n) // low scaled to a slot
	for {
		e := &s.entries[at]
		if e.next == 0 || e.high == high && e.low == low {
			return e
		}
		if at++; at == n {
			at = 0
		}
	}
}

// grow makes a shard half as large again, if the budget allows.
func (m *OffsetMap) grow(s *shard) bool {
	size := max(firstSlots, len(s.entries)*3/2)
	if m.slots-len(s.entries)+size > m.most {
		return false
	}
	m.slots += size - len(s.entries)
	old := s.entries
	s.entries = make([]mapEntry, size)
	for _, e := range old {
		if e.next != 0 {
			*s.find(e.high, e.low) = e
		}
	}
	return true
}

// seeds are secret, so a producer cannot compute two keys with one hash, as it can for Kafka's MD5.
var seeds = [...]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func hash(key []byte) (high, low uint64) {
	return maphash.Bytes(seeds[0], key), maphash.Bytes(seeds[1], key)
}
