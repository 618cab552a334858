package handlers

// ShareAcknowledge (key 79), versions 1 and 2: a member of a share group accepts, releases or rejects
// records, or closes its share session (KIP-932).
//
//	v2  renewal of locks, and the lock duration in the response (KIP-1222)
//
// Needs Read on the group and on each topic. The response is sent when the acknowledgements are
// durable. A request with sharestatus.Tag asks about a queue instead: see share_status.go.
//
// Differs from Apache Kafka: a broker that does not lead the partition answers NOT_LEADER_OR_FOLLOWER
// with the current leader, where Kafka answers UNKNOWN_TOPIC_OR_PARTITION.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/sharefetch"
	"ottla/protocol/sharestatus"
	"ottla/protocol/wire"
)

func shareAcknowledge(r *request, req *kmsg.ShareAcknowledgeRequest) kmsg.Response {
	if query, found := sharestatus.Field(&req.UnknownTags); found {
		return shareStatus(r, req, query)
	}
	share, err := r.newShareRequest(req.GroupID, req.MemberID, req.ShareSessionEpoch)
	if err != nil {
		return r.shareAcknowledgeResponse(sharefetch.Response{Err: err})
	}
	for _, topic := range req.Topics {
		for _, p := range topic.Partitions {
			batches := make([]sharefetch.Batch, len(p.AcknowledgementBatches))
			for i, b := range p.AcknowledgementBatches {
				batches[i] = shareBatch(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
			}
			share.Acknowledgements = append(share.Acknowledgements, sharefetch.Acknowledgements{
				Partition: protocol.TopicIDPartition{ID: topic.TopicID, Partition: p.Partition},
				Batches:   batches, Err: checkAcknowledgements(batches, req.IsRenewAck),
			})
		}
	}
	r.submitShare(share, func(r *request, resp sharefetch.Response) { r.respond(r.shareAcknowledgeResponse(resp)) })
	return nil
}

func (r *request) shareAcknowledgeResponse(from sharefetch.Response) *kmsg.ShareAcknowledgeResponse {
	e := r.shareError(from.Err)
	resp := &kmsg.ShareAcknowledgeResponse{
		ErrorCode: e.Code, ErrorMessage: e.Message,
		AcquisitionLockTimeoutMillis: int32(from.LockDuration.Milliseconds()),
	}
	var endpoints []wire.NodeEndpoint
	_, topics := shareTopics(from.Partitions)
	for results := range topics {
		topic := kmsg.ShareAcknowledgeResponseTopic{TopicID: results[0].Partition.ID}
		for _, result := range results {
			e := r.shareError(result.AcknowledgeErr)
			leader := r.shareLeader(result.Partition, result.AcknowledgeErr, &endpoints)
			p := kmsg.ShareAcknowledgeResponseTopicPartition{
				Partition: result.Partition.Partition, ErrorCode: e.Code, ErrorMessage: e.Message,
			}
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = int32(leader.ID), int32(leader.Epoch)
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	for _, e := range endpoints {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint{
			NodeID: int32(e.NodeID), Host: e.Host, Port: e.Port, Rack: e.Rack,
		})
	}
	return resp
}
