package handlers

// AddPartitionsToTxn (key 24), versions 0 to 5: partitions that a producer is about to write to become part of its transaction (KIP-98).
//
//	v0  of one transaction, from its producer
//	v1  throttling after the response (KIP-219)
//	v2  PRODUCER_FENCED instead of INVALID_PRODUCER_EPOCH (KIP-588)
//	v3  flexible (KIP-482)
//	v4  from brokers, of many transactions, and also only to look whether partitions belong to them (KIP-890)
//	v5  TRANSACTION_ABORTABLE (KIP-890)
//
// Up to version 3 Write on the transactional id and on each topic are needed; all partitions are added or none: those that are in order are OPERATION_NOT_ATTEMPTED if another is not. From version 4
// on ClusterAction on the cluster, which nodes of the cluster have.
// A producer can never add an internal topic: that is TOPIC_AUTHORIZATION_FAILED.
// Differs from Apache Kafka: while the transaction before is ending the answer waits a little, where Kafka has the producer ask again with CONCURRENT_TRANSACTIONS.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// batchedAdditions is the first version that brokers use.
const batchedAdditions = 4

type (
	additionTopic  = kmsg.AddPartitionsToTxnRequestTopic
	additionAnswer = kmsg.AddPartitionsToTxnResponseTopic
)

func addPartitionsToTxn(r *request, req *kmsg.AddPartitionsToTxnRequest) kmsg.Response {
	if r.version() >= batchedAdditions {
		return r.addBatches(req)
	}
	fail := func(err error) kmsg.Response {
		return &kmsg.AddPartitionsToTxnResponse{Topics: r.refuseAdditions(req.Topics, func(string, int32) error { return err })}
	}
	if !r.mayTransact(protocol.OpWrite, req.TransactionalID) {
		return fail(kerr.TransactionalIDAuthorizationFailed)
	}
	writable := make(map[string]bool, len(req.Topics))
	for _, t := range req.Topics {
		writable[t.Topic] = !r.Controller.Image().IsInternal(t.Topic) && r.mayTopic(protocol.OpWrite, t.Topic)
	}
	if refused := r.checkAdditions(req.Topics, func(topic string) bool { return writable[topic] }); refused != nil {
		return &kmsg.AddPartitionsToTxnResponse{Topics: refused}
	}
	return transact(r, req, fail, func(resp *kmsg.AddPartitionsToTxnResponse) kmsg.Response {
		for i := range resp.Topics {
			for _, p := range resp.Topics[i].Partitions {
				r.call.Reply.SetError(p.ErrorCode)
			}
		}
		return resp
	})
}

// addBatches answers a broker. Transactions with partitions that do not exist are answered here, and come first.
func (r *request) addBatches(req *kmsg.AddPartitionsToTxnRequest) kmsg.Response {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if !r.mayCluster(protocol.OpClusterAction) {
		resp.ErrorCode = r.code(kerr.ClusterAuthorizationFailed)
		return resp
	}
	rest := req.Transactions[:0]
	for _, t := range req.Transactions {
		topics := make([]additionTopic, len(t.Topics))
		for i := range t.Topics {
			topics[i] = additionTopic{Topic: t.Topics[i].Topic, Partitions: t.Topics[i].Partitions}
		}
		if refused := r.checkAdditions(topics, func(string) bool { return true }); refused != nil {
			resp.Transactions = append(resp.Transactions, kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: t.TransactionalID, Topics: batchedAnswers(refused)})
			continue
		}
		rest = append(rest, t)
	}
	if req.Transactions = rest; len(rest) == 0 {
		return resp
	}
	fail := func(err error) kmsg.Response {
		resp.ErrorCode = r.code(err)
		return resp
	}
	return transact(r, req, fail, func(added *kmsg.AddPartitionsToTxnResponse) kmsg.Response {
		for _, t := range added.Transactions {
			for i := range t.Topics {
				for _, p := range t.Topics[i].Partitions {
					r.call.Reply.SetError(p.ErrorCode)
				}
			}
		}
		resp.Transactions = append(resp.Transactions, added.Transactions...)
		return resp
	})
}

// checkAdditions answers partitions of which one cannot be added; nil if all can.
func (r *request) checkAdditions(topics []additionTopic, allowed func(topic string) bool) []additionAnswer {
	img, bad := r.Controller.Image(), false
	check := func(topic string, partition int32) error {
		if !allowed(topic) {
			return kerr.TopicAuthorizationFailed
		}
		if t := img.Topic(topic); t == nil || checkPartition(partition, len(t.Partitions)) != nil {
			return kerr.UnknownTopicOrPartition
		}
		return nil
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			bad = bad || check(t.Topic, p) != nil
		}
	}
	if !bad {
		return nil
	}
	return r.refuseAdditions(topics, func(topic string, partition int32) error {
		if err := check(topic, partition); err != nil {
			return err
		}
		return kerr.OperationNotAttempted
	})
}

func (r *request) refuseAdditions(topics []additionTopic, why func(topic string, partition int32) error) []additionAnswer {
	out := make([]additionAnswer, 0, len(topics))
	for _, t := range topics {
		answer := additionAnswer{Topic: t.Topic}
		for _, p := range t.Partitions {
			answer.Partitions = append(answer.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p, ErrorCode: r.code(why(t.Topic, p))})
		}
		out = append(out, answer)
	}
	return out
}

// batchedAnswers is the same in the words of version 4.
func batchedAnswers(in []additionAnswer) []kmsg.AddPartitionsToTxnResponseTransactionTopic {
	out := make([]kmsg.AddPartitionsToTxnResponseTransactionTopic, len(in))
	for i, t := range in {
		out[i].Topic = t.Topic
		for _, p := range t.Partitions {
			out[i].Partitions = append(out[i].Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{Partition: p.Partition, ErrorCode: p.ErrorCode})
		}
	}
	return out
}
