package shared

import (
	"errors"
	"fmt"
	"time"

	"ottla/internal/storage/diskless/pool"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

var errClosed = errors.New("the node is shutting down")

// piece is one batch of a read.
type piece struct {
	stored  []byte
	next    protocol.Offset
	pointer bool
	extent  // of the original; of a batch that is stored inline only the size is set
	// A run is the batches of a read that follow each other in one object.
	runEnd    int32
	continues bool  // it is not the first of its run
	source    *span // pinned while the batch is copied
}

// rest returns the extent of p's run from p on.
func (p *piece) rest() extent { return extent{p.id, p.objectSize, interval{p.from, p.runEnd}} }

// appendPieces parses stored up to its first corrupt batch.
func appendPieces(pieces []piece, stored []byte) ([]piece, error) {
	for len(stored) > 0 {
		var h batch.Header
		if err := batch.ParseHeader(stored, &h); err != nil {
			return pieces, err
		}
		if h.Size() > len(stored) {
			return pieces, fmt.Errorf("the batch of offset %d is truncated", h.BaseOffset)
		}
		p := piece{stored: stored[:h.Size()], next: h.NextOffset(), pointer: h.Attributes.Pointer()}
		if p.to = int32(h.Size()); p.pointer {
			to, err := batch.ParsePointer(p.stored)
			if err != nil {
				return pieces, fmt.Errorf("offset %d: %w", h.BaseOffset, err)
			}
			p.extent = extent{to.Object, to.ObjectSize, interval{to.Position, to.Position + to.Size}}
		}
		pieces, stored = append(pieces, p), stored[h.Size():]
	}
	return pieces, nil
}

// findRuns joins pieces to runs of at most maxBytes. Markers and other writers' batches may lie between those of a run.
func findRuns(pieces []piece, maxBytes int64) {
	const maxBetween = 16
	for i := len(pieces) - 1; i >= 0; i-- {
		p := &pieces[i]
		p.runEnd = p.to
		for j := i + 1; j < min(len(pieces), i+maxBetween); j++ {
			if next := &pieces[j]; next.id == p.id {
				if next.from >= p.to && int64(next.runEnd-p.from) <= maxBytes {
					p.runEnd, next.continues = next.runEnd, true
				}
				break
			}
		}
	}
}

// Resolve implements log.Resolver. The range is a copy, which pins no object.
func (c *Cache) Resolve(stored []byte, cachedOnly bool) (log.Range, error) {
	pieces, err := appendPieces(make([]piece, 0, 8), stored)
	if len(pieces) == 0 { // otherwise the read that begins at the corrupt batch gets the error
		return log.Range{}, storageError(err)
	}
	findRuns(pieces, c.memory.maxSpans/windowShare)
	n, size, err := c.acquire(pieces, cachedOnly)
	if n == 0 {
		return log.Range{}, err
	}
	buffer := pool.Take(size)
	r := log.Range{Source: segment.NewMemoryHandle(*buffer, func() { c.releaseCopy(buffer) })}
	intact := 0
	for ; intact < n; intact++ {
		p := &pieces[intact]
		if err = p.copyTo((*buffer)[r.Size:][:p.size()]); err != nil {
			break
		}
		r.Size, r.Next = r.Size+int(p.size()), p.next
	}
	if err = c.finish(pieces[:n], intact, err); intact > 0 {
		return r, nil
	}
	if r.Source.Release(); cachedOnly {
		return log.Range{}, nil
	}
	return log.Range{}, err
}

// Preload implements log.Resolver.
func (c *Cache) Preload(stored []byte) {
	pieces, _ := appendPieces(nil, stored) // the read of a corrupt batch reports it
	findRuns(pieces, c.memory.maxSpans/windowShare)
	c.mu.Lock()
	defer c.unlock()
	if c.ctx.Err() == nil {
		c.readAhead(pieces, time.Now())
	}
}

func (p *piece) copyTo(dst []byte) error {
	if !p.pointer {
		copy(dst, p.stored)
		return nil
	}
	copy(dst, p.source.data[p.from-p.source.from:])
	return batch.Resolve(dst, p.stored)
}

// acquire pins the sources of the first n pieces, and reserves a copy of their size. It starts the
// loads of the other pieces. If n is 0, the error is that of Resolve.
func (c *Cache) acquire(pieces []piece, cachedOnly bool) (n int, size int64, err error) {
	c.mu.Lock()
	defer c.unlock()
	if c.ctx.Err() != nil {
		return 0, 0, storageError(errClosed)
	}
	now, full := time.Now(), false
	for ; n < len(pieces); n++ {
		p := &pieces[n]
		if p.pointer {
			if p.source = c.find(p.extent, now); p.source == nil || p.source.data == nil {
				break
			}
		}
		// A large batch must not wait for the copies of slow clients, which stay below this share.
		mayExceed := n == 0 && c.memory.copies <= c.memory.maxCopies/4*3
		if full = !mayExceed && c.memory.copies+pool.Capacity(size+p.size()) > c.memory.maxCopies; full {
			break
		}
		if size += p.size(); p.pointer {
			c.pin(p, now)
		}
	}
	switch {
	case n > 0:
		c.memory.copies += pool.Capacity(size)
	case cachedOnly:
	case full:
		if c.copyFreed == nil {
			c.copyFreed = make(chan struct{})
		}
		err = &log.PendingError{Ready: c.copyFreed}
	default:
		err = c.demand(&pieces[0], now)
	}
	if !cachedOnly {
		c.readAhead(pieces, now)
	}
	return n, size, err
}

func (c *Cache) pin(p *piece, now time.Time) {
	s := p.source
	s.pins++
	c.setDemanded(s)
	s.moveTo(&c.used, now)
	if p.to == s.to && !c.objects[s.id].popular {
		s.ReserveAtMost(now)
	} else {
		s.ReserveAtMost(now.Add(rereadTime))
	}
}

// finish ends the pins of a read. If corruption is not nil, it is about pieces[intact], and finish returns the
// error for that batch's readers.
func (c *Cache) finish(pieces []piece, intact int, corruption error) (err error) {
	c.mu.Lock()
	defer c.unlock()
	now := time.Now()
	for i := range pieces {
		if p := &pieces[i]; p.pointer {
			if c.unpin(p.source); i < intact {
				c.failure.read(p.extent)
			}
		}
	}
	if corruption != nil {
		p := &pieces[intact]
		if !p.source.removed {
			c.remove(p.source)
		}
		s := c.addSpan(p.extent) // the object's other batches stay readable
		c.fail(s, fmt.Errorf("%s: %w", Key(s.id), corruptError{corruption}), now)
		err = storageError(s.err)
	}
	c.admit(now)
	return err
}

func (c *Cache) releaseCopy(buffer *[]byte) {
	c.mu.Lock()
	defer c.unlock()
	c.memory.copies -= int64(cap(*buffer))
	pool.Free(buffer)
	c.wakeCopiers()
}

func (c *Cache) wakeCopiers() {
	if c.copyFreed != nil {
		close(c.copyFreed)
		c.copyFreed = nil
	}
}
