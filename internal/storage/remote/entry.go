package remote

import (
	"context"
	"fmt"
	"iter"
	"sort"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/eviction"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// Values of source.block that are no index.
const (
	footerOnly = -1
	// wholeObject is a small object, whose only block comes with the footer in one request.
	wholeObject = -2
)

// source names the bytes that one request loads.
type source struct {
	partition protocol.TopicIDPartition
	object    object.Range
	block     int
	extent    object.Block // of a block with a parent
	parent    *entry       // the footer of a block, pinned by it; nil for footerOnly and wholeObject
}

type entryKey struct {
	partition protocol.TopicIDPartition
	id        object.ID
	block     int
}

func (s *source) key() entryKey { return entryKey{s.partition, s.object.ID, s.block} }

// footerSource returns what must be loaded to know the footer of r.
func footerSource(p protocol.TopicIDPartition, r *object.Range) source {
	if r.Size() <= object.BlockSize {
		return source{partition: p, object: *r, block: wholeObject}
	}
	return source{partition: p, object: *r, block: footerOnly}
}

// size returns the bytes that the load requests.
func (s *source) size() int64 {
	switch s.block {
	case footerOnly:
		return int64(s.object.FooterSize)
	case wholeObject:
		return s.object.Size()
	}
	return int64(s.extent.Size)
}

// cost returns the memory that its entry needs. A footer is in memory twice while it is decoded.
func (s *source) cost() int64 {
	n := bufferSize(s.size()) + s.size()/indexInterval*16 + entryOverhead
	if s.block < 0 {
		n += int64(s.object.FooterSize) * 3 / 2
	}
	return n
}

// entry is a footer or a block in the cache. Cache.mu guards it; content is fixed while it is pinned.
type entry struct {
	source
	content
	ready   chan struct{}
	pending *log.PendingError

	loaded     bool
	err        error
	ahead      bool  // no read has asked for it
	unfinished bool  // its latest reader stopped in the middle
	charge     int64 // bytes reserved
	pins       int
	touched    time.Time
	eviction.Place

	stream stream
}

// content is the result of a load.
type content struct {
	footer *object.Footer // without Producers
	buffer []byte
	data   []byte // the batches, in buffer
	index  []boundary
	// hasOmitted says that consumers get no record of some batch.
	hasOmitted bool
}

// boundary is the start of a batch in a block. The batches before it end at or below offset.
type boundary struct {
	offset   protocol.Offset
	position int
}

const (
	indexInterval = 16 << 10
	entryOverhead = 768 // the bookkeeping of an entry, in bytes
)

func newEntry(s source) *entry {
	e := &entry{source: s, ready: make(chan struct{})}
	e.pending = &log.PendingError{Ready: e.ready}
	return e
}

// blockSource returns block i of the object whose footer e is.
func (e *entry) blockSource(i int) source {
	return source{partition: e.partition, object: e.object, block: i, extent: e.footer.Blocks[i], parent: e}
}

func (e *entry) abandoned(now time.Time) bool { return now.Sub(e.touched) >= abandonTime }

// fetch gets and checks the entry's bytes, without a lock. After an error the buffer is not reused, in
// case the store's client is still writing to it.
func (e *entry) fetch(ctx context.Context, b bucket.Bucket) (c content, err error) {
	if e.block == footerOnly {
		if c.footer, err = object.ReadFooter(ctx, b, e.partition, e.object); err == nil {
			c.footer.Producers = nil
		}
		return c, err
	}
	key := object.Key(e.partition, e.object.ID, e.object.Base)
	if c, err = e.fetchBlock(ctx, b, key); err != nil {
		return content{}, object.WithKey("read", key, err)
	}
	return c, nil
}

func (e *entry) fetchBlock(ctx context.Context, b bucket.Bucket, key string) (c content, err error) {
	if err := e.object.CheckSizes(); err != nil {
		return c, err
	}
	c.buffer = takeBuffer(e.size())
	if err := object.Get(ctx, b, key, e.extent.Position, c.buffer); err != nil {
		return c, err
	}
	if e.block != wholeObject {
		c.footer, c.data = e.parent.footer, c.buffer
		return c, c.check(e.block)
	}
	c.data = c.buffer[:e.object.DataSize]
	if c.footer, err = object.ParseFooter(c.buffer[len(c.data):], e.partition, e.object); err != nil {
		return c, err
	}
	c.footer.Producers = nil
	return c, c.check(0) // fails if the object has several blocks, which no writer gives one so small
}

// check verifies that data is block i, and indexes it.
func (c *content) check(i int) error {
	c.index = append(make([]boundary, 0, len(c.data)/indexInterval+1), boundary{})
	return c.footer.CheckBlock(i, c.data, func(h *batch.Header, position int) {
		if position-c.index[len(c.index)-1].position >= indexInterval {
			c.index = append(c.index, boundary{h.BaseOffset, position})
		}
		c.hasOmitted = c.hasOmitted || h.IsOmitted()
	})
}

// batches yields the position and header of each batch from the one at position on.
func (c *content) batches(position int) iter.Seq2[int, *batch.Header] {
	return func(yield func(int, *batch.Header) bool) {
		var h batch.Header
		// check has parsed every header, so only the end of the data stops the walk.
		for ; position < len(c.data) && batch.ParseHeader(c.data[position:], &h) == nil; position += h.Size() {
			if !yield(position, &h) {
				return
			}
		}
	}
}

// find returns the position of the first batch that ends after offset, or the size of the data.
func (c *content) find(offset protocol.Offset) int {
	i := sort.Search(len(c.index), func(i int) bool { return c.index[i].offset > offset })
	for position, h := range c.batches(c.index[max(i-1, 0)].position) {
		if h.NextOffset() > offset {
			return position
		}
	}
	return len(c.data)
}

// buffers holds full-sized buffers for reuse, which spares clearing and collecting one for each block.
var buffers = sync.Pool{New: func() any { return new([object.BlockSize]byte) }}

func bufferSize(n int64) int64 {
	if n > object.BlockSize*2/3 {
		return max(n, object.BlockSize)
	}
	return n
}

func takeBuffer(n int64) []byte {
	if bufferSize(n) == object.BlockSize {
		return buffers.Get().(*[object.BlockSize]byte)[:n]
	}
	return make([]byte, n)
}

func freeBuffer(b []byte) {
	if cap(b) == object.BlockSize {
		buffers.Put((*[object.BlockSize]byte)(b[:cap(b)]))
	}
}

var errUnreadable = protocol.Errorf(kerr.KafkaStorageError, "cannot read from tiered storage")

// storageError makes err KAFKA_STORAGE_ERROR for clients.
func storageError(err error) error { return fmt.Errorf("%w: %w", errUnreadable, err) }
