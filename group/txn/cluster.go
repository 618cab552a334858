package txn

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// Cluster is what coordinators ask of the rest of the node. None of it waits; what is called done is called once, from any goroutine and possibly before the method returns.
type Cluster interface {
	Trash
	// Partitions is how many partitions an internal topic has; 0 while it does not exist.
	Partitions(topic string) int32
	// Leader is who leads a partition, NoBroker while nobody does. exists is false for one that was deleted.
	Leader(tp protocol.TopicPartition) (id protocol.BrokerID, exists bool)
	// WriteMarkers has a broker write markers to partitions that it leads. An error says that the broker could not be asked, or has not answered.
	WriteMarkers(to protocol.BrokerID, req *kmsg.WriteTxnMarkersRequest, done func(*kmsg.WriteTxnMarkersResponse, error))
	// NextProducerID gives an id that no producer has had.
	NextProducerID(done func(protocol.ProducerID, error))
	// Version is the level of transaction.version that is finalized.
	Version() int16
}
