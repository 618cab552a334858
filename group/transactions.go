package group

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/log"
	"ottla/protocol"
)

// Versions of TxnOffsetCommit.
const (
	versionOfLoading    = 2 // producers from before fall over COORDINATOR_LOAD_IN_PROGRESS
	versionOfAbortable  = 4 // TRANSACTION_ABORTABLE (KIP-890)
	versionOfEnlisting  = 5 // the partition of __consumer_offsets is added to the transaction; before, the producer has done that with AddOffsetsToTxn
	versionOfStaleEpoch = 6 // STALE_MEMBER_EPOCH (KIP-1319)
)

// Enlistment is a producer that writes to a partition of __consumer_offsets in a transaction.
type Enlistment struct {
	TransactionalID string
	ProducerID      protocol.ProducerID
	ProducerEpoch   protocol.ProducerEpoch
	Shard           int32
	Add             bool // if it is missing; else only look
}

// commitInTransaction answers a TxnOffsetCommit once it is committed that the offsets wait for the transaction's end.
func (c *Coordinator) commitInTransaction(req *kmsg.TxnOffsetCommitRequest, done func(kmsg.Response)) {
	refuse := func(err error) { done(refusedInTransaction(req, err)) }
	if req.Group == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.on(req.Group, refuse, func(shard int32) {
		t := runtime.Transaction{ProducerID: protocol.ProducerID(req.ProducerID), ProducerEpoch: protocol.ProducerEpoch(req.ProducerEpoch)}
		c.enlisting.begin(t.ProducerID, func() {
			c.enlist(shard, t, req, func(t runtime.Transaction, err error) {
				if err != nil {
					refuse(err)
				} else {
					c.writeInTransaction(shard, t, req, done)
				}
				c.enlisting.ended(t.ProducerID)
			})
		})
	})
}

// enlist finds out whether there is such a transaction, and gives it its guard. Only its own coordinator knows, which is asked at most once a transaction: then the log does.
func (c *Coordinator) enlist(shard int32, t runtime.Transaction, req *kmsg.TxnOffsetCommitRequest, then func(runtime.Transaction, error)) {
	guard, err := c.shards.StartVerification(shard, t.ProducerID, t.ProducerEpoch)
	if t.Guard = guard; err != nil || guard == 0 {
		then(t, err)
		return
	}
	c.Enlist(Enlistment{req.TransactionalID, t.ProducerID, t.ProducerEpoch, shard, req.Version >= versionOfEnlisting}, func(err error) {
		then(t, enlistError(err, req.Version))
	})
}

// lines keeps what producers ask in order while coordinators of transactions think about it: of two commits that are on their way the later one counts.
type lines struct {
	mu      sync.Mutex
	waiting map[protocol.ProducerID][]func() // without the one whose turn it is
}

// begin calls next when all that the producer asked before has ended.
func (l *lines) begin(of protocol.ProducerID, next func()) {
	l.mu.Lock()
	line, busy := l.waiting[of]
	if busy {
		l.waiting[of] = append(line, next)
	} else {
		if l.waiting == nil {
			l.waiting = map[protocol.ProducerID][]func(){}
		}
		l.waiting[of] = nil
	}
	l.mu.Unlock()
	if !busy {
		next()
	}
}

func (l *lines) ended(of protocol.ProducerID) {
	l.mu.Lock()
	line := l.waiting[of]
	if len(line) == 0 {
		delete(l.waiting, of)
		l.mu.Unlock()
		return
	}
	l.waiting[of] = line[1:]
	l.mu.Unlock()
	line[0]()
}

// enlistError is what a transaction's coordinator has said, in words that are not taken for the group's coordinator's: COORDINATOR_LOAD_IN_PROGRESS asks again without looking for that one anew.
func enlistError(err error, version int16) error {
	switch protocol.ErrorCode(err) { // 0 for nil
	case kerr.ProducerFenced.Code:
		return kerr.InvalidProducerEpoch
	case kerr.NotCoordinator.Code, kerr.CoordinatorNotAvailable.Code, kerr.NetworkException.Code:
		return kerr.CoordinatorLoadInProgress
	case kerr.ConcurrentTransactions.Code:
		if version < versionOfEnlisting { // those producers met it when they added the group, and do not expect it here
			return kerr.CoordinatorLoadInProgress
		}
	}
	return err
}

func (c *Coordinator) writeInTransaction(shard int32, t runtime.Transaction, req *kmsg.TxnOffsetCommitRequest, done func(kmsg.Response)) {
	refuse := func(err error) { done(refusedInTransaction(req, err)) }
	commit := c.plainCommit(req)
	if err := c.checkCommitSize(commit); err != nil {
		refuse(err)
		return
	}
	c.shards.Write(shard, func(s *Shard, now time.Time) runtime.Effects {
		sender := kind.Commit{
			Group: req.Group, Member: req.MemberID, Instance: req.InstanceID, Epoch: req.Generation,
			Version: req.Version, Transactional: true,
		}
		if err := s.checkCommit(now, sender, commit.Topics); err != nil {
			refuse(err)
			return s.rewindRefused(now, sender, err)
		}
		if err := s.admitCommit(now, commit); err != nil {
			refuse(err)
			return runtime.Effects{}
		}
		records, answered := s.offsets.Decide(now, commit, s.settings.MaxMetadata)
		resp := inTransaction(req, answered)
		return runtime.Effects{Records: records, Transaction: &t, Committed: func() { done(resp) }, Failed: func(err error) { refuse(appendError(err)) }}
	}, refuse)
}

// plainCommit is the same offsets as OffsetCommit has them.
func (c *Coordinator) plainCommit(req *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group = req.Group
	for _, t := range req.Topics {
		topic := kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID}
		c.identify(&topic)
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata})
		}
		commit.Topics = append(commit.Topics, topic)
	}
	return commit
}

// inTransaction is an answer to OffsetCommit as one to TxnOffsetCommit.
func inTransaction(req *kmsg.TxnOffsetCommitRequest, answered *kmsg.OffsetCommitResponse) *kmsg.TxnOffsetCommitResponse {
	resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	for _, t := range answered.Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// refusedInTransaction says the same of every partition, in words that producers of the version know.
func refusedInTransaction(req *kmsg.TxnOffsetCommitRequest, err error) *kmsg.TxnOffsetCommitResponse {
	code := protocol.ErrorCode(err)
	switch {
	case code == kerr.CoordinatorLoadInProgress.Code && req.Version < versionOfLoading:
		code = kerr.CoordinatorNotAvailable.Code
	case code == kerr.TransactionAbortable.Code && req.Version < versionOfAbortable:
		code = kerr.InvalidTxnState.Code
	case code == kerr.StaleMemberEpoch.Code && req.Version < versionOfStaleEpoch:
		code = kerr.IllegalGeneration.Code
	}
	resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	for _, t := range req.Topics {
		topic := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// EndTransaction writes a transaction's marker to a partition of __consumer_offsets; see handlers.Groups.
func (c *Coordinator) EndTransaction(shard int32, e log.TransactionEnd, done func(error)) {
	c.shards.EndTransaction(shard, e, done)
}
