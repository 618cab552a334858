// Package intake defines what package ingest asks of the writer of diskless topics.
package intake

import (
	"ottla/internal/ingest/produce"
	"ottla/log/batch"
	"ottla/protocol"
)

// Batch is a producer's batch for a topic that is or was diskless.
type Batch struct {
	Connection uint64
	Partition  protocol.TopicIDPartition
	Header     batch.Header // with the leader epoch in which this broker has received it
	// UnknownProducer says that the sequence is above 0, and the local replica does not know the producer.
	UnknownProducer bool

	// Only Submit needs the other fields.

	Records         []byte // from log.Log.Prepare; not kept
	Unacknowledged  bool   // acks=0: Done does not wait for the commit
	TransactionalID string
	AddsPartition   bool // to its transaction, as in transaction.version 2
	// Done is called once if the batch is accepted. It must not block.
	Done func(produce.Result)
}

// Writer is called in the order of each connection's batches, and never blocks. If a method returns a channel, it
// has done nothing: the caller holds up the connection until the channel is closed, and calls again. An error is
// the batch's answer.
type Writer interface {
	// Submit stores a batch, and has the partition's leader append its pointer.
	Submit(Batch) (wait <-chan struct{}, err error)
	// Bypass asks whether a batch may go straight to the log, which it may if it overtakes no earlier one.
	Bypass(Batch) (wait <-chan struct{}, err error)
	// Holds reports whether an attempt of an idempotent batch, on any connection, may be on its way to the log.
	Holds(protocol.TopicIDPartition, batch.Identity) bool
	// Refused notes that the caller has answered a batch with an error.
	Refused(Batch, error)
}
