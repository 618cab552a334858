package image

import (
	"ottla/internal/meta/fitness"
	"ottla/protocol"
)

// Topic is one topic. Immutable.
type Topic struct {
	Name string
	ID   protocol.TopicID
	// Partitions by number; a topic has at least one.
	Partitions []Partition
	// ReplicationChosen says that the replication factor was left to the cluster, which may raise it when nodes join.
	ReplicationChosen bool
	// FromMirror says that a mirror has created the topic. It outlasts the promotion and the mirror.
	FromMirror bool
	// Trashed is nil unless the topic is in the trash. Name is then a hidden one. See Image.Live.
	Trashed *Trashed
}

// Partition is one partition's state, as the quorum agreed on it.
type Partition struct {
	Leader         protocol.BrokerID // NoBroker: offline
	LeaderEpoch    protocol.LeaderEpoch
	PartitionEpoch protocol.PartitionEpoch
	Replicas       []protocol.BrokerID // the preferred leader first
	ISR            []protocol.BrokerID
	ELR            []protocol.BrokerID // eligible leader replicas: out of the ISR, yet known to hold what is committed (KIP-966)
	LastKnownELR   []protocol.BrokerID
	// Directories holds each replica's log directory, in the order of Replicas; zero while the broker has not chosen one (KIP-858), or Copying, or Lost.
	Directories []protocol.DirectoryID
	// Reassignment is nil unless the partition is being reassigned.
	Reassignment *Reassignment
}

// Reassignment is what becomes of a partition's replicas once all that are added are in sync: then those that are removed go. Both are among Replicas until then. Who is in both was only wanted by an earlier
// reassignment that this one has taken the place of: it goes whether this one ends or is taken back. Immutable.
type Reassignment struct {
	Adding, Removing []protocol.BrokerID
	// Unasked says that nobody has asked for it: the cluster does it by itself.
	Unasked bool
}

// Copying stands in the place of a replica's directory from when the cluster adds the replica until it is in sync for the first time: because nodes have joined, or by a reassignment. Like Kafka's own of this kind it is below 100, where no directory's id is.
var Copying = protocol.DirectoryID{15: 10}

// Lost stands in the place of a replica's directory from when its broker has given the replica up, because records of it are damaged or cannot be read, until it begins anew. The broker deletes what it has of it, and neither leads nor follows there. It is Kafka's
// id of a directory that is gone.
var Lost = protocol.DirectoryID{15: 1}

// Broker is one registered broker. Immutable.
type Broker struct {
	ID          protocol.BrokerID
	Epoch       protocol.BrokerEpoch
	Incarnation protocol.ID
	Host        string // of the first endpoint, with Port: where clients and other nodes reach it
	Port        int32
	Endpoints   []Endpoint
	Rack        *string // nil: none
	Fenced      bool
	// InControlledShutdown says that the broker is about to stop: it answers, but is to lead nothing and to be in no ISR.
	InControlledShutdown bool
	Dirs                 []protocol.DirectoryID // log directories that are online
	Features             map[string]FeatureRange
	// CutOff says that the broker cannot use the object store, although other brokers can.
	CutOff bool
	// Unfit says why the broker has stepped aside. It is nil for a broker that has not.
	Unfit *fitness.Mark
}

// Active tells whether the broker may lead, and be in an ISR.
func (b *Broker) Active() bool { return !b.Fenced && !b.InControlledShutdown }

// Controller is one registered node of the role controller: a voter of the metadata quorum, or one that may become a voter. Immutable.
type Controller struct {
	ID        protocol.BrokerID
	RaftID    uint64               // its id in the quorum, for as long as it has this directory
	Directory protocol.DirectoryID // where its metadata log lies
	Endpoints []Endpoint
	Features  map[string]FeatureRange
}

// Endpoint is one listener's address.
type Endpoint struct {
	Listener         string
	Host             string
	Port             int32
	SecurityProtocol int16 // Kafka's code
}

// FeatureRange is what a broker's build understands of a feature, both ends inclusive.
type FeatureRange struct{ Min, Max int16 }
