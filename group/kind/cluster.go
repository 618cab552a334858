package kind

import (
	"encoding/binary"
	"hash/fnv"
	"iter"
	"time"

	"ottla/protocol"
	"ottla/protocol/config"
)

// Cluster is an immutable snapshot of the metadata that groups depend on. A group notices changes by
// comparing Versions at each heartbeat, so a change costs idle groups nothing.
type Cluster interface {
	Topics
	Trash
	// Versions identifies the snapshot's contents.
	Versions() Versions
	// Feature returns a finalized feature level, such as that of group.version.
	Feature(name string) int16
	// Config returns the group's configs on top of the broker's. Reading a value parses it, so
	// callers keep the results until Versions.Configs changes.
	Config(group string) config.Values
	// OffsetRetentionStart is when the cluster was restored, or upgraded to strict expiry, or else the zero time.
	OffsetRetentionStart() time.Time
}

// Topics is the topics of a snapshot.
type Topics interface {
	Topic(name string) (Topic, bool)
	TopicByID(id protocol.TopicID) (Topic, bool)
	// AllTopics yields every topic, sorted by name.
	AllTopics() iter.Seq[Topic]
}

// Trash finds the topics that Topics leaves out. A topic keeps its id in the trash, and has a hidden name there.
type Trash interface {
	// Locate finds a topic in or outside the trash. The name is empty if the topic does not exist.
	Locate(id protocol.TopicID) (name string, partitions int32, trashed bool)
	// LastTrashed returns the newest topic in the trash that had the name, or zero.
	LastTrashed(name string) protocol.TopicID
	// HiddenName returns the name that a topic has, or would have, in the trash.
	HiddenName(id protocol.TopicID) string
	// MergeStart returns where the merged records begin in a partition, or NoOffset unless a merge is in its last phase.
	MergeStart(id protocol.TopicID, partition int32) protocol.Offset
}

// NoTrash is a Trash that finds no topic.
type NoTrash struct{}

func (NoTrash) Locate(protocol.TopicID) (string, int32, bool)      { return "", 0, false }
func (NoTrash) LastTrashed(string) protocol.TopicID                { return protocol.TopicID{} }
func (NoTrash) HiddenName(id protocol.TopicID) string              { return id.String() }
func (NoTrash) MergeStart(protocol.TopicID, int32) protocol.Offset { return protocol.NoOffset }

// Topic is what assignors need to know about a topic.
type Topic struct {
	Name       string
	ID         protocol.TopicID
	Partitions int32
	Mirrored   bool // its records come from a mirror's source
}

// Versions are counters that start at 1 and grow with each change. They are local to a process.
type Versions struct {
	Topics  int64 // a topic was created or deleted, or got more partitions, or an ACL changed
	Configs int64 // a group or broker config changed, or a mirror
}

// MetadataHash summarizes those of the named topics that exist, for a group's metadata record
// (KIP-1101). It does not depend on the order of the names, which must be distinct, and is 0 if no
// topic exists. Kafka uses another function, so an imported group gets one new epoch.
func MetadataHash(topics Topics, names iter.Seq[string]) int64 {
	var sum uint64
	h := fnv.New64a()
	var buf [20]byte
	for name := range names {
		if t, ok := topics.Topic(name); ok {
			binary.BigEndian.PutUint32(buf[:], uint32(t.Partitions))
			copy(buf[4:], t.ID[:])
			h.Reset()
			h.Write(buf[:])
			// Mixing keeps changes to two topics from cancelling out in the sum.
			x := h.Sum64()
			x = (x ^ x>>32) * 0x9e3779b97f4a7c15
			sum += x ^ x>>29
		}
	}
	return int64(sum)
}
