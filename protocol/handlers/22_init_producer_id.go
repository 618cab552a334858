package handlers

// InitProducerID (key 22), versions 0 to 5: a producer id for idempotent writes. Every producer of the Java client since 3.0, of librdkafka with enable.idempotence and of franz-go asks for one.
//
//	v0  a new id with epoch 0 (KIP-98)
//	v1  throttling after the response (KIP-219)
//	v2  flexible (KIP-482)
//	v3  the id and epoch that a transactional producer already has (KIP-360); one without the other is INVALID_REQUEST, and without a transactional id both are ignored
//	v4  PRODUCER_FENCED (KIP-588)
//	v5  TRANSACTION_ABORTABLE (KIP-890)
//
// The caller needs Write on the transactional id or, without one, either IdempotentWrite on the
// cluster or Write on any topic (KIP-679).
//
// Without a transactional id any broker answers; with one its coordinator: every instance of the producer before this one is
// fenced, and its open transaction aborted. An empty transactional id is INVALID_REQUEST, a timeout above transaction.max.timeout.ms INVALID_TRANSACTION_TIMEOUT.
// Differs from Apache Kafka: while a transaction is being ended the answer waits a little,
// where Kafka has the producer ask again with CONCURRENT_TRANSACTIONS. Two-phase commits (KIP-939, version 6) are not done.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/report"
	"ottla/protocol"
)

func initProducerID(r *request, req *kmsg.InitProducerIDRequest) kmsg.Response {
	fail := func(err error) kmsg.Response {
		resp := kmsg.NewPtrInitProducerIDResponse()
		resp.ErrorCode, resp.ProducerEpoch = r.code(err), int16(protocol.NoProducerEpoch)
		return resp
	}
	if err := r.checkProducer(req); err != nil {
		return fail(err)
	}
	r.call.Conn.Account().Add(r.call.Received, report.UsedProducerIDs, 1)
	if req.TransactionalID != nil {
		return transact(r, req, fail, func(resp *kmsg.InitProducerIDResponse) kmsg.Response {
			r.call.Reply.SetError(resp.ErrorCode)
			return resp
		})
	}
	return await(r, defaultTimeout, r.ProducerIDs.Next, func(id protocol.ProducerID, err error) kmsg.Response {
		if err != nil {
			return fail(err)
		}
		resp := kmsg.NewPtrInitProducerIDResponse()
		resp.ProducerID = int64(id)
		return resp
	})
}

func (r *request) checkProducer(req *kmsg.InitProducerIDRequest) error {
	if id := req.TransactionalID; id != nil {
		if !r.mayTransact(protocol.OpWrite, *id) {
			return kerr.TransactionalIDAuthorizationFailed
		}
	} else if !r.mayCluster(protocol.OpIdempotentWrite) && !r.mayAnyTopic(protocol.OpWrite) {
		r.auditDenial(r.call, protocol.OpIdempotentWrite, protocol.Cluster)
		return kerr.ClusterAuthorizationFailed
	}
	switch {
	case (req.ProducerID == int64(protocol.NoProducerID)) != (req.ProducerEpoch == int16(protocol.NoProducerEpoch)):
		return kerr.InvalidRequest
	case req.TransactionalID == nil:
		return nil
	case *req.TransactionalID == "":
		return kerr.InvalidRequest
	case r.Transactions == nil:
		return kerr.UnsupportedVersion
	}
	return nil
}
