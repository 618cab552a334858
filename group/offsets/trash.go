package offsets

// This file keeps offsets with their topic while the trash renames it. An offset's key has a topic name, but the topic
// id in its value says whose it is. Reads and writes find the key by that id, so they are right under any name. Rekey
// later moves the offsets to their topic's present name, for the tools that read __consumer_offsets.

import (
	"maps"
	"math"
	"slices"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// latest reads the state that includes uncommitted records.
const latest protocol.Offset = math.MaxInt64

// getAt reads a map as of an offset of the log, or as of latest.
func getAt[K comparable, V any](m *timeline.Map[K, V], at protocol.Offset, k K) (V, bool) {
	if at == latest {
		return m.Get(k)
	}
	return m.GetAt(int64(at), k)
}

// FollowTrash gives the store the current view of the trash. It is called before the first record is applied.
func (s *Store) FollowTrash(view func() kind.Trash) { s.trash = view }

// owner returns the topic that an offset belongs to, or zero if only the key's name says so. An offset without a topic
// id is older than the deletion of a topic in the trash with that name, because put adds the id from then on.
func (s *Store) owner(key protocol.TopicPartition, c Commit) protocol.TopicID {
	if c.TopicID.IsZero() {
		return s.trash().LastTrashed(key.Topic)
	}
	return c.TopicID
}

// locate returns an offset's partition under the topic's present name, and whether clients may see the offset.
func (s *Store) locate(key protocol.TopicPartition, c Commit) (tp protocol.TopicPartition, visible bool) {
	view, id := s.trash(), s.owner(key, c)
	name, _, trashed := view.Locate(id)
	if name == "" {
		return key, id.IsZero() || key.Topic != view.HiddenName(id)
	}
	return protocol.TopicPartition{Topic: name, Partition: key.Partition}, !trashed
}

// shows reports whether an offset is visible as that of a partition.
func (s *Store) shows(key protocol.TopicPartition, c Commit, tp protocol.TopicPartition) bool {
	found, visible := s.locate(key, c)
	return visible && found == tp
}

// holds reports whether a key has a committed or pending offset that passes a test.
func (s *Store) holds(at protocol.Offset, group string, key protocol.TopicPartition, test func(Commit) bool) bool {
	if of, ok := getAt(s.groups, at, group); ok {
		if c, ok := getAt(of, at, key); ok && test(c) {
			return true
		}
	}
	return s.pending.holdsAt(at, group, key, test)
}

// isTaken reports whether a key has an offset of a topic that exists and has another id.
func (s *Store) isTaken(at protocol.Offset, group string, key protocol.TopicPartition, id protocol.TopicID) bool {
	return s.holds(at, group, key, func(c Commit) bool {
		owner := s.owner(key, c)
		if owner == id {
			return false
		}
		name, _, _ := s.trash().Locate(owner)
		return name != ""
	})
}

// keyOf returns the key that has a group's offset in a partition, or that the first one is to get.
func (s *Store) keyOf(
	at protocol.Offset, group string, tp protocol.TopicPartition, id protocol.TopicID,
) protocol.TopicPartition {
	if id.IsZero() {
		return tp
	}
	for _, name := range s.keyNames[id] {
		key := protocol.TopicPartition{Topic: name, Partition: tp.Partition}
		if s.holds(at, group, key, func(c Commit) bool { return c.TopicID == id }) {
			return key
		}
	}
	if s.isTaken(at, group, tp, id) {
		tp.Topic = s.trash().HiddenName(id)
	}
	return tp
}

// put encodes a new offset, and leaves those of the name's earlier topics intact.
func (s *Store) put(e *encoder, tp protocol.TopicPartition, c Commit) {
	c.TopicID = s.owner(tp, c) // the topic may have been deleted since the handler found it
	key := s.keyOf(latest, e.group, tp, c.TopicID)
	if c.ExpireMs != protocol.NoTimestamp {
		c.needsID = key != tp || !s.trash().LastTrashed(tp.Topic).IsZero()
	}
	e.commit(key, c)
}

// HasTrashed reports whether a group has an offset in a topic in the trash.
func (s *Store) HasTrashed(group string) (found bool) {
	s.each(group, func(key protocol.TopicPartition, c Commit) {
		if !found {
			_, _, found = s.trash().Locate(s.owner(key, c))
		}
	})
	return found
}

// HasAnyOf reports whether a group has an offset in one of some topics, which may be in the trash.
func (s *Store) HasAnyOf(group string, topics []protocol.TopicID) (found bool) {
	s.each(group, func(key protocol.TopicPartition, c Commit) {
		found = found || slices.Contains(topics, s.owner(key, c))
	})
	return found
}

// MayHaveTopic is false only if no group has a committed or pending offset in a topic. It visits no offset.
func (s *Store) MayHaveTopic(id protocol.TopicID) bool { return s.sawNoID || len(s.keyNames[id]) > 0 }

// Rekey moves offsets to the present name of their topic, and deletes those whose topic was purged, as far as that goes
// into one write. It skips the keys that wait for a transaction, because only the producer could write those again.
func (s *Store) Rekey() (records []runtime.Record) {
	size := 0
	for group, of := range s.groups.All() {
		due := map[protocol.TopicPartition]Commit{}
		for key, c := range of.All() {
			if !s.shows(key, c, key) && !s.pending.holds(group, key) {
				due[key] = c
			}
		}
		if len(due) == 0 {
			continue
		}
		e := newEncoder(group, 0)
		for _, key := range slices.SortedFunc(maps.Keys(due), byName) {
			s.rekey(e, key, due[key])
			if size+len(e.buf) > maxCopyBytes {
				return append(records, e.records...)
			}
		}
		records = append(records, e.records...)
		size += len(e.buf)
	}
	return records
}

func (s *Store) rekey(e *encoder, key protocol.TopicPartition, c Commit) {
	c.TopicID, c.needsID = s.owner(key, c), true
	name, _, _ := s.trash().Locate(c.TopicID)
	to := protocol.TopicPartition{Topic: name, Partition: key.Partition}
	switch {
	case name == "":
		e.tombstone(key)
	case to != key && !s.pending.holds(e.group, to) && !s.isTaken(latest, e.group, to, c.TopicID):
		e.commit(to, c)
		e.tombstone(key)
	}
}
