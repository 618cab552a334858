package clusteradmin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/protocol/handlers"
)

// longOpen is the age from which a transaction is named even if the group's commit is still before it. Aborted
// records and markers can lie between a blocked consumer's commit and the transaction.
const longOpen = 30 * time.Second

// BlockingTxns returns the oldest open transaction of each partition in which it holds up a group's consumers, if
// they read committed records only. It skips the partitions that the caller may not read. After an error about the
// coordinators, the transactions lack their ids.
func BlockingTxns(ctx context.Context, cl *kgo.Client, lag kadm.GroupLag) ([]groupadmin.BlockingTxn, error) {
	var lagging kadm.TopicsSet
	for _, p := range lag.Sorted() {
		if p.Lag > 0 {
			lagging.Add(p.Topic, p.Partition)
		}
	}
	if len(lagging) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, admin.ReportTimeout)
	defer cancel()
	open, _, err := openTxns(ctx, cl, lagging)
	if len(open) == 0 {
		return nil, err
	}
	admin.Sort(open, func(a, b HangingTxn) int {
		return cmp.Or(admin.ComparePartitions(a.TopicPartition, b.TopicPartition),
			cmp.Compare(a.CurrentTxnStartOffset, b.CurrentTxnStartOffset))
	})
	open = slices.CompactFunc(open, func(a, b HangingTxn) bool { return a.TopicPartition == b.TopicPartition })
	described, err := describeByProducer(ctx, kadm.NewClient(cl), open)

	var blocking []groupadmin.BlockingTxn
	for _, o := range open {
		p, d := lag[o.Topic][o.Partition], described[o.ProducerID]
		b := groupadmin.BlockingTxn{
			Topic: o.Topic, Partition: o.Partition, ID: d.TxnID, Producer: o.ProducerID,
			FirstOffset: o.CurrentTxnStartOffset, HeldBack: max(0, p.End.Offset-o.CurrentTxnStartOffset),
		}
		age := time.Since(time.UnixMilli(o.LastTimestamp))
		b.Began, b.Deadline = txnTimes(&d)
		if b.Began != nil {
			age = time.Since(*b.Began)
		}
		next := p.End.Offset - p.Lag
		reached := next+1 >= b.FirstOffset // the marker of an earlier transaction takes an offset
		passed := next > b.FirstOffset     // so the group reads uncommitted records
		if !passed && (reached || age >= longOpen) {
			blocking = append(blocking, b)
		}
	}
	return blocking, admin.Cannot("describe transactions", err, "")
}

// OffsetTxns returns the transactions that hold the pending offsets in a group's explanation, which may be nil. After
// an error they lack their ids.
func OffsetTxns(ctx context.Context, cl *kgo.Client, e *handlers.GroupExplanation) ([]groupadmin.OffsetTxn, error) {
	if e == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, admin.ReportTimeout)
	defer cancel()
	open := make([]HangingTxn, len(e.PendingOffsets))
	for n, p := range e.PendingOffsets {
		open[n].ProducerID = p.Producer
	}
	described, err := describeByProducer(ctx, kadm.NewClient(cl), open)
	var txns []groupadmin.OffsetTxn
	for _, p := range e.PendingOffsets {
		d := described[p.Producer]
		began, deadline := txnTimes(&d)
		txns = append(txns, groupadmin.OffsetTxn{PendingOffsets: p, ID: d.TxnID, Began: began, Deadline: deadline})
	}
	return txns, admin.Cannot("describe transactions", err, "")
}

// txnTimes returns when a transaction began and when it times out, or nil if it is not open.
func txnTimes(d *kadm.DescribedTransaction) (began, deadline *time.Time) {
	if _, isOpen := TxnOpenFor(d, time.Now()); !isOpen {
		return nil, nil
	}
	began = new(time.UnixMilli(d.StartTimestamp))
	return began, new(began.Add(time.Duration(d.TimeoutMillis) * time.Millisecond))
}
