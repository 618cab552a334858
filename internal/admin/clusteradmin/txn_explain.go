package clusteradmin

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
)

// TxnReport describes a transactional id. Its JSON form is the output of `ottla txn explain`.
type TxnReport struct {
	ID          string `json:"id"`
	State       string `json:"state"`
	Producer    int64  `json:"producer"`
	Epoch       int16  `json:"epoch"`
	Coordinator int32  `json:"coordinator"`
	// Began and Deadline, at which the coordinator aborts it, are nil if no transaction is open.
	Began      *time.Time     `json:"began"`
	Deadline   *time.Time     `json:"deadline"`
	Partitions []TxnPartition `json:"partitions"`
}

// TxnPartition is a partition of an open transaction.
type TxnPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// FirstOffset and LastWritten are nil if the transaction has not written to the partition yet,
	// or if its marker is already there.
	FirstOffset *int64     `json:"first_offset"`
	LastWritten *time.Time `json:"last_written"`
	// HeldBack counts the records, of any producer, between the last stable offset and the end.
	HeldBack int64 `json:"held_back"`
	// Error says why the partition's leader has not reported. The three fields above are then not known,
	// and HeldBack is -1.
	Error string `json:"error,omitempty"`
}

// TxnOpenFor returns how long a transaction has been open, and false if none is.
func TxnOpenFor(d *kadm.DescribedTransaction, now time.Time) (time.Duration, bool) {
	switch d.State {
	case "Ongoing", "PrepareCommit", "PrepareAbort":
		return max(now.Sub(time.UnixMilli(d.StartTimestamp)), 0), true
	}
	return 0, false
}

// describeTxn asks the coordinator about one id. An unknown id is kerr.TransactionalIDNotFound.
func describeTxn(ctx context.Context, adm *kadm.Client, id string) (*kadm.DescribedTransaction, error) {
	all, err := adm.DescribeTransactions(ctx, id)
	if err != nil {
		return nil, err
	}
	d := all[id]
	return &d, d.Err
}

// ExplainTxn combines what the coordinator and the partitions' leaders report about an id. It uses
// only standard Kafka requests. If a leader is Unavailable, the report is returned with the error.
func ExplainTxn(ctx context.Context, adm *kadm.Client, id string) (*TxnReport, error) {
	d, err := describeTxn(ctx, adm, id)
	if err != nil {
		return nil, err
	}
	r := &TxnReport{ID: id, State: d.State, Producer: d.ProducerID, Epoch: d.ProducerEpoch,
		Coordinator: d.Coordinator, Partitions: []TxnPartition{}}
	if _, open := TxnOpenFor(d, time.Now()); !open {
		return r, nil
	}
	r.Began = new(time.UnixMilli(d.StartTimestamp))
	r.Deadline = new(r.Began.Add(time.Duration(d.TimeoutMillis) * time.Millisecond))
	if len(d.Topics) == 0 {
		return r, nil
	}
	producers, producersErr := adm.DescribeProducers(ctx, d.Topics)
	ends, endsErr := adm.ListEndOffsets(ctx, d.Topics.Topics()...)
	stable, stableErr := adm.ListCommittedOffsets(ctx, d.Topics.Topics()...)
	if err = cmp.Or(producersErr, endsErr, stableErr); err != nil && !admin.Unavailable(err) {
		return nil, err
	}
	var missing error
	for _, t := range d.Topics.Sorted() {
		for _, n := range t.Partitions {
			end, hasEnd := ends.Lookup(t.Topic, n)
			limit, hasLimit := stable.Lookup(t.Topic, n)
			described, isDescribed := producers[t.Topic].Partitions[n]
			p := TxnPartition{Topic: t.Topic, Partition: n, HeldBack: max(end.Offset-limit.Offset, 0)}
			w, ok := described.ActiveProducers[d.ProducerID]
			if err != nil && !(hasEnd && hasLimit && isDescribed) || admin.Unavailable(cmp.Or(end.Err, limit.Err, described.Err)) {
				p.HeldBack, p.Error, missing = -1, "its leader is not available", cmp.Or(missing, err)
			} else if ok && w.CurrentTxnStartOffset >= 0 {
				writtenMs := min(w.LastTimestamp, time.Now().UnixMilli()) // the producer's clock may be ahead
				p.FirstOffset, p.LastWritten = &w.CurrentTxnStartOffset, new(time.UnixMilli(writtenMs))
			}
			r.Partitions = append(r.Partitions, p)
		}
	}
	return r, missing
}
