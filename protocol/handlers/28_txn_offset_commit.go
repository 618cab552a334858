package handlers

// TxnOffsetCommit (key 28), versions 0 to 6: notes how far a group has read, if a producer's transaction is committed (KIP-98).
//
//	v0  as above
//	v1  throttling after the response (KIP-219)
//	v2  leader epoch of the last record read (KIP-320); COORDINATOR_LOAD_IN_PROGRESS, before COORDINATOR_NOT_AVAILABLE
//	v3  flexible (KIP-482); member and generation, which are checked (KIP-447)
//	v4  TRANSACTION_ABORTABLE (KIP-890), before INVALID_TXN_STATE
//	v5  adds the group to the transaction: no AddOffsetsToTxn before (KIP-890)
//	v6  topics by id (KIP-1319)
//
// Write on the transactional id, else everything is TRANSACTIONAL_ID_AUTHORIZATION_FAILED; the rest is as for OffsetCommit. Until the transaction's end OffsetFetch answers with the offset before, or
// UNSTABLE_OFFSET_COMMIT.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// txnOffsetsByID is the first version of TxnOffsetCommit that names topics by id.
const txnOffsetsByID = 6

type txnCommitIn = kmsg.TxnOffsetCommitRequestTopicPartition

func txnOffsetCommit(r *request, req *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	a := commitAnswer{request: r, byID: r.version() >= txnOffsetsByID}
	fail := func(err error) kmsg.Response {
		for i := range req.Topics {
			t := &req.Topics[i]
			a.add(t.Topic, t.TopicID, failAll(t.Partitions, err, func(p *txnCommitIn, err error) commitOut { return a.fail(p.Partition, err) }))
		}
		return a.inTransaction()
	}
	switch {
	case !r.mayTransact(protocol.OpWrite, req.TransactionalID):
		return fail(kerr.TransactionalIDAuthorizationFailed)
	case !r.mayGroup(protocol.OpRead, req.Group):
		return fail(kerr.GroupAuthorizationFailed)
	case a.byID && req.MemberID != "" && r.namesReplacedTopic(req.Topics):
		return fail(kerr.UnknownMemberID)
	}
	rest := req.Topics[:0]
	for _, t := range req.Topics {
		if t.Partitions = checkCommits(&a, &t.Topic, t.TopicID, t.Partitions, func(p *txnCommitIn) int32 { return p.Partition }); len(t.Partitions) > 0 {
			rest = append(rest, t)
		}
	}
	if req.Topics = rest; len(rest) == 0 {
		return a.inTransaction()
	}
	return coordinateWrite(r, req, fail, func(resp *kmsg.TxnOffsetCommitResponse) kmsg.Response {
		for _, t := range resp.Topics {
			partitions := make([]commitOut, len(t.Partitions))
			for i, p := range t.Partitions {
				r.call.Reply.SetError(p.ErrorCode)
				partitions[i] = commitOut(p)
			}
			a.add(t.Topic, t.TopicID, partitions)
		}
		return a.inTransaction()
	})
}

// namesReplacedTopic reports whether another topic has taken the name of one that a commit gives by id. Java's producer
// would repeat that commit on UNKNOWN_TOPIC_ID for a minute. On UNKNOWN_MEMBER_ID it aborts, and its consumer rejoins.
func (r *request) namesReplacedTopic(topics []kmsg.TxnOffsetCommitRequestTopic) bool {
	img, hasUnknown := r.Controller.Image(), false
	for _, asked := range topics {
		t := img.WithTrash().TopicByID(asked.TopicID)
		hasUnknown = hasUnknown || t == nil
		if t != nil && t.Trashed != nil && img.Topic(t.Trashed.Name) != nil {
			return r.mayDescribe(protocol.ResourceTopic, t.Trashed.Name)
		}
	}
	if !hasUnknown {
		return false
	}
	// A merge purges the topic that it replaces, and keeps no trace of its id.
	const rejoinTime = 5 * time.Minute // the default of max.poll.interval.ms
	for t := range img.Topics() {
		if ms, wasSwapped := img.ReturnTime(t.ID); wasSwapped && time.Since(time.UnixMilli(ms)) < rejoinTime {
			return true
		}
	}
	return false
}

// inTransaction is the answer as one to TxnOffsetCommit.
func (a *commitAnswer) inTransaction() kmsg.Response {
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range a.resp.Topics {
		topic := kmsg.NewTxnOffsetCommitResponseTopic()
		topic.Topic, topic.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}
