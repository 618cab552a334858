package replica

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

// Timestamps of ListOffsets that ask for a place in the log.
const (
	maxTimestamp          = -3 // KIP-734
	earliestLocal         = -4 // KIP-405
	latestTiered          = -5 // KIP-1005
	earliestPendingUpload = -6 // KIP-1023
)

var noTimestampOffset = log.TimestampOffset{
	Timestamp: protocol.NoTimestamp, Offset: protocol.NoOffset, LeaderEpoch: protocol.NoLeaderEpoch,
}

// OffsetForTimestamp finds the first record at or after ts (milliseconds since 1970), among those that the
// isolation level shows. All fields of the result are -1 if there is none. Some timestamps are special:
//
//	-3  the record with the highest timestamp
//	-4  the local start offset, whatever the isolation level
//	-5  the last offset in tiered storage; none if the topic is not tiered
//	-6  the first offset that is not in tiered storage yet; none if the topic is not tiered
//
// Errors: OFFSET_NOT_AVAILABLE while a new leader does not know yet what is committed (KIP-207); those of
// leadership; a *log.PendingError, or another error of tiered storage.
func (p *Partition) OffsetForTimestamp(ts int64, isolation int8) (log.TimestampOffset, error) {
	epoch, err := p.leads(protocol.NoLeaderEpoch)
	if err != nil {
		return noTimestampOffset, err
	}
	o := p.Offsets()
	limit := o.HighWatermark
	if isolation > 0 {
		limit = o.LastStable
	}
	var found log.TimestampOffset
	ok := true
	switch ts {
	case earliestLocal:
		return p.withEpoch(o.LocalStart), nil
	case latestTiered, earliestPendingUpload:
		found = p.withEpoch(p.tieredOffset(ts, o))
	default:
		found, ok, err = p.search(ts, limit)
	}
	switch {
	case err != nil:
		return noTimestampOffset, err
	case ok && found.Offset < limit:
		return found, nil
	case o.HighWatermark < protocol.Offset(p.epochStart.Load()):
		return noTimestampOffset, protocol.Errorf(kerr.OffsetNotAvailable,
			"the high watermark of %s has not yet reached the start of leader epoch %d at offset %d",
			p.log.TopicPartition(), epoch, p.epochStart.Load())
	}
	return noTimestampOffset, nil
}

// OffsetForArrival returns an offset, at most the high watermark, below which all records had arrived by a
// Unix time.
//
// Errors: those of leadership; a *log.PendingError, or another error of tiered storage.
func (p *Partition) OffsetForArrival(ms int64) (protocol.Offset, error) {
	if _, err := p.leads(protocol.NoLeaderEpoch); err != nil {
		return 0, err
	}
	offset, o := p.log.OffsetForArrival(ms), p.Offsets()
	if o.LocalStart > o.LogStart {
		remote, err := p.remote()
		if err != nil {
			return 0, err
		}
		tiered, err := remote.OffsetForArrival(ms)
		if err != nil {
			return 0, err
		}
		if tiered < o.LocalStart {
			offset = max(tiered, o.LogStart)
		}
	}
	return min(offset, o.HighWatermark), nil
}

// tieredOffset returns the offset that latestTiered or earliestPendingUpload asks for, or -1.
func (p *Partition) tieredOffset(ts int64, o log.Offsets) protocol.Offset {
	if !p.log.Config().Tiering.Enabled {
		return protocol.NoOffset
	}
	end := p.log.TierState().End
	if ts == latestTiered {
		return end - 1
	}
	return max(end, o.LogStart)
}

// withEpoch pairs an offset with the leader epoch that holds it, which is -1 below the log start offset.
func (p *Partition) withEpoch(offset protocol.Offset) log.TimestampOffset {
	found := noTimestampOffset
	found.Offset = offset
	if offset < p.log.LogStartOffset() {
		return found
	}
	for _, e := range p.log.LeaderEpochs() {
		if e.Start <= offset {
			found.LeaderEpoch = e.Epoch
		}
	}
	return found
}

// search looks for a timestamp, or for maxTimestamp, in tiered storage and in the local log. Its result may
// lie beyond limit. It starts again if local retention or an upload has moved records out of its sight meanwhile.
func (p *Partition) search(ts int64, limit protocol.Offset) (log.TimestampOffset, bool, error) {
	for {
		// In this order, retention in between cannot make a log look tiered.
		local, err := p.log.SearchStart()
		if err != nil {
			return noTimestampOffset, false, err
		}
		remote, inRemote, err := p.searchRemote(ts, p.log.LogStartOffset(), local)
		if err != nil || inRemote && ts != maxTimestamp {
			return remote, inRemote, err
		}
		var found log.TimestampOffset
		var ok bool
		if ts == maxTimestamp {
			found, ok, err = p.log.MaxTimestamp(math.MaxInt64)
		} else {
			found, ok, err = p.log.OffsetForTimestamp(ts, limit)
		}
		switch now, startErr := p.log.SearchStart(); {
		case startErr != nil:
			return found, false, startErr
		case now != local:
		case err != nil:
			return found, false, err
		case inRemote && (!ok || remote.Timestamp >= found.Timestamp):
			return remote, true, nil
		default:
			return found, ok, nil
		}
	}
}

// searchRemote is search for the records from the log start offset up to log.Log.SearchStart.
func (p *Partition) searchRemote(ts int64, start, local protocol.Offset) (log.TimestampOffset, bool, error) {
	if start >= local || !p.log.Config().Tiering.Enabled {
		return noTimestampOffset, false, nil
	}
	remote, err := p.remote()
	switch {
	case err != nil:
		return noTimestampOffset, false, err
	case ts == maxTimestamp:
		return remote.MaxTimestamp(start, local)
	}
	return remote.OffsetForTimestamp(ts, start, local)
}
