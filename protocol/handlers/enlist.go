package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest"
	"ottla/log"
	"ottla/protocol"
)

// What a Produce does before it appends records of a transaction (KIP-890): where the partition does not know that the transaction is under way, its coordinator is asked, or told.

const (
	// addsSince is the first Produce version that adds its partitions to the transaction; before that a client has told the coordinator.
	addsSince = 12
	// abortableSince is the first Produce version whose clients know TRANSACTION_ABORTABLE.
	abortableSince = 11
)

// enlisted is a transactional batch about which the coordinator was asked, or could not be.
type enlisted struct {
	at    int       // its place among all partitions of the request
	guard log.Guard // 0: nobody was asked, for err
	err   error
}

// enlist asks the coordinator about all batches that need it, and waits for the answer: later requests of the connection may not overtake this one. whole is an error of all partitions; ended says that the connection is over.
func (p *produceCall) enlist() (whole, ended error) {
	e, whole := p.enlistment()
	if whole != nil || len(e.Partitions) == 0 {
		return whole, nil
	}
	if p.h.Transactions == nil {
		return kerr.InvalidTxnState, nil
	}
	var errs []error
	done := make(chan struct{})
	p.h.Transactions.Enlist(e, func(all []error) {
		errs = all
		close(done)
	})
	if err := p.c.Await(done); err != nil {
		return nil, err
	}
	for i := range p.enlisted {
		if e := &p.enlisted[i]; e.guard != 0 {
			e.err, errs = producersError(errs[0], p.c.Version), errs[1:]
		}
	}
	return nil, nil
}

// enlistment is what the coordinator has to be asked; p.enlisted gets an entry for each of its partitions. Batches that cannot be appended anyway are left out. If that is the partition's fault it stays so, though the partition
// may be led here by the time of the answer: a batch without a guard would be INVALID_TXN_STATE, after which clients give up the transaction.
func (p *produceCall) enlistment() (e Enlistment, whole error) {
	e = Enlistment{TransactionalID: string(p.scanner.TransactionalID), ProducerID: protocol.NoProducerID, Add: p.c.Version >= addsSince}
	at := -1
	p.scanner.Rewind()
	for name, id, ok := p.scanner.NextTopic(); ok; name, id, ok = p.scanner.NextTopic() {
		topic, err := p.topic(name, id)
		p.batch.Topic = topic
		for index, records, ok := p.scanner.NextPartition(); ok; index, records, ok = p.scanner.NextPartition() {
			at++
			p.batch.Reset(index, records)
			h := &p.batch.Header
			if !p.batch.Parsed || !h.Attributes.Transactional() || !h.HasProducer() {
				continue
			}
			if e.ProducerID != protocol.NoProducerID && (e.ProducerID != h.ProducerID || e.ProducerEpoch != h.ProducerEpoch) {
				return e, protocol.Errorf(kerr.InvalidProducerIDMapping, "transactional records contained more than one producer id")
			}
			e.ProducerID, e.ProducerEpoch = h.ProducerID, h.ProducerEpoch
			if err != nil || topic.Deferred() || p.unverified && !e.Add {
				continue
			}
			guard, err := p.begin(&p.batch)
			if err != nil || guard != 0 {
				p.enlisted = append(p.enlisted, enlisted{at, guard, err})
			}
			if guard != 0 {
				e.Partitions = append(e.Partitions, protocol.TopicPartition{Topic: topic.Name, Partition: index})
			}
		}
	}
	return e, nil
}

// begin begins the check of a batch; see Partition.Enlisted.
func (p *produceCall) begin(b *ingest.Batch) (log.Guard, error) {
	part, err := p.h.leader(b.Topic.Topic, true, b.Partition)
	if err == nil {
		err = p.request.AdmitTransactional(b)
	}
	if err != nil {
		return 0, err
	}
	return part.Enlisted(&b.Header)
}

// nextEnlisted is what is known of the partition whose turn it is.
func (p *produceCall) nextEnlisted() (e enlisted) {
	if p.asked < len(p.enlisted) && p.enlisted[p.asked].at == p.at {
		e = p.enlisted[p.asked]
		p.asked++
	}
	p.at++
	return e
}

// producersError is a coordinator's error as producers expect it (ReplicaManager.handleProduceAppend, AddPartitionsToTxnManager). Those that pass become NOT_ENOUGH_REPLICAS, which every client tries again without new metadata.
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
	case kerr.NetworkException.Code, kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code:
		return unableToVerify(code)
	}
	return err
}

var errNotAdded = protocol.Errorf(kerr.InvalidTxnState, "Partition was not added to the transaction")

func unableToVerify(code int16) error {
	return protocol.Errorf(kerr.NotEnoughReplicas, "Unable to verify the partition has been added to the transaction. Underlying error: %s", kerr.TypedErrorForCode(code).Message)
}
