package clusteradmin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/protocol"
)

// HangingTxn is a transaction that is open in a partition, although the coordinator of its
// transactional id has no such transaction and so will never end it (KIP-664).
type HangingTxn struct {
	protocol.TopicPartition
	ID string
	kmsg.DescribeProducersResponseTopicPartitionActiveProducer
}

func (h HangingTxn) same(other HangingTxn) bool {
	return h.TopicPartition == other.TopicPartition && h.ProducerID == other.ProducerID &&
		h.CurrentTxnStartOffset == other.CurrentTxnStartOffset
}

// FindHangingTxns checks the given partitions, or all if there are none. unchecked counts those that
// the caller may not read, or whose leader does not answer. If a coordinator is Unavailable, the
// rest is returned with the error.
//
// It leaves out producers for which the caller sees no transactional id. The ACLs may hide the id of
// a healthy transaction, and one that really has no id is aborted by the partition's leader.
func FindHangingTxns(ctx context.Context, cl *kgo.Client, in kadm.TopicsSet) (_ []HangingTxn, unchecked int, _ error) {
	adm := kadm.NewClient(cl)
	open, unchecked, err := openTxns(ctx, cl, in)
	if err != nil {
		return nil, 0, err
	}
	suspects, err := unknownToCoordinator(ctx, adm, open)
	incomplete := admin.Cannot("describe transactions", err, "")
	if len(suspects) == 0 {
		return nil, unchecked, incomplete
	}
	// A suspect that is still open was open when its coordinator answered. The others have just ended.
	var again kadm.TopicsSet
	for _, h := range suspects {
		again.Add(h.Topic, h.Partition)
	}
	if open, _, err = openTxns(ctx, cl, again); err != nil {
		return nil, 0, err
	}
	hanging := slices.DeleteFunc(suspects, func(h HangingTxn) bool { return !slices.ContainsFunc(open, h.same) })
	admin.Sort(hanging, func(a, b HangingTxn) int {
		return cmp.Or(admin.ComparePartitions(a.TopicPartition, b.TopicPartition), cmp.Compare(a.ProducerID, b.ProducerID))
	})
	return hanging, unchecked, incomplete
}

// openTxns asks the leaders of partitions, or of all partitions, for their open transactions. It finds
// the leaders itself, because kgo would read the metadata of all topics a second time.
func openTxns(ctx context.Context, cl *kgo.Client, in kadm.TopicsSet) (open []HangingTxn, unchecked int, _ error) {
	var l layout
	if err := l.readPartitions(ctx, cl); err != nil {
		return nil, 0, admin.Cannot("list topics", err, "")
	}
	for _, partitions := range in {
		unchecked += len(partitions)
	}
	if len(in) == 0 {
		unchecked = len(l.partitions)
	}
	var mu sync.Mutex
	async.EachEntry(l.describeProducers(in), func(leader int32, req *kmsg.DescribeProducersRequest) {
		resp, err := req.RequestWith(ctx, cl.Broker(int(leader)))
		if err != nil {
			return // its partitions count as unchecked
		}
		mu.Lock()
		defer mu.Unlock()
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					unchecked--
				}
				for _, producer := range p.ActiveProducers {
					if producer.CurrentTxnStartOffset >= 0 {
						tp := protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}
						open = append(open, HangingTxn{tp, "", producer})
					}
				}
			}
		}
	})
	return open, unchecked, nil
}

// describeProducers returns a request for each leader of the given partitions, or of all partitions.
func (l *layout) describeProducers(in kadm.TopicsSet) map[int32]*kmsg.DescribeProducersRequest {
	requests := map[int32]*kmsg.DescribeProducersRequest{}
	for i := range l.partitions {
		p := &l.partitions[i]
		if p.leader < 0 || len(in) > 0 && !in.Lookup(p.Topic, p.Partition) {
			continue
		}
		if requests[p.leader] == nil {
			requests[p.leader] = kmsg.NewPtrDescribeProducersRequest()
		}
		req := requests[p.leader]
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: p.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p.Partition)
	}
	return requests
}

// describeByProducer asks the coordinators about the producers of open transactions. If one is Unavailable, the rest
// is returned with the error.
func describeByProducer(ctx context.Context, adm *kadm.Client,
	open []HangingTxn) (map[int64]kadm.DescribedTransaction, error) {
	var producers []int64
	for _, h := range open {
		producers = append(producers, h.ProducerID)
	}
	if len(producers) == 0 {
		return nil, nil
	}
	listed, incomplete := adm.ListTransactions(ctx, producers, nil)
	if incomplete != nil && !admin.Unavailable(incomplete) || len(listed) == 0 {
		return nil, incomplete
	}
	described, err := adm.DescribeTransactions(ctx, listed.TransactionalIDs()...)
	if err != nil {
		return nil, err
	}
	byProducer := map[int64]kadm.DescribedTransaction{}
	for _, d := range described {
		if d.Err == nil {
			byProducer[d.ProducerID] = d
		}
	}
	return byProducer, incomplete
}

// unknownToCoordinator returns, with their ids, the open transactions that no coordinator is going to end.
func unknownToCoordinator(ctx context.Context, adm *kadm.Client, open []HangingTxn) (unknown []HangingTxn, _ error) {
	byProducer, incomplete := describeByProducer(ctx, adm, open)
	for _, h := range open {
		d, known := byProducer[h.ProducerID]
		ended := d.State == "Empty" || d.State == "CompleteCommit" || d.State == "CompleteAbort"
		if h.ID = d.TxnID; known && (ended || d.State == "Ongoing" && !d.Topics.Lookup(h.Topic, h.Partition)) {
			unknown = append(unknown, h)
		}
	}
	return unknown, incomplete
}

// AbortHangingTxn writes an abort marker for the transaction that starts at an offset of a partition,
// if FindHangingTxns still finds it.
func AbortHangingTxn(ctx context.Context, cl *kgo.Client, tp protocol.TopicPartition, firstOffset int64) error {
	operation := "abort the transaction in " + tp.String()
	in := kadm.TopicsSet{tp.Topic: {tp.Partition: {}}}
	hanging, unchecked, err := FindHangingTxns(ctx, cl, in)
	at := slices.IndexFunc(hanging, func(h HangingTxn) bool { return h.CurrentTxnStartOffset == firstOffset })
	switch {
	case err != nil && at < 0:
		return err
	case unchecked > 0:
		return admin.Cannot(operation,
			errors.New("you may not read the partition, or its leader does not answer. Nothing was changed"), "")
	case at < 0:
		return admin.Cannot(operation, &admin.BrokerError{Code: kerr.InvalidTxnState, Text: "it is not hanging any more"}, "")
	}
	written, err := kadm.NewClient(cl).WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: hanging[at].ProducerID, ProducerEpoch: int16(hanging[at].ProducerEpoch),
		CoordinatorEpoch: max(hanging[at].CoordinatorEpoch, 0), Topics: in,
	})
	written.EachPartition(func(p kadm.TxnMarkersPartitionResponse) { err = cmp.Or(err, p.Err) })
	return admin.ToWrite.Cannot(operation, err, "")
}
