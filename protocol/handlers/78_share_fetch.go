package handlers

// ShareFetch (key 78), versions 1 and 2: a member of a share group acknowledges records and acquires
// new ones, within its share session (KIP-932).
//
//	v2  the acquire mode (KIP-1206); renewal of locks (KIP-1222)
//
// Needs Read on the group and on each topic. The response is sent when the acknowledgements are
// durable, and records were acquired or max_wait_ms has passed.
//
// Differs from Apache Kafka: only the principal that opened a share session can use it. A client
// that is over its byte quota acquires nothing, where Kafka acquires records and then withholds
// them. With an error that names no leader, the current leader is -1 instead of 0. max_wait_ms
// counts as at most five minutes.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/usage"
	"ottla/protocol"
	"ottla/protocol/quota"
	"ottla/protocol/sharefetch"
	"ottla/protocol/wire"
)

// recordLimitMode is the acquire mode that never exceeds max_records. Mode 0 finishes a batch.
const recordLimitMode = 1

func shareFetch(r *request, req *kmsg.ShareFetchRequest) kmsg.Response {
	share, err := r.newShareRequest(req.GroupID, req.MemberID, req.ShareSessionEpoch)
	if err == nil {
		err = checkShareFetch(req)
	}
	if err != nil {
		e := r.shareError(err)
		return &kmsg.ShareFetchResponse{ErrorCode: e.Code, ErrorMessage: e.Message}
	}
	share.Fetch = r.shareFetchLimits(req)
	for _, topic := range req.Topics {
		for _, p := range topic.Partitions {
			partition := protocol.TopicIDPartition{ID: topic.TopicID, Partition: p.Partition}
			share.Fetch.Added = append(share.Fetch.Added, partition)
			if len(p.AcknowledgementBatches) == 0 {
				continue
			}
			batches := make([]sharefetch.Batch, len(p.AcknowledgementBatches))
			for i, b := range p.AcknowledgementBatches {
				batches[i] = shareBatch(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
			}
			share.Acknowledgements = append(share.Acknowledgements, sharefetch.Acknowledgements{
				Partition: partition, Batches: batches, Err: checkAcknowledgements(batches, req.IsRenewAck),
			})
		}
	}
	for _, topic := range req.ForgottenTopicsData {
		for _, index := range topic.Partitions {
			partition := protocol.TopicIDPartition{ID: topic.TopicID, Partition: index}
			share.Fetch.Forgotten = append(share.Fetch.Forgotten, partition)
		}
	}
	r.submitShare(share, (*request).writeShareFetch)
	return nil
}

func shareBatch(first, last int64, types []int8) sharefetch.Batch {
	return sharefetch.Batch{First: protocol.Offset(first), Last: protocol.Offset(last), Types: types}
}

func checkShareFetch(req *kmsg.ShareFetchRequest) error {
	switch {
	case req.IsRenewAck && (req.MaxBytes != 0 || req.MinBytes != 0 || req.MaxRecords != 0 || req.MaxWaitMillis != 0):
		return kerr.InvalidRequest
	case req.ShareAcquireMode < 0 || req.ShareAcquireMode > recordLimitMode:
		return protocol.Errorf(kerr.InvalidRequest, "Unknown share acquire mode %d.", req.ShareAcquireMode)
	}
	return nil
}

// shareFetchLimits bounds what the client asks for by fetch.max.bytes, its quota and the rates of teams.
func (r *request) shareFetchLimits(req *kmsg.ShareFetchRequest) *sharefetch.Fetch {
	img := r.Controller.Image()
	maxBytes := max(0, min(int(req.MaxBytes), r.limitsOf(img).fetchMaxBytes))
	maxBytes = r.mostShareBytesForTeams(img, req, r.mostBytes(r.call, img, maxBytes))
	if quotas := img.Quotas(); quotas.Any(quota.ConsumerBytes) && !isNode(r.call) {
		_, denied := r.Quotas.Ask(quotas, quota.ConsumerBytes, r.principal().Name, r.call.ClientID, 0, time.Now())
		if denied {
			maxBytes = 0
		}
	}
	return &sharefetch.Fetch{
		MinBytes: min(int(req.MinBytes), maxBytes), MaxBytes: maxBytes,
		MaxRecords: max(0, int(req.MaxRecords)), BatchSize: max(0, int(req.BatchSize)),
		RecordLimit: req.ShareAcquireMode == recordLimitMode, RenewOnly: req.IsRenewAck,
		Deadline: r.call.Received.Add(min(time.Duration(max(0, req.MaxWaitMillis))*time.Millisecond, maxWait)),
	}
}

// writeShareFetch builds the response. It takes over the pinned files, so records are not copied.
func (r *request) writeShareFetch(resp sharefetch.Response) {
	img, size := r.Controller.Image(), 0
	var teamWait time.Duration
	for i := range resp.Partitions {
		p := &resp.Partitions[i]
		size += p.Size()
		if t := img.TopicByID(p.Partition.ID); t != nil && p.Size() > 0 {
			teamWait = max(teamWait, r.countForTeam(r.call, img, quota.ConsumerBytes, t.Name, int64(p.Size())))
		}
	}
	// The client's next request acknowledges these records, and must come before their locks expire.
	teamWait = min(teamWait, resp.LockDuration/2)
	throttleMs := max(r.throttle(r.call, img, quota.ConsumerBytes, float64(size)), pause(r.call, teamWait))
	count, topics := shareTopics(resp.Partitions)
	var (
		w         wire.ShareFetchWriter
		endpoints []wire.NodeEndpoint
	)
	reply := &r.call.Reply
	reply.SetFlexible(true)
	b := w.Begin(reply.Buf(), throttleMs, r.shareError(resp.Err), int32(resp.LockDuration.Milliseconds()), count)
	for results := range topics {
		r.countShared(results)
		b = w.Topic(b, results[0].Partition.ID, len(results))
		for i := range results {
			p := &results[i]
			b = w.Partition(b, &wire.ShareFetchResult{
				Partition: p.Partition.Partition, RecordsSize: p.Size(),
				Fetch: r.shareError(p.Err), Acknowledge: r.shareError(p.AcknowledgeErr),
				Leader: r.shareLeader(p.Partition, p.Err, &endpoints),
			})
			for _, chunk := range p.Records {
				if b = append(b, chunk.Bytes...); chunk.Source != nil {
					reply.SetBuf(b)
					reply.Range(chunk.Source, chunk.Position, chunk.Size)
				}
			}
			b = w.EndPartition(b, p.Acquired)
		}
		b = w.EndTopic(b)
	}
	reply.SetBuf(w.End(b, endpoints))
}

// countShared counts what a response delivers of one topic.
func (r *request) countShared(results []sharefetch.Result) {
	var read usage.Transfer
	for i := range results {
		read.Bytes += int64(results[i].Size())
		for _, acquired := range results[i].Acquired {
			read.Records += int64(acquired.Last-acquired.First) + 1
		}
	}
	if topic := r.Controller.Image().TopicByID(results[0].Partition.ID); topic != nil {
		r.call.Conn.Account().Read(time.Now(), topic.Name, read)
	}
}
