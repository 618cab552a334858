package copier

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"ottla/protocol"
)

// Store puts batches into shared objects, and returns what the log is to hold in their place. See write.Writer.Store.
type Store func(ctx context.Context, to protocol.TopicIDPartition, batches []byte) ([]byte, error)

// uploadFetches is how many full responses may be uploading before no diskless partition is fetched.
const uploadFetches = 4

// uploads is the batches of diskless topics between their fetch and their append.
type uploads struct {
	store Store
	bytes atomic.Int64
}

// UseStore has the records of diskless topics go through s. It must be called before Run.
func (c *Copier) UseStore(s Store) { c.uploads.store = s }

func (c *Copier) uploadsFull() bool {
	return c.uploads.bytes.Load() > uploadFetches*int64(c.fetchBytes.Load())
}

// upload takes over a reply that has records for a diskless topic, and reports whether it did. Neither the lane nor
// the partition's lock waits for the store, so all partitions share its objects and other topics go on.
func (l *lane) upload(ctx context.Context, a ask, r reply) bool {
	c, p := l.copier, a.p
	if len(r.data) == 0 || c.uploads.store == nil || !p.log.Diskless() {
		return false
	}
	if r.data = p.beginUpload(a.query, r); len(r.data) == 0 {
		return false
	}
	r.data = bytes.Clone(r.data) // or it would keep the whole response
	c.uploads.bytes.Add(int64(len(r.data)))
	l.uploading.Go(func() {
		var err error
		if r.pointers, err = c.uploads.store(ctx, p.id, r.data); err == nil {
			p.take(l, a.query, r, time.Now())
		}
		p.mu.Lock()
		if p.uploading = false; err != nil && ctx.Err() == nil {
			p.fail(fmt.Errorf("cannot write the copy: %w", err), time.Now())
		}
		p.mu.Unlock()
		c.uploads.bytes.Add(-int64(len(r.data)))
		c.wake()
	})
	return true
}

// beginUpload returns the batches that take would append. If there are any, the partition waits for them.
func (p *partition) beginUpload(q query, r reply) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.err != nil || p.uploading || !p.fetchable() || p.frozen() || q != p.cursor.query() ||
		q.stage != copying && q.stage != resuming {
		return nil
	}
	next, err := continuation(r.data, p.cursor.end)
	if err != nil {
		return nil // take meets it too
	}
	p.uploading = len(next.batches) > 0
	return next.batches
}
