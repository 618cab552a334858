package log

import (
	"ottla/log/batch"
	"ottla/protocol"
)

// Origin is the kind of writer. It decides what Append checks.
type Origin int8

const (
	// Client is a producer. It appends exactly one batch, which the log validates against the topic's configuration and
	// gives its offsets. Control batches are refused.
	Client Origin = iota
	// Replica is a follower. It appends one or more batches that already have their offsets and leader epochs.
	Replica
	// Internal is the broker itself. It is like Client, but may append control batches, and has no limits on sizes and
	// timestamps.
	Internal
	// Pointer is as Client, but for one pointer to a batch that has passed Prepare. If its storage epoch is too old, or
	// the topic is not known to be diskless, the error is NOT_ENOUGH_REPLICAS.
	Pointer
)

// AppendOptions says how to append.
type AppendOptions struct {
	Epoch  protocol.LeaderEpoch // is written into the batch, unless the origin is Replica
	Origin Origin
	// AckAfterFlush says that a durable topic acknowledges the batch only after its flush. Until then the batch may
	// wait in memory, where a process crash loses it.
	AckAfterFlush bool
	// CallerFlushes says that the caller will call Store.RunFlush, and so runs the flush itself.
	CallerFlushes bool

	// For a Replica:
	Lag     Lag     // unless it is Current, the records are old, and are flushed in the background
	Standby bool    // no consumer reads this replica, so the records need not be in the page cache
	Arrival Arrival // when the batches reached the leader; zero if that is not known

	// Checker judges each record of a Client before any lock is taken. It may be nil.
	Checker batch.Checker
	// SameEpoch refuses a Pointer whose header has an earlier leader epoch than Epoch: NOT_LEADER_OR_FOLLOWER.
	SameEpoch bool
	// StrictProducerLimit applies a lower limit to new producer ids, because the client has lately brought many. See
	// producer.State.AdmitStrictly.
	StrictProducerLimit bool
	// FollowsRefused says that an earlier batch of the producer was refused, and may still come again.
	FollowsRefused bool
	// HadOtherLeader says that an earlier batch of the producer may still be unanswered at another broker.
	HadOtherLeader bool
	// RestartsAt lets a producer go on at any sequence in a restored topic; see producer.Proof.
	RestartsAt protocol.Offset

	// For a transactional batch (KIP-890):
	Guard      Guard // what Log.StartVerification returned before the coordinator was asked
	Unverified bool  // transaction.partition.verification.enable is off, so no Guard is needed
	// TransactionV2 says that the producer raises its epoch with each transaction (transaction.version 2). If the log
	// does not know the producer, its sequence must then begin at 0.
	TransactionV2 bool

	marker *TransactionEnd // set if the batch is a coordinator's transaction marker
	role   mirrorRole
}

// AppendInfo is the result of an append. Append overwrites it, and reuses its slice.
type AppendInfo struct {
	BaseOffset     protocol.Offset // of the first record; -1 if nothing was appended
	NextOffset     protocol.Offset // one past the last record: what an acks=all reply waits for
	LogAppendTime  int64           // in ms; -1 under CreateTime; for a Duplicate, the stored batch's max timestamp
	LogStartOffset protocol.Offset
	Duplicate      bool          // an idempotent producer's retry, which gets the offsets of the first attempt
	Bytes          int           // a pointer counts as the batch that it stands for
	StoredBytes    int           // a pointer counts as itself
	RecordErrors   []RecordError // the records behind an INVALID_RECORD or INVALID_TIMESTAMP error (KIP-467)
}

// RecordError is one refused record of a batch.
type RecordError = batch.RecordError

func (i *AppendInfo) reset(start protocol.Offset) {
	*i = AppendInfo{
		BaseOffset: protocol.NoOffset, NextOffset: protocol.NoOffset, LogAppendTime: protocol.NoTimestamp,
		LogStartOffset: start, RecordErrors: i.RecordErrors[:0],
	}
}
