package custody

// This file finds out whether the store has a copy of some offsets.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

const (
	// requestTimeout bounds each call of the catalog and of the owner, and readTimeout the reading of one object.
	requestTimeout, readTimeout = 30 * time.Second, 10 * time.Minute
	// Objects are read whole at up to this rate. Beyond it only their footers are read, which proves their size and
	// identity, so a busy broker does not download all that it uploads.
	readBackBytesPerSecond, readBackBurst = 4 << 20, 256 << 20
)

// survey asks whether the store has the offsets from from up to to.
type survey struct {
	partition protocol.TopicIDPartition
	from, to  protocol.Offset
	// toIfListed extends the survey over whatever the catalog lists below it.
	toIfListed protocol.Offset
	readBack   protocol.Offset // the objects below it need not be read whole again
	// passOver, unless it is nil, reports whether the survey goes on after a lost object.
	passOver func(*catalog.Entry, object.Range) bool
}

// lostObject is the error about a listed object that is missing or corrupt.
type lostObject struct {
	object.Range
	err error
}

func (e *lostObject) Error() string { return e.err.Error() }
func (e *lostObject) Unwrap() error { return e.err }

func isLost(err error) bool { return errors.As(err, new(*lostObject)) }

// run returns the offset up to which the store has the records or need not have them, also with an error.
func (c *Custodian) run(ctx context.Context, s survey) (reached protocol.Offset, _ error) {
	reached, end := s.from, max(s.to, s.toIfListed)
	for reached < end {
		e, err := c.excerpt(ctx, s.partition, reached)
		if err != nil {
			return reached, err
		}
		// When this broker learns that tiering was switched off in between, its local start becomes its log start.
		if known, at := c.o.Activation(s.partition.ID); e.Activation > known && e.MetadataOffset > at {
			return reached, errors.New("tiering has been switched off and on, which this broker's metadata lacks")
		}
		if s.toIfListed > s.to && e.MetadataOffset < c.o.CatalogLoss() {
			return reached, fmt.Errorf("%s has lost records, and no leader has listed the objects again", catalog.Topic)
		}
		reached = max(reached, e.Start) // retention or a command has deleted the offsets below it
		if len(e.Ranges) == 0 {
			break
		}
		for _, r := range e.Ranges {
			if reached >= end {
				break
			}
			err := c.inspect(ctx, s.partition, r, r.Next > s.readBack)
			if isLost(err) && s.passOver != nil && s.passOver(&e, r) {
				err = nil
			}
			if err != nil {
				return reached, err
			}
			reached = r.Next
		}
	}
	if reached < s.to {
		return reached, fmt.Errorf("%s lists no object for offset %d", catalog.Topic, reached)
	}
	return reached, nil
}

// excerpt returns the objects from an offset on, if the store is the cluster's.
func (c *Custodian) excerpt(ctx context.Context, p protocol.TopicIDPartition, from protocol.Offset) (
	catalog.Entry, error,
) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := c.o.Owner.Generation(ctx); err != nil {
		return catalog.Entry{}, err
	}
	return c.o.Excerpt(ctx, p, from)
}

// inspect returns nil if an object can be read, a *lostObject, or the store's error.
func (c *Custodian) inspect(ctx context.Context, p protocol.TopicIDPartition, r object.Range, whole bool) (err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	key := object.Key(p, r.ID, r.Base)
	switch found, known := c.corrupt.get(key); {
	case found.err != nil && time.Since(found.at) < corruptPause:
		err = found.err
	case known || whole && c.readBack.take(r.Size()):
		err = c.readWhole(ctx, p, r)
		c.corrupt.note(key, err)
	default:
		_, err = object.ReadFooter(ctx, c.o.Bucket, p, r)
	}
	if err == nil || object.Damaged(err) {
		c.noteAnswer()
	}
	if object.Damaged(err) {
		return &lostObject{r, err}
	}
	return err
}

func (c *Custodian) noteAnswer() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answered = time.Now()
}

// readWhole takes one request for a small object, since a store charges by requests.
func (c *Custodian) readWhole(ctx context.Context, p protocol.TopicIDPartition, r object.Range) error {
	if r.CheckSizes() != nil || r.Size() > object.BlockSize {
		return object.Verify(ctx, c.o.Bucket, p, r)
	}
	key, content := object.Key(p, r.ID, r.Base), make([]byte, r.Size())
	if err := object.Get(ctx, c.o.Bucket, key, 0, content); err != nil {
		return object.WithKey("read", key, err)
	}
	return object.Verify(ctx, bucket.Downloaded{Data: content}, p, r)
}

// allowance is a token bucket of bytes. Its zero value is full.
type allowance struct {
	mu   sync.Mutex
	used float64
	at   time.Time
}

func (a *allowance) take(bytes int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	a.used, a.at = max(0, a.used-now.Sub(a.at).Seconds()*readBackBytesPerSecond), now
	if a.used+float64(bytes) > readBackBurst {
		return false
	}
	a.used += float64(bytes)
	return true
}
