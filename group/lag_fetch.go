package group

import (
	"context"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/log"
	"ottla/protocol"
)

// A Fetch response holds whole batches only, and exceeds a partition's limit only for the first
// partition. So a search begins with a limit that fits a batch of the producers' default size, and
// quadruples it whenever it gets nothing.
const (
	minFetchBytes = 17 << 10 // of one partition
	maxFetchBytes = 8 << 20  // of one request
)

// readRemote fetches from another leader, for as many partitions at a time as fit maxFetchBytes.
func (t *timestampLookup) readRemote(ctx context.Context, leader protocol.BrokerID, queue []*timestampSearch) {
	for len(queue) > 0 && t.mayRead(ctx) {
		req, asked := fetchRequest(queue)
		resp, err := t.c.Leaders.Call(ctx, leader, req)
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.FetchResponse).ErrorCode)
		}
		if err != nil {
			t.c.Logger.Debug("group lag in seconds is unknown: Fetch failed",
				slog.Int("leader", int(leader)), slog.Any("error", err))
			return
		}
		first := queue[0]
		queue = queue[len(asked):]
		var loading []*timestampSearch
		progress := false
		for _, topic := range resp.(*kmsg.FetchResponse).Topics {
			for _, p := range topic.Partitions {
				s := asked[protocol.TopicPartition{Topic: topic.Topic, Partition: p.Partition}]
				progress = progress || len(p.RecordBatches) > 0
				empty := p.ErrorCode == 0 && len(p.RecordBatches) == 0
				switch {
				case s == nil:
				case empty && (resp.(*kmsg.FetchResponse).ThrottleMillis > 0 || p.HighWatermark < int64(s.partition.end)):
					// This says nothing about the records, so their age stays unknown.
				case empty && !s.unstable && p.LastStableOffset <= int64(s.position()):
					s.unstable = true
				case p.ErrorCode == kerr.OffsetNotAvailable.Code:
					loading = append(loading, s)
				case empty && s != first:
					s.fetchBytes = min(4*s.fetchBytes, maxFetchBytes)
					queue = append(queue, s)
				case t.consume(s, batchesOf(&p), kerr.ErrorForCode(p.ErrorCode)):
					queue = append(queue, s)
				}
			}
		}
		// The leader waits for tiered storage only if it has nothing else to send. Then once is enough.
		if progress {
			queue = append(queue, loading...)
		}
	}
}

func batchesOf(p *kmsg.FetchResponseTopicPartition) Batches {
	b := Batches{Bytes: p.RecordBatches}
	for _, a := range p.AbortedTransactions {
		b.Aborted = append(b.Aborted, protocol.AbortedTransaction{
			ProducerID: protocol.ProducerID(a.ProducerID), FirstOffset: protocol.Offset(a.FirstOffset),
		})
	}
	b.Arrival = log.ArrivalFromAge(protocol.ParseAge(tagged.Value(&p.UnknownTags, protocol.AgeTag)))
	return b
}

// fetchRequest asks for the searches at the head of the queue, without a session and without waiting.
func fetchRequest(queue []*timestampSearch) (*kmsg.FetchRequest, map[protocol.TopicPartition]*timestampSearch) {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.SessionEpoch, req.MaxBytes = 12, -1, -1, 0
	req.IsolationLevel = queue[0].isolation()
	req.UnknownTags.Set(protocol.FetchCheckedTag, nil)
	asked := map[protocol.TopicPartition]*timestampSearch{}
	topics := map[string]int{}
	for _, s := range queue {
		if req.MaxBytes+s.fetchBytes > maxFetchBytes {
			break
		}
		req.MaxBytes += s.fetchBytes
		asked[s.partition.TopicPartition] = s
		n, ok := topics[s.partition.Topic]
		if !ok {
			n, topics[s.partition.Topic] = len(req.Topics), len(req.Topics)
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: s.partition.Topic})
		}
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = s.partition.Partition, int64(s.position()), s.fetchBytes
		req.Topics[n].Partitions = append(req.Topics[n].Partitions, p)
	}
	return req, asked
}
