package log

import (
	"log/slog"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// abortSum is a checksum of a sequence of abort markers.
type abortSum uint64

func (sum *abortSum) add(id protocol.ProducerID, marker protocol.Offset) {
	const prime = 1099511628211
	*sum = (*sum*prime+abortSum(id)+1)*prime + abortSum(marker)
}

// addMarker adds a control batch if it is an abort marker.
func (sum *abortSum) addMarker(h *batch.Header, b []byte) {
	if m, ok, err := batch.ParseMarker(b, maxDecompressed); err == nil && ok && m.Type == batch.MarkerAbort {
		sum.add(h.ProducerID, h.LastOffset())
	}
}

// checkAbortedIndex has the transaction index of s derived from the batches, unless it lists exactly the
// abort markers before next. A difference alone proves nothing: a transaction without records has no entry.
// A failure is only logged, so that the scrubber goes on with the other segments.
func (c logScrub) checkAbortedIndex(s *segment.Segment, next protocol.Offset, markers abortSum) {
	l := c.log
	var indexed abortSum
	err := s.EachAborted(s.Base(), func(a segment.Aborted) bool {
		if a.Last < next {
			indexed.add(a.ProducerID, a.Last)
		}
		return true
	})
	if damagedIndex(err) || (err == nil && indexed != markers) {
		err = l.checkAborted(s, true)
	}
	if err == nil && s.HasAborted() {
		err = c.saveAbortedIndex(s)
	}
	if err != nil && l.Err() == nil && l.has(s) {
		l.dir().logger().Warn("cannot check the transaction index", slog.String("partition", l.tp.String()),
			slog.Int64("base_offset", int64(s.Base())), slog.Any("error", err))
	}
}

// saveAbortedIndex makes a repair durable, also a reader's, because an idle log writes no snapshot that would.
func (c logScrub) saveAbortedIndex(s *segment.Segment) error {
	l := c.log
	l.takeTurn()
	defer l.endTurn()
	if l.Err() != nil || !l.has(s) {
		return nil
	}
	created, err := s.SyncAborted()
	if err == nil && created {
		err = l.syncDir()
	}
	l.cleanBroke(err)
	return err
}
