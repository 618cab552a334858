package membership

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/quorum"
	"ottla/protocol"
)

// Metadata is what every node has of the cluster's metadata.
type Metadata interface {
	// Image is the newest committed state. It is empty until the node has caught up.
	Image() *image.Image
	// Submit has the active controller decide req, and calls done once Image shows the result.
	Submit(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, error))
}

// Observer is the metadata of a broker-only node; see observer.Observer.
type Observer interface {
	Metadata
	// Leave stops fetching from the given controller and picks another.
	Leave(protocol.BrokerID)
}

// Quorum is this node's member of the metadata quorum; see controller.Controller.
type Quorum interface {
	Metadata
	leadership
	raft
	authority
}

// leadership tells who leads the metadata quorum, and gives the leadership up.
type leadership interface {
	RaftID() uint64
	// Leader is the raft id of the leader, or 0 if none is known.
	Leader() uint64
	Leads() bool
	Resign()
	Status(context.Context) (quorum.Status, error)
	// HearsMajority reports whether this node has lately heard from a majority of the voters.
	HearsMajority() bool
}

// raft receives raft messages and reports about their delivery. No method blocks.
type raft interface {
	// Applied is the state in the local log. Unlike Image, it exists before the node has caught up.
	Applied() *image.Image
	Receive(*quorum.Message)
	Unreachable(raftID uint64)
	SnapshotSent(raftID uint64, sent bool)
	// Forget reports that the process of a member has exited.
	Forget(raftID uint64)
}

// authority is what only the active controller can do.
type authority interface {
	// Decide is Submit without forwarding: a node that does not lead answers NOT_CONTROLLER.
	Decide(by protocol.Caller, req kmsg.Request, done func(kmsg.Response, error))
	// Lost reports that the process of a broker has exited, so that it is fenced at once.
	Lost(protocol.BrokerID, protocol.BrokerEpoch)
}

// Disks describes the node's log directories; see log.Store.
type Disks interface {
	Directories() []protocol.DirectoryID
	FullDirectories() []protocol.DirectoryID
	OfflineDirectories() []protocol.DirectoryID
	Full() bool
	// Free is the free space of the emptiest directory, in bytes.
	Free() int64
}

// Epochs carries the broker epoch across restarts (KIP-966); see log.Store.
type Epochs interface {
	// Previous is the epoch of the previous process, or -1 if unflushed data may have been lost.
	Previous() protocol.BrokerEpoch
	Registered(protocol.BrokerEpoch)
}

// Failure is the node's first fatal error.
type Failure interface {
	Report(error)
	// Done is closed by the first Report. Err returns the reported error from then on.
	Done() <-chan struct{}
	Err() error
}
