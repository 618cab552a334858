package write

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/status"
	"ottla/protocol"
)

const (
	// A probe is a shared object to which nothing refers, so the sweep deletes it.
	probeContent  = "probe"
	maxProbePause = time.Second
)

// outage lasts from a failed upload until a probe is stored. Meanwhile batches are refused at once.
type outage struct {
	err              error
	answer           error // for clients, who must not learn the store's address
	since, nextProbe time.Time
}

// ownerError is a failure of prefix.Owner.
type ownerError struct{ error }

func (e ownerError) Unwrap() error { return e.error }

func (w *Writer) noteFailure(err error, now time.Time) {
	w.counts.failures++
	if w.outage.err == nil {
		w.outage.since = now
		w.o.Logger.Warn("cannot upload the records of diskless topics; producers get a retriable error", "error", err)
	}
	cause := "uploads to the object store fail"
	if errors.Is(err, context.DeadlineExceeded) {
		cause = "the object store does not answer in time"
	} else if errors.As(err, new(ownerError)) {
		cause = "it cannot confirm that the object store belongs to this cluster"
	}
	w.outage.answer = protocol.Errorf(kerr.KafkaStorageError,
		"Broker %d cannot write diskless topics: %s. `ottla storage status` has the details.", w.o.Broker, cause)
	w.outage.err, w.outage.nextProbe = err, now.Add(min(checkInterval+now.Sub(w.outage.since), maxProbePause))
	w.admission.wake()
}

func (w *Writer) endOutage(now time.Time) {
	if w.outage.err != nil {
		w.o.Logger.Info("the records of diskless topics are being uploaded again",
			"after", now.Sub(w.outage.since).Round(time.Millisecond))
		w.outage = outage{}
	}
}

func (w *Writer) probe(now time.Time) {
	switch u := &w.uploads; {
	case w.outage.err == nil || len(u.started) > 0 || now.Before(w.outage.nextProbe):
	case w.o.Image().StorageID() == "": // the cluster has given the store up
		w.outage = outage{}
	default:
		u.sealed = append(u.sealed, &object{size: int64(len(probeContent))})
	}
}

// Status says why uploads fail, and is zero while they work.
func (w *Writer) Status() status.Failure {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.outage.err == nil {
		return status.Failure{}
	}
	return status.Failure{Error: w.outage.err.Error(), FailingMs: time.Since(w.outage.since).Milliseconds()}
}
