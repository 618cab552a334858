package handlers

// OffsetForLeaderEpoch (key 23), versions 0 to 4: where a leader epoch ends, so that a consumer notices after a leader change whether what it has read is still there (KIP-101, KIP-279).
// The answer is the largest epoch up to the one asked for, and one past its last offset; -1 and -1 if this leader knows no such epoch.
//
//	v1  the epoch in the answer (KIP-279)
//	v2  current leader epoch, throttle time (KIP-320)
//	v3  replica id (KIP-392): -1 a consumer, -2 anybody
//	v4  flexible (KIP-482)
//
// A client's zone replica of a diskless partition asks the leader (zones_forward.go).
//
// Describe on the topic is enough, or ClusterAction as for a broker.
// Differs from Apache Kafka: a leader answers -1 only after it has confirmed that it still leads (confirm_leader.go).

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log"
	"ottla/protocol"
)

func offsetForLeaderEpoch(r *request, req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	type out = kmsg.OffsetForLeaderEpochResponseTopicPartition
	img := r.Controller.Image()
	broker := r.mayCluster(protocol.OpClusterAction)
	set := func(o *out, end log.TimestampOffset, err error) {
		if err != nil {
			o.ErrorCode, end = r.code(err), noTimestampOffset
		}
		o.LeaderEpoch, o.EndOffset = int32(end.LeaderEpoch), int64(end.Offset)
	}

	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	var toLeaders forwarding
	forwarded, unconfirmed := map[*out]*forwardedQuery{}, map[*out]leadership{}
	for _, t := range req.Topics {
		answer := kmsg.NewOffsetForLeaderEpochResponseTopic()
		answer.Topic = t.Topic
		topic, allowed := img.Topic(t.Topic), broker || r.mayTopic(protocol.OpDescribe, t.Topic)
		answer.Partitions = make([]out, len(t.Partitions))
		for i, p := range t.Partitions {
			o := &answer.Partitions[i]
			o.Partition = p.Partition
			current, wanted := protocol.LeaderEpoch(p.CurrentLeaderEpoch), protocol.LeaderEpoch(p.LeaderEpoch)
			var end log.TimestampOffset
			part, err := r.leader(topic, allowed, p.Partition)
			if err == nil {
				term := leadership{topic.ID, p.Partition, part.Offsets().Epoch}
				end.LeaderEpoch, end.Offset, err = part.EpochEnd(current, wanted)
				if isUnknownEpoch(wanted, end, err) {
					unconfirmed[o] = term
				}
			} else if allowed {
				query := leaderQuery{API: kmsg.OffsetForLeaderEpoch, CurrentEpoch: current, Epoch: wanted}
				if q := r.forwardIfZoned(&toLeaders, r.call, img, topic, p.Partition, query); q != nil {
					forwarded[o] = q
					continue
				}
			}
			set(o, end, err)
		}
		resp.Topics = append(resp.Topics, answer)
	}
	if toLeaders == nil && len(unconfirmed) == 0 {
		return resp
	}
	h := r.Handlers
	send := func(done func(caughtUp bool, _ error)) {
		h.sendForwarded(toLeaders, 0, func() { done(len(unconfirmed) > 0 && h.catchUp(), nil) })
	}
	return await(r, defaultTimeout, send, func(caughtUp bool, _ error) kmsg.Response {
		for o, term := range unconfirmed {
			if !caughtUp || !h.stillHas(term) {
				set(o, noTimestampOffset, kerr.NotLeaderForPartition)
			}
		}
		for o, q := range forwarded {
			end, err := q.result()
			set(o, end, err)
		}
		return resp
	})
}
