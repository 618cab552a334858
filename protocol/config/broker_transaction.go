package config

// Transactions.
var transactionRows = []row{
	{"add.partitions.to.txn.retry.backoff.max.ms", Int, "100", ReadOnly, applied, atLeast(0),
		"How long the broker retries adding a partition to a transaction. Milliseconds."},
	{"add.partitions.to.txn.retry.backoff.ms", Int, "20", ReadOnly, applied, atLeast(1),
		"Backoff before the broker retries adding a partition to a transaction. Milliseconds."},
	{"transaction.abort.timed.out.transaction.cleanup.interval.ms", Int, "10000", ReadOnly, applied, atLeast(1),
		"Interval between checks for timed-out transactions. Milliseconds."},
	{"transaction.max.timeout.ms", Int, "900000", ReadOnly, applied, atLeast(1),
		"Maximum transaction timeout that a producer may ask for. Milliseconds."},
	{"transaction.partition.verification.enable", Boolean, "true", ClusterWide, applied, nil,
		"Checks with the coordinator that a partition belongs to the transaction before a record is written."},
	{"transaction.remove.expired.transaction.cleanup.interval.ms", Int, "3600000", ReadOnly, applied, atLeast(1),
		"Interval between checks for expired transactional ids. Milliseconds."},
	{"transaction.state.log.load.buffer.size", Int, "5242880", ReadOnly, inert, atLeast(1),
		"Bytes read at a time when transactions are loaded."},
	{"transaction.state.log.min.isr", Int, "2", ReadOnly, applied, atLeast(1),
		"min.insync.replicas of __transaction_state. If it is not set, it is that of any other topic."},
	{"transaction.state.log.num.partitions", Int, "50", ReadOnly, applied, atLeast(1),
		"Partitions of __transaction_state; fixed once the topic exists."},
	{"transaction.state.log.replication.factor", Short, "3", ReadOnly, applied, atLeast(1),
		"Replication factor of __transaction_state. If it is not set, the topic gets one replica per broker, up " +
			"to 3, and more are added as brokers join."},
	{"transaction.state.log.segment.bytes", Int, "104857600", ReadOnly, applied, atLeast(1),
		"Segment size of __transaction_state, in bytes."},
	{"transaction.two.phase.commit.enable", Boolean, "false", ReadOnly, inert, nil,
		"Allows transactions without a time limit that an outside coordinator ends."},
	{"transactional.id.expiration.ms", Int, "604800000", ReadOnly, applied, atLeast(1),
		"A transactional id expires when it has had no transaction for this long. Milliseconds."},
}
