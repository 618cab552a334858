package fault

// This file lists the errors that Kafka gives for each request that can be made to fail.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// scope is the smallest part of a request that can have an error of its own.
type scope int

const (
	byRequest scope = iota
	byTopic
	byPartition
)

type api struct {
	scope scope
	// reads says that the request changes nothing. Its faults are chosen by the response, because a fetch may wait
	// from before a rule, and names no partition that its session has.
	reads  bool
	errors []*kerr.Error
}

type errs = []*kerr.Error

var (
	ofLeader = errs{
		kerr.NotLeaderForPartition, kerr.UnknownTopicOrPartition, kerr.KafkaStorageError, kerr.TopicAuthorizationFailed,
		kerr.UnknownServerError,
	}
	ofCoordinator = errs{
		kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.UnknownServerError,
	}
	ofEpoch       = errs{kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch}
	ofGroup       = slices.Concat(ofCoordinator, errs{kerr.GroupAuthorizationFailed})
	ofMember      = slices.Concat(ofGroup, errs{kerr.UnknownMemberID, kerr.FencedInstanceID})
	ofGeneration  = slices.Concat(ofMember, errs{kerr.IllegalGeneration, kerr.RebalanceInProgress})
	ofHeartbeat   = slices.Concat(ofGroup, errs{kerr.UnknownMemberID, kerr.FencedMemberEpoch, kerr.GroupMaxSizeReached})
	ofOffsets     = errs{kerr.OffsetMetadataTooLarge, kerr.UnknownTopicOrPartition, kerr.TopicAuthorizationFailed}
	ofProducer    = errs{kerr.InvalidProducerEpoch, kerr.TransactionalIDAuthorizationFailed, kerr.InvalidTxnState}
	ofTransaction = slices.Concat(ofCoordinator, ofProducer, errs{
		kerr.ProducerFenced, kerr.ConcurrentTransactions, kerr.InvalidProducerIDMapping, kerr.TransactionAbortable,
	})
	ofShareSession = errs{kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch, kerr.GroupAuthorizationFailed}
)

// afterWork are the errors that come although the work is done. Every other one means that nothing was done.
var afterWork = errs{kerr.NotEnoughReplicasAfterAppend, kerr.RequestTimedOut}

var apis = map[kmsg.Key]api{
	kmsg.Produce: {byPartition, false, slices.Concat(ofLeader, ofProducer, afterWork, errs{
		kerr.NotEnoughReplicas, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.CorruptMessage, kerr.InvalidRecord,
		kerr.InvalidTimestamp, kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID, kerr.TransactionAbortable,
		kerr.InvalidProducerIDMapping,
	})},
	kmsg.Fetch: {byPartition, true, slices.Concat(ofLeader, ofEpoch, errs{
		kerr.OffsetOutOfRange, kerr.CorruptMessage, kerr.ReplicaNotAvailable,
	})},
	kmsg.ListOffsets: {byPartition, true, slices.Concat(ofLeader, ofEpoch, errs{kerr.OffsetNotAvailable})},
	kmsg.Metadata: {byTopic, true, errs{
		kerr.UnknownTopicOrPartition, kerr.LeaderNotAvailable, kerr.TopicAuthorizationFailed,
		kerr.InvalidTopicException,
	}},
	kmsg.OffsetCommit: {byPartition, false, slices.Concat(ofGeneration, ofOffsets, errs{
		kerr.StaleMemberEpoch, kerr.InvalidCommitOffsetSize, kerr.RequestTimedOut,
	})},
	kmsg.OffsetFetch: {byRequest, true, ofGroup},
	kmsg.FindCoordinator: {byRequest, true, errs{
		kerr.CoordinatorNotAvailable, kerr.GroupAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed,
	}},
	kmsg.JoinGroup: {byRequest, false, slices.Concat(ofMember, errs{
		kerr.RebalanceInProgress, kerr.InconsistentGroupProtocol, kerr.InvalidSessionTimeout, kerr.GroupMaxSizeReached,
	})},
	kmsg.SyncGroup:              {byRequest, false, ofGeneration},
	kmsg.Heartbeat:              {byRequest, false, ofGeneration},
	kmsg.LeaveGroup:             {byRequest, false, ofMember},
	kmsg.ConsumerGroupHeartbeat: {byRequest, false, ofHeartbeat},
	kmsg.ShareGroupHeartbeat:    {byRequest, false, ofHeartbeat},
	kmsg.ShareFetch:             {byRequest, false, ofShareSession},
	kmsg.ShareAcknowledge:       {byRequest, false, ofShareSession},
	kmsg.InitProducerID: {byRequest, false, slices.Concat(ofCoordinator, errs{
		kerr.ProducerFenced, kerr.ConcurrentTransactions, kerr.InvalidTransactionTimeout,
		kerr.TransactionalIDAuthorizationFailed, kerr.ClusterAuthorizationFailed,
	})},
	kmsg.AddOffsetsToTxn: {byRequest, false, slices.Concat(ofTransaction, errs{kerr.GroupAuthorizationFailed})},
	kmsg.EndTxn:          {byRequest, false, ofTransaction},
	kmsg.TxnOffsetCommit: {byPartition, false, slices.Concat(ofMember, ofOffsets, ofProducer, errs{
		kerr.IllegalGeneration, kerr.TransactionAbortable,
	})},
	kmsg.CreateTopics: {byTopic, false, errs{
		kerr.TopicAlreadyExists, kerr.InvalidReplicationFactor, kerr.InvalidConfig, kerr.PolicyViolation,
		kerr.TopicAuthorizationFailed, kerr.ThrottlingQuotaExceeded, kerr.NotController, kerr.RequestTimedOut,
	}},
}
