package custody

import (
	"errors"
	"maps"
	"sync"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

const (
	// corruptPause is how long an object counts as corrupt before it is read again.
	corruptPause = time.Minute
	// corruptExpiry is how long one is remembered after its latest reading.
	corruptExpiry = 24 * time.Hour
)

// corruptObjects are those whose whole content was found corrupt, by key. Their footers may be intact, so only
// another whole reading clears them.
type corruptObjects struct {
	mu  sync.Mutex
	all map[string]corruption
}

type corruption struct {
	err error // nil if only the partition's leader has read the object
	at  time.Time
}

func (c *corruptObjects) get(key string) (_ corruption, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	found, known := c.all[key]
	return found, known
}

// note records the outcome of a whole reading.
func (c *corruptObjects) note(key string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil, errors.Is(err, bucket.ErrNotFound):
		delete(c.all, key)
	case object.Damaged(err):
		c.all[key] = corruption{err, time.Now()}
	}
}

// Distrust has an object read whole before it counts as a copy again. It implements tier.Options.Distrust.
func (c *Custodian) Distrust(p protocol.TopicIDPartition, r object.Range) {
	c.corrupt.mu.Lock()
	defer c.corrupt.mu.Unlock()
	key := object.Key(p, r.ID, r.Base)
	if _, known := c.corrupt.all[key]; !known {
		c.corrupt.all[key] = corruption{at: time.Now()}
	}
}

func (c *corruptObjects) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.all, func(_ string, found corruption) bool { return time.Since(found.at) > corruptExpiry })
}
