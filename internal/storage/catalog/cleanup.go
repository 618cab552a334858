package catalog

import (
	"ottla/group/runtime"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/sabotage"
	"ottla/protocol"
)

// This file has the machine's decisions for the Collector.

// Metadata is one image of the cluster's metadata. Its methods do not block.
type Metadata interface {
	// Offset compares with Request.MetadataOffset.
	Offset() protocol.Offset
	// Topic tells whether a topic exists, and whether it has remote.storage.enable.
	Topic(id protocol.TopicID) (exists, tiered bool)
	// Shards is the number of partitions of Topic, or 0 if there is no catalog.
	Shards() int
}

// stepSize is the most objects or entries that the collector handles in one batch, and in one DELETE.
const stepSize = 1000

// untiered tells whether an image proves that an entry's topic is deleted or no longer tiered.
func untiered(md Metadata, p protocol.TopicIDPartition, s *state) bool {
	_, tiered := md.Topic(p.ID)
	return !tiered && md.Offset() >= s.MetadataOffset
}

// dropUntiered empties up to stepSize entries of topics that are deleted or no longer tiered. It removes
// a deleted topic's entry after its last object, whose record would otherwise count as listed again.
func (m *Machine) dropUntiered(md Metadata) (records []runtime.Record) {
	var hasGarbage map[protocol.TopicIDPartition]bool
	due := m.partitions(func(p protocol.TopicIDPartition, s *state) bool {
		if !untiered(md, p, s) {
			return false
		}
		if !s.dropped || s.corrupt {
			return true
		}
		if exists, _ := md.Topic(p.ID); exists {
			return false
		}
		if hasGarbage == nil {
			hasGarbage = map[protocol.TopicIDPartition]bool{}
			for k := range m.garbage.All() {
				hasGarbage[k.partition] = true
			}
		}
		return !hasGarbage[p]
	})
	for _, p := range due[:min(len(due), stepSize)] {
		s, _ := m.entries.Get(p)
		if s.dropped && !s.corrupt {
			records = append(records, runtime.Record{Key: entryKey(p)})
			continue
		}
		next := state{Entry: s.emptied(), series: s.series + 1, revision: s.revision + 1, dropped: true}
		next.fence()
		records = append(records, entryRecord(p, &next))
	}
	return records
}

// forget removes the records of garbage that has been deleted.
func (m *Machine) forget(keys []objectKey) (records []runtime.Record) {
	for _, k := range keys {
		if _, ok := m.garbage.Get(k); ok {
			records = append(records, runtime.Record{Key: k.encode()})
		}
	}
	return records
}

// verdict is what the sweep does with an object that it has found in the bucket.
type verdict int8

const (
	inUse  verdict = iota // listed, known as garbage, or still to be committed
	orphan                // never to be listed
	spared                // never to be listed, but perhaps the only copy of its records
	unread                // its partition's next leader may list it again
)

// judge classifies an object. The caller has listed the bucket before, so the claim that uploaded the
// object has been applied. suspect says that the entry may have lost changes. loss is the metadata offset below
// which an entry needs Relist.
func (m *Machine) judge(k objectKey, md Metadata, g prefix.Generation, loss protocol.Offset, suspect bool) verdict {
	s, exists := m.entries.Get(k.partition)
	if _, known := m.garbage.Get(k); known || s.lists(k) || k.id.Generation > int32(g) {
		return inUse
	}
	if _, tiered := md.Topic(k.partition.ID); !exists && !tiered {
		return orphan
	}
	belowFloor := k.id.Sequence < s.Floor || sabotage.On(sabotage.SweepAboveFloor)
	switch {
	case !exists || s.corrupt || s.MetadataOffset < loss && !untiered(md, k.partition, &s):
		return unread
	case k.id.Generation == int32(g) && k.id.Claim > s.Claim: // the catalog has lost a claim
		return spared
	case k.id.Generation == int32(g) && k.id.Claim == s.Claim && !belowFloor:
		return inUse
	case s.dropped && untiered(md, k.partition, &s):
		return orphan
	case k.base >= s.End || suspect:
		return spared
	}
	return orphan
}
