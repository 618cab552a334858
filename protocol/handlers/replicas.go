package handlers

import (
	"ottla/controller/image"
	"ottla/internal/ingest"
	"ottla/log"
	"ottla/protocol"
)

// Replicas finds any replica on this broker: a leader, a follower, or a replica of a partition
// without a leader. Partitions may implement it; otherwise only leaders answer. The errors are those
// of Partitions.Leader, with NOT_LEADER_OR_FOLLOWER for a partition that has no replica here.
type Replicas interface {
	// ReplicaLog returns the replica's log and the partition's leader epoch. The caller only reads.
	ReplicaLog(id protocol.TopicID, partition int32) (*log.Log, protocol.LeaderEpoch, error)
}

// walkReplicas answers the partitions of one topic in order: allowed, then known, then whatever call finds.
func walkReplicas[In, Out any](topic *image.Topic, allowed bool, in []In, index func(*In) int32,
	call func(*In) (Out, error), fail func(*In, error) Out) []Out {
	out := make([]Out, 0, len(in))
	for i := range in {
		var answer Out
		err := checkVisible(topic, allowed, index(&in[i]))
		if err == nil {
			answer, err = call(&in[i])
		}
		if err != nil {
			answer = fail(&in[i], ingest.DeletedMeanwhile(err))
		}
		out = append(out, answer)
	}
	return out
}
