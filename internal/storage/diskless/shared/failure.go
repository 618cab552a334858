package shared

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/status"
	"ottla/protocol"
)

const (
	// How long a failure is reported that no read meets again.
	outageReportTime = 5 * time.Minute // outlasts a load that hangs
	damageReportTime = time.Minute     // its records may have been deleted

	logInterval = time.Minute
)

// corruptError is about a batch that is not the one that its pointer describes.
type corruptError struct{ error }

// storageError makes err KAFKA_STORAGE_ERROR for clients. It keeps nil.
func storageError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", protocol.Errorf(kerr.KafkaStorageError, "cannot read a diskless topic"), err)
}

// failure is the latest reason why reads fail. A missing or corrupt object goes before an outage.
type failure struct {
	err                 error
	damaged             bool
	at                  extent
	since, last, logged time.Time
}

func (f *failure) current(now time.Time) bool {
	limit := outageReportTime
	if f.damaged {
		limit = damageReportTime
	}
	return f.err != nil && now.Sub(f.last) < limit
}

// loaded notes that the store works.
func (f *failure) loaded() {
	if !f.damaged {
		f.err = nil
	}
}

// read notes that the batch at e is intact.
func (f *failure) read(e extent) {
	if f.at.id == e.id && f.at.contains(e.interval) {
		f.err = nil
	}
}

// fail makes err the answer to the reads of s for a while, and reports it. err must name the object.
func (c *Cache) fail(s *span, err error, now time.Time) {
	c.free(s)
	if s.err = err; s.Reserved.IsZero() {
		s.Reserved = now.Add(failureTime)
	}
	if s.moveTo(&c.failed, now); c.failed.Len() > maxQueued {
		c.remove(c.failed.Front().Value.(*span))
	}
	c.metrics.failures.Inc()

	_, corrupt := errors.AsType[corruptError](err)
	f, damaged := &c.failure, corrupt || errors.Is(err, bucket.ErrNotFound) || errors.Is(err, bucket.ErrShort)
	if !f.current(now) {
		f.since = now
	} else if f.damaged && !damaged {
		return
	}
	if now.Sub(f.logged) >= logInterval || damaged && !f.damaged {
		f.logged = now
		c.deferred = append(c.deferred, func() { c.o.Logger.Error("cannot read a diskless topic", "cause", err) })
	}
	f.err, f.damaged, f.at, f.last = err, damaged, s.extent, now
}

// Status returns why reads fail.
func (c *Cache) Status() status.Failure {
	c.mu.Lock()
	defer c.mu.Unlock()
	f, now := &c.failure, time.Now()
	if !f.current(now) {
		return status.Failure{}
	}
	return status.Failure{Error: f.err.Error(), FailingMs: f.last.Sub(f.since).Milliseconds(), Damaged: f.damaged}
}
