package handlers

// This file verifies transactional batches before a Produce appends them (KIP-890). A partition that does not know of an
// open transaction asks its coordinator whether it belongs to it. From version 12 on, that also adds it. The connection's
// later requests wait meanwhile, because their batches must not overtake this one.

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	// addsSince is the first Produce version that adds its partitions to the transaction. Older clients add them first.
	addsSince = 12
	// abortableSince is the first Produce version whose clients know TRANSACTION_ABORTABLE.
	abortableSince = 11
)

// txnVerification is the result for a batch that needed verifying.
type txnVerification struct {
	at    int       // its position among all partitions of the request
	guard log.Guard // 0: the coordinator was not asked, because of err
	err   error
}

// txnVerifications are those of one request, in its order.
type txnVerifications struct {
	disabled bool // transaction.partition.verification.enable is off
	list     []txnVerification
	at, used int // the next partition's position, and how many of list next has returned
}

// next returns the result for the request's next partition, or the zero value if that needed no verifying.
func (v *txnVerifications) next() (result txnVerification) {
	if v.used < len(v.list) && v.list[v.used].at == v.at {
		result = v.list[v.used]
		v.used++
	}
	v.at++
	return result
}

func (v *txnVerifications) reset() {
	if *v = (txnVerifications{list: v.list[:0]}); cap(v.list) > keepPartitions {
		v.list = nil
	}
}

// authorizeTransaction refuses the whole request if it has a transactional batch and the client may not write to the
// transactional id. It trusts the batches, not the request's header (CVE-2018-17196). As in Kafka, a transactional id
// beside plain batches means nothing.
func (p *produceCall) authorizeTransaction() error {
	for _, _, ok := p.scanner.NextTopic(); ok; _, _, ok = p.scanner.NextTopic() {
		for _, records, ok := p.scanner.NextPartition(); ok; _, records, ok = p.scanner.NextPartition() {
			if batch.ParseHeader(records, &p.batch.Header) != nil || !p.batch.Header.Attributes.Transactional() {
				continue
			}
			id := p.scanner.TransactionalID
			if id == nil || !p.allowed(protocol.ResourceTransactionalID, string(id)) {
				return kerr.TransactionalIDAuthorizationFailed
			}
			p.request.Transactional = true
		}
	}
	return nil
}

// verifyTransaction asks the coordinator about all batches that need it, and waits for its answer. A refusal applies to
// the whole request. ended says that the connection has ended meanwhile.
func (p *produceCall) verifyTransaction() (refusal, ended error) {
	p.verifications.disabled = !p.h.limitsOf(p.img).verifyTransactions
	question, refusal := p.collectUnverified()
	if refusal != nil || len(question.Partitions) == 0 {
		return refusal, nil
	}
	if p.h.Transactions == nil {
		return kerr.InvalidTxnState, nil
	}
	var errs []error
	done := make(chan struct{})
	p.h.Transactions.AddOrVerify(question, func(all []error) {
		errs = all
		close(done)
	})
	if err := p.c.Await(done); err != nil {
		return nil, err
	}
	for i := range p.verifications.list {
		if v := &p.verifications.list[i]; v.guard != 0 {
			v.err, errs = producersError(errs[0], p.c.Version), errs[1:]
		}
	}
	return nil, nil
}

// collectUnverified returns the question for the coordinator, and fills in p.verifications. A partition that cannot take
// its batch now keeps that error, even if this broker leads it by the time of the answer. Its batch would lack a guard
// and get INVALID_TXN_STATE, after which clients give up the transaction.
func (p *produceCall) collectUnverified() (e Verification, refusal error) {
	e = Verification{
		TransactionalID: string(p.scanner.TransactionalID), ProducerID: protocol.NoProducerID,
		Add: p.request.AddsPartitions,
	}
	at := -1
	p.scanner.Rewind()
	for name, id, ok := p.scanner.NextTopic(); ok; name, id, ok = p.scanner.NextTopic() {
		topic, err := p.resolveTopic(name, id)
		p.batch.Topic = topic
		for index, records, ok := p.scanner.NextPartition(); ok; index, records, ok = p.scanner.NextPartition() {
			at++
			p.batch.Reset(index, records)
			h := &p.batch.Header
			if !p.batch.Parsed || !h.Attributes.Transactional() || !h.HasProducer() {
				continue
			}
			sameProducer := e.ProducerID == h.ProducerID && e.ProducerEpoch == h.ProducerEpoch
			if e.ProducerID != protocol.NoProducerID && !sameProducer {
				return e, errTwoProducers
			}
			e.ProducerID, e.ProducerEpoch = h.ProducerID, h.ProducerEpoch
			if err != nil || topic.Deferred() || p.verifications.disabled && !e.Add {
				continue
			}
			guard, err := p.beginVerification(&p.batch)
			if err != nil || guard != 0 {
				p.verifications.list = append(p.verifications.list, txnVerification{at, guard, err})
			}
			if guard != 0 {
				e.Partitions = append(e.Partitions, protocol.TopicPartition{Topic: topic.Name, Partition: index})
			}
		}
	}
	return e, nil
}

// beginVerification returns the guard for a batch, or 0 if its partition knows the transaction already.
func (p *produceCall) beginVerification(b *ingest.Batch) (log.Guard, error) {
	part, err := p.h.leader(b.Topic.Topic, true, b.Partition)
	if err == nil {
		err = p.request.AdmitTransactional(b)
	}
	if err != nil {
		return 0, err
	}
	return part.StartVerification(&b.Header)
}

// producersError translates a coordinator's error for a producer, as Kafka does. Transient errors become
// NOT_ENOUGH_REPLICAS, which every client retries without refreshing its metadata.
func producersError(err error, version int16) error {
	if err == nil {
		return nil
	}
	switch code := protocol.ErrorCode(err); code {
	case kerr.ProducerFenced.Code:
		return kerr.InvalidProducerEpoch
	case kerr.ClusterAuthorizationFailed.Code, kerr.InvalidTxnState.Code:
		return errNotAdded
	case kerr.TransactionAbortable.Code:
		if version < abortableSince {
			return errNotAdded
		}
	case kerr.ConcurrentTransactions.Code:
		if version < addsSince {
			return unableToVerify(code)
		}
	case kerr.NetworkException.Code, kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code,
		kerr.NotCoordinator.Code:
		return unableToVerify(code)
	}
	return err
}

var (
	errNotAdded     = protocol.Errorf(kerr.InvalidTxnState, "Partition was not added to the transaction")
	errTwoProducers = protocol.Errorf(kerr.InvalidProducerIDMapping,
		"transactional records contained more than one producer id")
)

func unableToVerify(code int16) error {
	return protocol.Errorf(kerr.NotEnoughReplicas,
		"Unable to verify the partition has been added to the transaction. Underlying error: %s",
		kerr.TypedErrorForCode(code).Message)
}
