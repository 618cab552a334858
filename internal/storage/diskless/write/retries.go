package write

import (
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/intake"
	"ottla/protocol"
)

// retriesKept is how long after the last failure all are forgotten. No batch waits that long in a socket.
const retriesKept = 5 * time.Minute

// retries keeps an idempotent producer's batches from overtaking one that has failed. The leader cannot do that:
// it has not seen the failed batch, and lets an unknown producer begin at any sequence.
//
// After a failure, a connection's batches are refused as long as their sequences rise, because the producer may
// have sent them before it got the error. A sequence that does not rise is a retry, and producers retry their oldest
// batch first. So a producer that has retried through another broker is refused only once when it comes back.
//
// A producer's first batch may also be in another broker's upload, or have been lost with a leader. So one that is
// unknown and does not begin at 0 is refused too, here and by the leader, until a retry shows that it has no older
// batch. That retry may come on a new connection.
type retries struct {
	last    map[retryKey]failedBatch
	expires time.Time // zero until Step has seen the last failure
}

type retryKey struct {
	stream
	producer protocol.ProducerID
	epoch    protocol.ProducerEpoch
}

type failedBatch struct {
	arrival  uint64
	sequence protocol.Sequence
}

func retryKeyOf(b *intake.Batch) retryKey {
	return retryKey{streamOf(b), b.Header.ProducerID, b.Header.ProducerEpoch}
}

// onAnyConnection is the key of a batch that was the first to fail on its connection.
func (k retryKey) onAnyConnection() retryKey {
	k.connection = math.MaxUint64
	return k
}

// retriable reports whether a producer sends its batch again after err.
func retriable(err error) bool {
	return err != nil && (kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions))
}

func (w *Writer) expectRetry(b *intake.Batch, arrival uint64) {
	r, key := &w.retries, retryKeyOf(b)
	if !b.Header.HasProducer() || r.last[key].arrival > arrival {
		return
	}
	if r.last == nil || int64(len(r.last)) > 2*w.o.MemoryBytes/entryBytes { // more than can fail at once
		r.last = map[retryKey]failedBatch{}
		w.signal()
	}
	failed := failedBatch{arrival, b.Header.BaseSequence}
	if _, follows := r.last[key]; !follows {
		r.last[key.onAnyConnection()] = failed
	}
	r.last[key], r.expires = failed, time.Time{}
}

// mayOvertake reports whether b's producer may have an older batch that is neither in the log nor in b's lane.
func (w *Writer) mayOvertake(b *intake.Batch) bool {
	_, failed := w.retries.last[retryKeyOf(b)]
	return (failed || b.UnknownProducer && w.admission.pending[streamOf(b)] == 0) && !w.retries.beginsRetry(b)
}

// beginsRetry reports whether b is the first batch that its producer sends again, and thus its oldest.
func (r *retries) beginsRetry(b *intake.Batch) bool {
	key := retryKeyOf(b)
	if failed, ok := r.last[key]; ok {
		ahead := (b.Header.BaseSequence - failed.sequence) & math.MaxInt32 // wraps
		return ahead == 0 || ahead >= math.MaxInt32/2
	}
	failed, ok := r.last[key.onAnyConnection()]
	return ok && failed.sequence == b.Header.BaseSequence
}

func (r *retries) resume(b *intake.Batch) {
	delete(r.last, retryKeyOf(b))
	delete(r.last, retryKeyOf(b).onAnyConnection())
}

func (r *retries) expire(now time.Time) (next time.Time) {
	if r.expires.IsZero() {
		r.expires = now.Add(retriesKept)
	}
	if len(r.last) == 0 || !now.Before(r.expires) {
		*r = retries{}
	}
	return r.expires
}
