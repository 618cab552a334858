package group

import (
	"time"

	"ottla/protocol"
)

// Topics is what coordinators ask about the topics that groups read. The answers come from memory and at once.
type Topics interface {
	// ID is the id of the topic that has the name now; ok is false if there is none.
	ID(name string) (id protocol.TopicID, ok bool)
	// Name is the reverse of ID.
	Name(id protocol.TopicID) (name string, ok bool)
	// Bounds are a partition's log start offset and high watermark. known is false if this broker cannot tell, because another leads the partition or it does not exist.
	Bounds(tp protocol.TopicPartition) (start, end protocol.Offset, known bool)
	// GroupPartitions is the number of partitions of __consumer_offsets; 0 while it does not exist.
	GroupPartitions() int32
	// Restore tells of a topic's last restore. It allocates nothing while none is running.
	Restore(id protocol.TopicID) Restore
	// UsesTrash reports whether the feature level allows a trash, and whether that has topics.
	UsesTrash() (possible, hasTopics bool)
	// CatchUp calls done once, from any goroutine, when this broker has the active controller's metadata.
	CatchUp(done func(error))
}

// Restore is the zero value for a topic that was never restored.
type Restore struct {
	At time.Time // when it left the trash
	// Swapped says that it took another topic's name then, and Swapping that it serves no client yet.
	Swapped, Swapping bool
	// AwaitsPositions says that it is a copy, and its groups are yet to get their positions.
	AwaitsPositions bool
}
