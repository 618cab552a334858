package remote

import (
	"errors"
	"slices"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

// Failure is an object that a read found missing or corrupt.
type Failure struct {
	Partition protocol.TopicIDPartition
	ID        object.ID
	Key       string
	Err       error // names the key, and wraps bucket.ErrNotFound, object.ErrCorrupt or object.ErrVersion
	Time      time.Time

	block int
}

const maxFailures = 256

// Failures returns the latest failures, oldest first and one for each object. A failure stays until the
// same bytes are loaded successfully, so the caller ignores objects that the catalog no longer lists.
func (c *Cache) Failures() []Failure {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.failures)
}

func (c *Cache) noteOutcome(e *entry, err error, now time.Time) {
	bad := errors.Is(err, bucket.ErrNotFound) || errors.Is(err, object.ErrCorrupt) || errors.Is(err, object.ErrVersion)
	c.failures = slices.DeleteFunc(c.failures, func(f Failure) bool {
		if f.Partition != e.partition || f.ID != e.object.ID {
			return false
		}
		return bad || err == nil && (f.block == e.block || errors.Is(f.Err, bucket.ErrNotFound))
	})
	if !bad {
		return
	}
	if len(c.failures) == maxFailures {
		c.failures = slices.Delete(c.failures, 0, 1)
	}
	key := object.Key(e.partition, e.object.ID, e.object.Base)
	c.failures = append(c.failures,
		Failure{Partition: e.partition, ID: e.object.ID, Key: key, Err: err, Time: now, block: e.block})
}
