package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// Transactions are the coordinators of transactions, and the way to them.
type Transactions interface {
	// Submit answers InitProducerID with a transactional id, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn, DescribeTransactions or ListTransactions, in the layout of its version, authorised and
	// validated as far as the metadata image can tell. Conventions are those of Groups.Submit: done is called once, from any goroutine, possibly before Submit returns.
	Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response))
	// AddOrVerify asks a transaction's coordinator, on any broker, to add partitions to the transaction, or to
	// verify that they belong to it (KIP-890). done is called once, from any goroutine and possibly before
	// AddOrVerify returns. It gets nil or an error for each partition, in their order: INVALID_TXN_STATE,
	// INVALID_PRODUCER_EPOCH, PRODUCER_FENCED, CONCURRENT_TRANSACTIONS (after
	// add.partitions.to.txn.retry.backoff.max.ms of trying), COORDINATOR_NOT_AVAILABLE and so on.
	AddOrVerify(v Verification, done func([]error))
}

// Verification names the partitions that a producer writes to in a transaction.
type Verification struct {
	TransactionalID string
	ProducerID      protocol.ProducerID
	ProducerEpoch   protocol.ProducerEpoch
	Partitions      []protocol.TopicPartition
	Add             bool // add the missing partitions; false is Kafka's verify_only
}
