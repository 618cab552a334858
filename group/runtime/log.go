package runtime

import (
	"ottla/log"
	"ottla/protocol"
)

// PartitionLog is one partition of the internal topic as its leader sees it from one leader epoch on, the one that was given to Lead. When another broker has led, every
// method fails, also if this broker leads again: nothing that was decided on old state is written into a new leadership.
// The methods are safe for concurrent use and may load the log at their first use, but never wait
// for other brokers. internal/node wires it to replica.
//
// Errors carry a wire code: NOT_LEADER_OR_FOLLOWER when the epoch is over, KAFKA_STORAGE_ERROR, for what appends NOT_ENOUGH_REPLICAS and MESSAGE_TOO_LARGE besides.
type PartitionLog interface {
	// Append adds one batch, all or nothing, and says at which offset it is. It asks for acks=all (min.insync.replicas counts) and waits for nobody: the flush is hastened by
	// Options.RunFlush at the latest. guard is 0 but for a transaction's records.
	// records are patched in place and not kept.
	Append(records []byte, guard log.Guard) (base protocol.Offset, err error)
	// Read copies whole batches into buf, which it overwrites, and returns them: from the one that holds the offset from on, also above the high watermark. A batch larger
	// than buf comes alone, in new memory. Nothing is the log's end. OFFSET_OUT_OF_RANGE before the log start.
	Read(from protocol.Offset, buf []byte) ([]byte, error)
	// Offsets is where the log stands.
	Offsets() (log.Offsets, error)
	// Await calls wake once when the high watermark has reached at, or there is an error to be found with Offsets; from any goroutine, possibly before it returns.
	// There is one wait at a time.
	Await(at protocol.Offset, wake func())
	TransactionLog
}

// TransactionLog is what transactions ask of a partition besides. Its errors are also those of a producer that has a successor (INVALID_PRODUCER_EPOCH), of a transaction that has ended
// (INVALID_TXN_STATE) and of a coordinator that has (TRANSACTION_COORDINATOR_FENCED).
type TransactionLog interface {
	// StartVerification begins to verify that a transactional batch belongs to an open transaction (KIP-890). It
	// returns 0 if the partition knows that already. Otherwise the caller asks the transaction coordinator, and passes
	// the guard to Append, which fails with INVALID_TXN_STATE if a marker has come meanwhile.
	StartVerification(id protocol.ProducerID, epoch protocol.ProducerEpoch) (log.Guard, error)
	// EndTransaction appends a marker, of one record, as Append does its records.
	EndTransaction(e log.TransactionEnd) (base protocol.Offset, err error)
}
