package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log"
	"ottla/protocol"
)

// Groups are the coordinators of consumer groups.
type Groups interface {
	// Submit answers req: JoinGroup, SyncGroup, Heartbeat, LeaveGroup, OffsetCommit, TxnOffsetCommit, OffsetFetch, OffsetDelete, DescribeGroups, ListGroups or DeleteGroups, in the layout of its
	// version. Groups and topics in it are authorised and validated as far as the metadata image can tell; a group that this broker does not coordinate is answered with
	// NOT_COORDINATOR. done is called once, with req's response, from any goroutine, possibly before Submit returns; it must not block. req is the callee's from then on, but
	// not the bytes that its slices alias: those are copied if they are kept.
	//
	// In versions that name topics by id, OffsetCommit, TxnOffsetCommit and OffsetFetch come with each topic's name as well, and their answers need no more than the names. In OffsetFetch a group's topics are null for
	// all of them, and empty for none. Calls other than JoinGroup and SyncGroup that have no answer after 30 s are given up,
	// and writes after offsets.commit.timeout.ms if that is set.
	Submit(c protocol.Client, req kmsg.Request, done func(kmsg.Response))
	// ConsumerHeartbeat is Submit with the sender's permission to describe topics, which the coordinator may check
	// later and from any goroutine.
	ConsumerHeartbeat(c protocol.Client, req *kmsg.ConsumerGroupHeartbeatRequest,
		mayDescribe func(topic string) bool, done func(kmsg.Response))
	// EndTransaction writes a transaction's marker to a partition of __consumer_offsets that this broker leads, which makes the offsets that waited for it count or drops them. done is called once, with nil
	// when the marker is committed: from any goroutine, possibly before EndTransaction returns. Errors: INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED, those of a coordinator (NOT_COORDINATOR,
	// COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE).
	EndTransaction(shard int32, e log.TransactionEnd, done func(error))
}
