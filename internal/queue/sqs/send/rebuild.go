package send

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/queue/sqs/api"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

const (
	readBytes = 256 << 10
	// maxBatchBytes is more than the messages of any call take. A batch that decompresses to more is foreign.
	maxBatchBytes = 4 * api.MaxMessageBytes
)

var errRebuilding = protocol.Errorf(kerr.RequestTimedOut,
	"the partition's leader is still reading the deduplication ids of the last 5 minutes")

// rebuild is the progress of reading a window from the log. If one caller gives up, the next goes on.
type rebuild struct {
	beganMs   int64
	next, end protocol.Offset // next is -1 until the start is found
}

// complete makes the window valid for a leadership.
func (w *window) complete(ctx context.Context, l Log, since protocol.LeaderEpoch) error {
	offsets := l.Offsets()
	if offsets.FirstEpoch != since {
		return kerr.NotLeaderForPartition
	}
	if w.since != since {
		w.dropBefore(math.MaxInt64)
		w.since = since
		w.rebuilding = &rebuild{beganMs: time.Now().UnixMilli(), next: protocol.NoOffset, end: offsets.LogEnd}
	}
	// No original is appended during a rebuild, so after 5 minutes the unread ones have all expired.
	for r := w.rebuilding; r != nil && r.next < r.end && time.Now().UnixMilli()-r.beganMs <= windowMs; {
		if ctx.Err() != nil {
			return errRebuilding
		}
		err := w.readMore(l)
		if pending, ok := errors.AsType[*log.PendingError](err); ok {
			select {
			case <-pending.Ready:
			case <-ctx.Done():
			}
		} else if err != nil {
			return err
		}
	}
	w.rebuilding = nil
	return nil
}

// findStart finds an offset at or before the window's first original. The timestamps of Kafka producers can
// only lower it, because the search returns the first record that is recent enough. One from the
// future would lower it for good, so the records' arrival is a second bound.
func (r *rebuild) findStart(l Log) error {
	expired, err := l.OffsetForArrival(r.beganMs - windowMs - 1)
	if err != nil {
		return err
	}
	searched := l.Offsets().HighWatermark
	found, err := l.OffsetForTimestamp(r.beganMs-windowMs, 0)
	switch {
	case err == nil && found.Offset != protocol.NoOffset:
		r.next = max(found.Offset, expired)
	case err == nil || errors.Is(err, kerr.OffsetNotAvailable):
		r.next = searched
	default:
		return err
	}
	return nil
}

// readMore takes one step of the rebuild.
func (w *window) readMore(l Log) error {
	r := w.rebuilding
	if r.next == protocol.NoOffset {
		return r.findStart(l)
	}
	batches, err := l.Read(r.next, make([]byte, 0, readBytes))
	if start := l.Offsets().LogStart; r.next < start {
		r.next = start
		return nil
	}
	if err != nil {
		return err
	}
	if len(batches) == 0 {
		r.next = r.end
	}
	var h batch.Header
	for ; len(batches) > 0; batches = batches[h.Size():] {
		if err := batch.ParseHeader(batches, &h); err != nil {
			return err
		}
		if !h.HasProducer() && !w.restoreBatch(batches[:h.Size()]) {
			return errTooManyIDs
		}
		r.next = h.NextOffset()
	}
	return nil
}

// restoreBatch adds the originals of a batch, and reports whether the budget has sufficed.
func (w *window) restoreBatch(b []byte) bool {
	nowMs, fits := time.Now().UnixMilli(), true
	// The CRC is right, so records that cannot be decoded are a Kafka producer's.
	_ = batch.Visit(b, maxBatchBytes, func(r *batch.Record) bool {
		fits = w.restore(r, nowMs)
		return fits
	})
	return fits
}

func (w *window) restore(r *batch.Record, nowMs int64) (fits bool) {
	id, fingerprintText := originalIDs(r)
	f, ok := parseFingerprint(fingerprintText)
	if !ok || r.Timestamp < nowMs-windowMs || r.Timestamp > nowMs+windowMs {
		return true
	}
	// The previous leader's clock may have been ahead.
	o := original{id: parseMessageID(id), offset: r.Offset, sentMs: min(r.Timestamp, nowMs)}
	if fits = w.reserve(1); fits {
		w.add(f, o)
	}
	return fits
}

// originalIDs returns the ids in a record's headers, unless it is a dead letter that has inherited them. The
// copies of a redrive have a producer id, and are not read.
func originalIDs(r *batch.Record) (id, fingerprintText []byte) {
	for name, value := range r.Headers.All() {
		switch string(name) {
		case api.IDHeader:
			id = value
		case fingerprintHeader:
			fingerprintText = value
		case queueheader.DeadLetterTopic:
			return nil, nil
		}
	}
	return id, fingerprintText
}
