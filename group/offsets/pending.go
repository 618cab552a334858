package offsets

import (
	"slices"
	"strings"

	"ottla/log/timeline"
	"ottla/protocol"
)

// pending is the offsets that wait for the end of transactions: they are nobody's yet, but others must not take the partition's committed offset for the last word (KIP-447).
type pending struct {
	timeline *timeline.Timeline
	commits  *timeline.Map[protocol.ProducerID, *transaction]
	bytes    *timeline.Value[int64] // see Store.Bytes
	// open are the producers that wait, by group and partition: nearly always one. Neither a map nor a list in it is empty. The lists are replaced, never changed.
	open *timeline.Map[string, *timeline.Map[protocol.TopicPartition, []protocol.ProducerID]]
}

// transaction is what one producer's transaction has for groups of this shard.
type transaction = timeline.Map[place, Commit]

type place struct {
	group string
	tp    protocol.TopicPartition
}

func newPending(t *timeline.Timeline) pending {
	return pending{timeline: t, commits: timeline.NewMap[protocol.ProducerID, *transaction](t),
		bytes: timeline.NewValue[int64](t, 0),
		open:  timeline.NewMap[string, *timeline.Map[protocol.TopicPartition, []protocol.ProducerID]](t)}
}

func (p *pending) add(of protocol.ProducerID, group string, tp protocol.TopicPartition, c Commit) {
	t, ok := p.commits.Get(of)
	if !ok {
		t = timeline.NewMap[place, Commit](p.timeline)
		p.commits.Set(of, t)
	}
	open, ok := p.open.Get(group)
	if !ok {
		open = timeline.NewMap[protocol.TopicPartition, []protocol.ProducerID](p.timeline)
		p.open.Set(group, open)
	}
	if producers, _ := open.Get(tp); !slices.Contains(producers, of) {
		open.Set(tp, append(slices.Clone(producers), of))
	}
	if before, ok := t.Get(place{group, tp}); ok {
		charge(p.bytes, -pendingBytes(group, before))
	}
	charge(p.bytes, pendingBytes(group, c))
	t.Set(place{group, tp}, c)
}

// end takes a producer's transaction out. nil: it has nothing here.
func (p *pending) end(of protocol.ProducerID) *transaction {
	t, ok := p.commits.Get(of)
	if !ok {
		return nil
	}
	p.commits.Delete(of)
	for at, c := range t.All() {
		charge(p.bytes, -pendingBytes(at.group, c))
		open, _ := p.open.Get(at.group)
		producers, _ := open.Get(at.tp)
		if len(producers) > 1 {
			open.Set(at.tp, slices.DeleteFunc(slices.Clone(producers), func(id protocol.ProducerID) bool { return id == of }))
			continue
		}
		p.close(at.group, open, at.tp)
	}
	return t
}

// forget drops what waits for a partition of a group: its tombstone came.
func (p *pending) forget(group string, tp protocol.TopicPartition) {
	open, ok := p.open.Get(group)
	if !ok {
		return
	}
	group = strings.Clone(group) // the timeline keeps it, to bring the offset back
	producers, _ := open.Get(tp)
	for _, id := range producers {
		t, _ := p.commits.Get(id)
		c, _ := t.Get(place{group, tp})
		charge(p.bytes, -pendingBytes(group, c))
		if t.Delete(place{group, tp}); t.Len() == 0 {
			p.commits.Delete(id)
		}
	}
	p.close(group, open, tp)
}

func (p *pending) close(group string, open *timeline.Map[protocol.TopicPartition, []protocol.ProducerID], tp protocol.TopicPartition) {
	if open.Delete(tp); open.Len() == 0 {
		p.open.Delete(group)
	}
}

// has tells whether a transaction waits to commit any offset of the group.
func (p *pending) has(group string) bool { _, ok := p.open.Get(group); return ok }

// holds tells whether one waits to commit an offset of the partition.
func (p *pending) holds(group string, tp protocol.TopicPartition) bool {
	open, ok := p.open.Get(group)
	if ok {
		_, ok = open.Get(tp)
	}
	return ok
}

// holdsAt reports whether an offset that passes a test waits under a key, as of an offset of the log.
func (p *pending) holdsAt(at protocol.Offset, group string, key protocol.TopicPartition, test func(Commit) bool) bool {
	open, ok := getAt(p.open, at, group)
	if !ok {
		return false
	}
	producers, _ := getAt(open, at, key)
	for _, id := range producers {
		t, _ := getAt(p.commits, at, id)
		if c, _ := getAt(t, at, place{group, key}); test(c) {
			return true
		}
	}
	return false
}

// of walks what waits for a group, in no order. A partition comes once for each producer.
func (p *pending) of(group string, yield func(protocol.TopicPartition, Commit)) {
	open, ok := p.open.Get(group)
	if !ok {
		return
	}
	for tp, producers := range open.All() {
		for _, id := range producers {
			t, _ := p.commits.Get(id)
			c, _ := t.Get(place{group, tp})
			yield(tp, c)
		}
	}
}

// Pending returns the partitions in which a group's offsets wait for each producer's transaction, sorted. It leaves
// out the topics in the trash.
func (s *Store) Pending(group string) map[protocol.ProducerID][]protocol.TopicPartition {
	open, ok := s.pending.open.Get(group)
	if !ok {
		return nil
	}
	all := map[protocol.ProducerID][]protocol.TopicPartition{}
	for key, producers := range open.All() {
		for _, id := range producers {
			t, _ := s.pending.commits.Get(id)
			c, _ := t.Get(place{group, key})
			if tp, visible := s.locate(key, c); visible {
				all[id] = append(all[id], tp)
			}
		}
	}
	for _, partitions := range all {
		slices.SortFunc(partitions, byName)
	}
	return all
}
