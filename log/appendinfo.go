package log

import (
	"ottla/log/batch"
	"ottla/protocol"
)

// Origin is who appends; it decides what is checked.
type Origin int8

const (
	// Client is a producer: exactly one batch, offsets are assigned, control batches are refused, everything the topic's configuration demands is checked.
	Client Origin = iota
	// Replica is a follower's fetcher: one or more batches that carry their offsets and epochs already and follow the log's end.
	Replica
	// Internal is the broker itself: as Client, but control batches are allowed and sizes and timestamps are not limited.
	Internal
	// Pointer is as Client, but for one pointer to a batch that has passed Prepare. If its storage epoch is too old, or
	// the topic is not known to be diskless, the error is NOT_ENOUGH_REPLICAS.
	Pointer
)

// AppendOptions says how to append. Epoch is the leader epoch that is stamped on the batch (Client and Internal).
type AppendOptions struct {
	Epoch   protocol.LeaderEpoch
	Origin  Origin
	Awaited bool // nobody is told of the batch before it is durable, if the topic wants that: a killed process may take it along until then
	Settles bool // the caller comes to Store.Settle when it has nothing more to append: a flush that somebody waits for is left to it
	Lag     Lag  // of a Replica: unless it is Current these are old records, whose flush holds up no other log's
	Standby bool // of a Replica: no consumer reads here, so the records need not be in the page cache
	// Arrival is when the batches of a Replica reached the partition's leader. Zero means that it is not known.
	Arrival Arrival

	Checker batch.Checker // of a Client: judges each record, before any lock is taken; may be nil
	// SameEpoch refuses a Pointer whose header has an earlier leader epoch than Epoch: NOT_LEADER_OR_FOLLOWER.
	SameEpoch bool
	// Floods says that the writer has lately brought many producer ids; see producer.State.AdmitFlooding.
	Floods bool
	// FollowsRefused says that an earlier batch of the producer was refused, and may still come again.
	FollowsRefused bool
	// RestartsAt lets a producer go on at any sequence in a restored topic; see producer.Proof.
	RestartsAt protocol.Offset

	// Of a transactional batch (KIP-890):
	Guard      Guard // what Enlisted gave before the coordinator was asked
	Unverified bool  // none is needed: transaction.partition.verification.enable is off
	Bumps      bool  // the producer raises its epoch with every transaction (transaction.version 2), and begins at sequence 0 where it is not remembered

	marker *TransactionEnd // what the batch says, if it is a marker that a coordinator wants
	role   mirrorRole
}

// AppendInfo tells what an append did. It is overwritten by Append, and keeps its slices for reuse.
type AppendInfo struct {
	BaseOffset     protocol.Offset // of the first record; -1 if nothing was appended
	NextOffset     protocol.Offset // one past the last record: what an acks=all reply waits for
	LogAppendTime  int64           // milliseconds; -1 unless message.timestamp.type is LogAppendTime; of a Duplicate the max timestamp of the batch that is in the log
	LogStartOffset protocol.Offset
	Duplicate      bool          // an idempotent producer's retry, which gets the offsets of the first attempt
	Bytes          int           // a pointer counts as the batch that it stands for
	StoredBytes    int           // a pointer counts as itself
	RecordErrors   []RecordError // which records were refused (KIP-467), with an INVALID_RECORD or INVALID_TIMESTAMP error
}

// RecordError is one refused record of a batch.
type RecordError = batch.RecordError

func (i *AppendInfo) reset(start protocol.Offset) {
	*i = AppendInfo{BaseOffset: protocol.NoOffset, NextOffset: protocol.NoOffset, LogAppendTime: protocol.NoTimestamp, LogStartOffset: start, RecordErrors: i.RecordErrors[:0]}
}
