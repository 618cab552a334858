package log

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

var errIndexUnchecked = errors.New("cannot check the transaction index")

// abortSum is a checksum of a sequence of abort markers.
type abortSum uint64

func (sum *abortSum) add(id protocol.ProducerID, marker protocol.Offset) {
	const prime = 1099511628211
	*sum = (*sum*prime+abortSum(id)+1)*prime + abortSum(marker)
}

// addMarker adds a control batch if it is an abort marker.
func (sum *abortSum) addMarker(h *batch.Header, b []byte) {
	if m, ok, err := batch.ParseMarker(b, batch.MaxDecompressed); err == nil && ok && m.Type == batch.MarkerAbort {
		sum.add(h.ProducerID, h.LastOffset())
	}
}

// checkAbortedIndex has the transaction index of s derived from the batches, unless it lists exactly the
// abort markers before next. A difference alone proves nothing: a transaction without records has no entry.
// It returns an error if the batches cannot be read.
func (c logScrub) checkAbortedIndex(s *segment.Segment, next protocol.Offset, markers abortSum) error {
	l := c.log
	var indexed abortSum
	err := s.EachAborted(s.Base(), func(a segment.Aborted) bool {
		if a.Last < next {
			indexed.add(a.ProducerID, a.Last)
		}
		return true
	})
	if noDescriptor(err) {
		return err // the index may be intact
	}
	if err != nil || indexed != markers {
		err = txnIndexes{l}.check(s, true)
	}
	if errors.Is(err, ErrCorrupt) && len(l.corruption.ranges()) > 0 {
		return nil // the log is reported as corrupt, and another replay would get no further
	}
	if gone(err) || errors.Is(err, kerr.KafkaStorageError) {
		// The log has changed meanwhile, or the replay has met corruption and reported it.
		return fmt.Errorf("%w: %w", errIndexUnchecked, err)
	}
	if err == nil && s.HasAborted() {
		c.saveAbortedIndex(s)
	}
	return err
}

// saveAbortedIndex makes a repair durable, also a reader's, because an idle log writes no snapshot that would.
// On a full disk the repair stays in memory, where readers use it.
func (c logScrub) saveAbortedIndex(s *segment.Segment) {
	l := c.log
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil || !l.has(s) {
		return
	}
	created, err := s.SyncAborted()
	if err == nil && created {
		err = l.syncDir()
	}
	if err != nil {
		l.dir().logger().Warn("cannot save the transaction index", slog.String("partition", l.tp.String()),
			slog.Int64("base_offset", int64(s.Base())), slog.Any("error", err))
	}
	l.dir().failUnlessTransient(err)
}
