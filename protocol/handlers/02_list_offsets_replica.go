package handlers

import (
	"sort"

	"ottla/log"
	"ottla/protocol"
)

// debuggingReplica is the replica id with which ListOffsets inspects any replica, up to its log end.
const debuggingReplica = -2

// lookUpReplica is lookUp for debuggingReplica. Neither the high watermark nor the isolation level
// limits the answer.
func lookUpReplica(replicas Replicas, id protocol.TopicID, p *offsetQuery) (log.TimestampOffset, error) {
	found := noTimestampOffset
	l, epoch, err := replicas.ReplicaLog(id, p.Partition)
	if err == nil {
		err = checkEpoch(p.CurrentLeaderEpoch, epoch)
	}
	if err != nil {
		return found, err
	}
	ok := true
	switch p.Timestamp {
	case latestTimestamp:
		found.Offset, found.LeaderEpoch = l.LogEndOffset(), epoch
	case earliestTimestamp, earliestLocalTimestamp:
		found.Offset = l.LogStartOffset()
		found.LeaderEpoch = protocol.LeaderEpoch(sort.Search(int(epoch), func(e int) bool {
			_, end := l.EpochEnd(protocol.LeaderEpoch(e))
			return end > found.Offset
		}))
	case latestTieredTimestamp, earliestPendingUpload:
	case maxTimestamp:
		found, ok, err = l.MaxTimestamp(l.LogEndOffset())
	default:
		found, ok, err = l.OffsetForTimestamp(p.Timestamp, l.LogEndOffset())
	}
	if !ok {
		found = noTimestampOffset
	}
	return found, err
}
