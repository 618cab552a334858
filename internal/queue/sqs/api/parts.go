package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// Directory finds and manages queues.
type Directory interface {
	// Find returns a queue, or ErrNoQueue once this node's metadata is known to be current. It checks no ACL.
	Find(ctx context.Context, name string) (*Queue, error)
	// EnableDelays lets the records of a queue set their own delay, if the caller may decide that.
	EnableDelays(ctx context.Context, c *Call, q *Queue) error
	// Forget durably ends the deduplication ids of a queue that has been purged, if it is a FIFO queue.
	Forget(ctx context.Context, c *Call, q *Queue) error
	// Actions returns the actions on queues, by name. They check the ACLs themselves.
	Actions() map[string]Action
}

// Sender writes messages to the leaders of their partitions. Its caller checks the ACLs.
type Sender interface {
	// Send returns the outcome of each message, when all are acknowledged as with acks=all or have failed. It
	// follows changes of leader until ctx ends. Messages with one key keep their order.
	Send(ctx context.Context, q *Queue, messages []Outgoing) []Sent
}

// Outgoing is a message as a record. Its headers include IDHeader, a UUID in lower case. A FIFO queue
// deduplicates it if it has DeduplicationHeader.
type Outgoing struct {
	Key, Value []byte
	Headers    []kmsg.Header
	// Letter identifies the dead letter that a move task sends. Any queue deduplicates by it.
	Letter []byte
}

// Sent is the outcome of one message.
type Sent struct {
	Partition int32
	Offset    protocol.Offset // of a duplicate: the original's
	// OriginalID is the IDHeader of the original, if the message is a duplicate.
	OriginalID string
	Err        error
}

// Receiver leases records from the leaders of a queue's partitions, wherever they are. Its methods follow
// changes of leader until ctx ends. Their caller checks the ACLs.
type Receiver interface {
	// Receive returns records of any partition, and waits for the first up to wait. It fills in d.Group and
	// d.Partitions. An empty result without an error means that no leader had a record ready.
	Receive(ctx context.Context, q *Queue, d lease.Demand, wait time.Duration) ([]lease.Record, error)
	// Change is lease.Leader.ChangeLeases.
	Change(ctx context.Context, q *Queue, changes []lease.Change) []error
	// Purge is lease.Leader.Purge for every partition.
	Purge(ctx context.Context, q *Queue) error
}
