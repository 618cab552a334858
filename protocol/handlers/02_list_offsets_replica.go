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
func lookUpReplica(leaders Partitions, id protocol.TopicID, p *offsetQuery) (log.TimestampOffset, error) {
	found := noTimestampOffset
	l, epoch, err := leaders.ReplicaLog(id, p.Partition)
	if err == nil {
		err = checkEpoch(p.CurrentLeaderEpoch, epoch)
	}
	if err != nil {
		return found, err
	}
	start, tieredEnd := l.LogStartOffset(), l.TierState().End
	switch p.Timestamp {
	case latestTimestamp:
		found.Offset, found.LeaderEpoch = l.LogEndOffset(), epoch
		return found, nil
	case earliestTimestamp:
		found.Offset = start
	case earliestLocalTimestamp:
		found.Offset = l.LocalStartOffset()
	case latestTieredTimestamp, earliestPendingUpload:
		if leader, err := leaders.Leader(id, p.Partition); err == nil {
			return leader.OffsetForTimestamp(p.Timestamp, 0)
		}
		if tieredEnd == 0 {
			return found, nil
		}
		if found.Offset = max(tieredEnd, start); p.Timestamp == latestTieredTimestamp {
			found.Offset = tieredEnd - 1
		}
	default:
		return searchReplica(l, leaders, id, p)
	}
	found.LeaderEpoch = protocol.LeaderEpoch(sort.Search(int(epoch), func(e int) bool {
		_, end := l.EpochEnd(protocol.LeaderEpoch(e))
		return end > found.Offset
	}))
	return found, nil
}

// searchReplica looks up a time or the highest timestamp. The local log alone would give a wrong answer
// if some records are only in tiered storage, which only the leader can search.
func searchReplica(l *log.Log, leaders Partitions, id protocol.TopicID, p *offsetQuery) (log.TimestampOffset, error) {
	var found log.TimestampOffset
	var ok bool
	var err error
	if p.Timestamp == maxTimestamp {
		found, ok, err = l.MaxTimestamp(l.LogEndOffset())
	} else {
		found, ok, err = l.OffsetForTimestamp(p.Timestamp, l.LogEndOffset())
	}
	if !ok {
		found = noTimestampOffset
	}
	if err != nil || l.LocalStartOffset() <= l.LogStartOffset() {
		return found, err
	}
	leader, err := leaders.Leader(id, p.Partition)
	if err != nil {
		return noTimestampOffset, err
	}
	committed, err := leader.OffsetForTimestamp(p.Timestamp, 0)
	if err == nil && (committed.Offset == protocol.NoOffset ||
		p.Timestamp == maxTimestamp && found.Timestamp > committed.Timestamp) {
		return found, nil
	}
	return committed, err
}
