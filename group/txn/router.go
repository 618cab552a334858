package txn

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/config"
)

// Leadership is the leader of one partition of __transaction_state.
type Leadership struct {
	Broker protocol.BrokerID // NoBroker if the partition has no registered leader
	Epoch  protocol.LeaderEpoch
}

// Locator finds transaction coordinators in the cluster's metadata. Its methods do not block.
type Locator interface {
	// CoordinatorOf returns the broker that coordinates a transactional id, or NoBroker.
	CoordinatorOf(transactionalID string) protocol.BrokerID
	// Leaderships has one entry for each partition of __transaction_state, all from the same
	// metadata image. It is empty if the topic does not exist.
	Leaderships() []Leadership
}

// Sender sends requests to other brokers; see client.Pool.Send.
type Sender interface {
	Send(to protocol.BrokerID, req kmsg.Request, timeout time.Duration, done func(kmsg.Response, error))
}

// Router lets a partition leader reach any transaction coordinator, on this broker or another. The
// fields must not change, and all but PredatesRecovery are required. The methods are safe for
// concurrent use.
type Router struct {
	Broker  protocol.BrokerID // this broker
	Local   *Coordinator
	Remote  Sender
	Locator Locator
	// Settings returns the broker configs in force.
	Settings func() config.Values
	// PredatesRecovery reports whether a producer id is from before a recovery of the quorum. Its
	// coordinator may know less about it than the partitions do. It does not block. nil: none is.
	PredatesRecovery func(protocol.ProducerID) bool
}

// coordinatorTimeout is how long a remote coordinator may take. It may have to wait for its log,
// and for the previous transaction to end.
const coordinatorTimeout = 10 * time.Second
