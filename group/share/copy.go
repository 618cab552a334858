package share

import (
	"maps"
	"slices"
	"time"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/group/share/state"
	"ottla/internal/base/nullable"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

// copiedTag is the tagged field of ShareGroupMetadata that holds copiedStarts.
const copiedTag = 10_000

// copiedStarts marks a group that a mirror has created, until it is joined, claimed or reset. It has the start offsets
// as they were copied, so that a filter or retention here does not look like a change at the source.
type copiedStarts map[assign.Partition]protocol.Offset

func (s copiedStarts) encode() []byte {
	var w kind.Writer
	kind.WriteArray(&w, slices.SortedFunc(maps.Keys(s), assign.Compare), func(p assign.Partition) {
		w.UUID(p.Topic)
		w.Int32(p.Index)
		w.Int64(int64(s[p]))
	})
	return w.Bytes
}

// decodeCopiedStarts returns nil for a malformed field, so that mirrors leave the group alone.
func decodeCopiedStarts(field []byte) copiedStarts {
	s, r := copiedStarts{}, kind.Reader{}
	r.Src = field
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		p := assign.Partition{Topic: r.Uuid(), Index: r.Int32()}
		s[p] = protocol.Offset(r.Int64())
	}
	if !r.Ok() {
		return nil
	}
	return s
}

func (gs *Groups) copiedStarts(id string) copiedStarts {
	if g, ok := gs.groups.Get(id); ok {
		return nullable.Or(g.info.Get(), groupInfo{}).copied
	}
	return nil
}

// TakesCopies reports whether a mirror may set the start offsets of a group.
func (gs *Groups) TakesCopies(id string) bool {
	g, isShareGroup := gs.groups.Get(id)
	return !gs.Exists(id) || gs.copiedStarts(id) != nil || isShareGroup && gs.isVacant(g)
}

// isVacant reports whether a group has no member, and no position in a topic that exists. A copy then undoes nothing.
func (gs *Groups) isVacant(g *group) bool {
	p, cluster := nullable.Or(g.partitions.Get(), partitionStates{}), gs.Cluster()
	for _, set := range []topicSet{p.initializing, p.initialized} {
		for topic := range set {
			if _, exists := cluster.TopicByID(topic); exists {
				return false
			}
		}
	}
	return g.isEmpty()
}

// reopenForCopies lets a vacant queue go on taking copies when it takes up a mirrored successor of its topic. That has
// the same records again, and only the source knows which are finished.
func (c *change) reopenForCopies(next partitionStates) {
	if c.info.copied != nil || !c.gs.isVacant(c.g) {
		return
	}
	for id := range next.initializing {
		if t, _ := c.cluster.TopicByID(id); t.Mirrored {
			c.info.copied = copiedStarts{}
			c.write(groupRecord, c.info.encode())
			return
		}
	}
}

// DeleteVacant returns the tombstones of the vacant groups without configs that have consumed a deleted topic, as far
// as they go into one write.
func (gs *Groups) DeleteVacant(topic protocol.TopicID) (records []runtime.Record) {
	size := 0
	for id, g := range gs.groups.All() {
		if p := g.partitions.Get(); p == nil || !p.hasTopic(topic) || isQueue(gs.Cluster(), id) || !gs.isVacant(g) {
			continue
		}
		for _, r := range gs.Delete(id) {
			records, size = append(records, r), size+kind.RecordSize(r)
		}
		if size > kind.MaxExpireBytes {
			break
		}
	}
	return records
}

// Copied returns a group's initialized partitions, each with the start offset that a mirror gave it, or NoOffset.
func (gs *Groups) Copied(id string) position.Group {
	out := position.Group{Closed: !gs.TakesCopies(id), Stored: map[protocol.TopicPartition]position.Stored{}}
	g, ok := gs.groups.Get(id)
	if !ok {
		return out
	}
	out.Members = !g.isEmpty()
	starts := gs.copiedStarts(id)
	for _, t := range initializedTopics(gs.Cluster(), g.partitions.Get()) {
		for _, index := range t.Partitions {
			p := position.Position{TopicID: t.ID, Offset: protocol.NoOffset}
			if start, ok := starts[assign.Partition{Topic: t.ID, Index: index}]; ok {
				p.Offset = start
			}
			out.Stored[protocol.TopicPartition{Topic: t.Name, Partition: index}] = position.Stored{Position: p}
		}
	}
	return out
}

// BeginCopy is BeginReset for a group that TakesCopies, and goes on taking them. Until FinishCopy it records the
// higher of the old and the new start offset, so that an interrupted copy is repeated.
func (gs *Groups) BeginCopy(now time.Time, id string, starts []state.Initial) (runtime.Effects, error) {
	copied := copiedStarts{}
	maps.Copy(copied, gs.copiedStarts(id))
	for _, s := range starts {
		p := assign.Partition{Topic: s.TopicID, Index: s.Partition}
		copied[p] = max(copied[p], s.StartOffset)
	}
	return gs.beginReset(now, id, starts, copied)
}

// FinishCopy records the start offsets that the share coordinator has stored.
func (gs *Groups) FinishCopy(now time.Time, id string, starts []state.Initial) runtime.Effects {
	copied := maps.Clone(gs.copiedStarts(id))
	if copied == nil {
		return runtime.Effects{}
	}
	for _, s := range starts {
		copied[assign.Partition{Topic: s.TopicID, Index: s.Partition}] = s.StartOffset
	}
	g, _ := gs.groups.Get(id)
	c := gs.begin(g, now)
	if !maps.Equal(copied, c.info.copied) {
		c.info.copied = copied
		c.write(groupRecord, c.info.encode())
	}
	return c.effects()
}

// Claim ends the copying of a group whose consumers are no members.
func (gs *Groups) Claim(now time.Time, id string) runtime.Effects {
	if gs.copiedStarts(id) == nil {
		return runtime.Effects{}
	}
	g, _ := gs.groups.Get(id)
	c := gs.begin(g, now)
	c.info.copied = nil
	c.write(groupRecord, c.info.encode())
	return c.effects()
}
