package log

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/log/segment"
)

const (
	// leastPrefetchBytes is the smallest range that is worth asking the page cache about.
	leastPrefetchBytes = 64 << 10
	// maxReadAheadBytes bounds how far past a range the next one is read.
	maxReadAheadBytes = 16 << 20

	// prefetchWorkers is how many segments of a directory are read at a time.
	prefetchWorkers = 4
	// maxPrefetches bounds a directory's queue, and read-ahead may take half of it. Beyond that a consumer's
	// range is read from the disk when it is sent.
	maxPrefetches = 256
)

// prefetch starts to read r, the range found, if the page cache lacks it, and then twice as much for the
// consumer's next fetches. The result is ReadResult.Prefetched.
func (q *logReader) prefetch(r *Range) <-chan struct{} {
	s := q.segment
	p := &q.log.dir().disk.prefetcher
	if r.Size < leastPrefetchBytes || r.Source.Buffered(r.Position) || p.useless() {
		return nil
	}
	if s == q.log.active() && s.Size()-r.Position <= cachedTail && r.Source.WrittenToCache(r.Position) {
		return nil
	}
	wanted := segment.Span{From: r.Position, To: r.Position + int64(r.Size)}
	// The margin holds the batch header that the next fetch reads to find its end.
	ahead := min(2*wanted.Size(), maxReadAheadBytes) + leastPrefetchBytes
	next := segment.Span{From: wanted.To, To: min(wanted.To+ahead, s.Size())}
	if s.Cached(r.Source, segment.Span{From: wanted.From, To: next.To}) {
		return nil
	}
	done := p.start(s, r, fetchWork)
	p.add(prefetch{s, next, nil, fetchWork})
	return done
}

// Prefetch starts to read r, a range from Read, if the page cache lacks it. The channel is closed when that is done.
// It is nil if the caller has no reason to wait.
func (l *Log) Prefetch(r *Range) <-chan struct{} {
	segs, p := *l.segments.Load(), &l.dir().disk.prefetcher
	i := segmentAt(segs, r.Next-1)
	if i < 0 || r.Size < leastPrefetchBytes || p.useless() {
		return nil
	}
	return p.start(segs[i], r, catchUpWork)
}

// start begins to read a range of s that a reader waits for. It returns nil if that is cached, or the queue is full.
func (p *prefetcher) start(s *segment.Segment, r *Range, class workClass) <-chan struct{} {
	span := segment.Span{From: r.Position, To: r.Position + int64(r.Size)}
	if s.Cached(r.Source, span) {
		return nil
	}
	done := make(chan struct{})
	if !p.add(prefetch{s, span, done, class}) {
		return nil
	}
	return done
}

// beyondReadAhead is farther, in bytes, than the kernel reads ahead by itself.
const beyondReadAhead = 16 << 20

// ReadAhead is for a reader that goes through old records once, such as a follower that catches up. It
// starts to read what follows r, a range from Read, and evicts what precedes it. Records that other readers
// keep in the page cache stay there. It tells them by the records far ahead, which it has not read itself.
func (l *Log) ReadAhead(r *Range) {
	segs := *l.segments.Load()
	i := segmentAt(segs, r.Next-1)
	if i < 0 || r.Source.Buffered(r.Position) {
		return
	}
	s, size := segs[i], int64(r.Size)
	next := segment.Span{From: r.Position + size, To: min(r.Position+2*size+leastPrefetchBytes, s.Size())}
	missing := !s.Cached(r.Source, next)
	p := &l.dir().disk.prefetcher
	if p.cancelReadAhead(s, r.Position); missing && !p.useless() {
		p.add(prefetch{s, next, nil, catchUpWork})
	}
	far := min(next.From+beyondReadAhead, s.Size())
	if missing || !s.Cached(r.Source, segment.Span{From: far - 1, To: far}) {
		r.Source.Evict(segment.Span{From: max(0, r.Position-2*size), To: r.Position})
	}
}

// prefetch is a span to read into the page cache. It pins no file.
type prefetch struct {
	segment *segment.Segment
	span    segment.Span
	done    chan struct{} // nil for read-ahead, which no fetch waits for
	class   workClass
}

// pieceAt returns the piece that begins at a position, and ends by a multiple of size. For a large fetch it is whole
// even if the span ends inside it, so that one read serves the next fetch too.
func (j prefetch) pieceAt(at, size int64) segment.Span {
	end := at - at%size + size
	if j.class == maintenanceWork || j.span.Size() < size/4 || end > j.segment.Size() {
		end = min(end, j.span.To)
	}
	return segment.Span{From: at, To: end}
}

// prefetcher reads old records of one directory into the page cache, so that no connection waits for
// the disk and a backfill keeps the disk's queue short. Its workers exist only while there is something
// to read.
type prefetcher struct {
	disk       *scheduler
	inVain     atomic.Int32 // pieces in a row that were not in the page cache after they had been read
	lastInVain atomic.Int64 // when the last of them was read, on the flusher's clock

	mu      sync.Mutex
	queue   []prefetch
	reading []*segment.Segment // one for each worker
}

// useless reports whether the file system seems to keep no records in the page cache. The kernel may only have been
// short of memory, so one piece says little, and the prefetcher tries again after a while.
func (p *prefetcher) useless() bool {
	const enough, pause = 16, time.Minute
	return p.inVain.Load() >= enough && p.disk.now()-time.Duration(p.lastInVain.Load()) < pause
}

func (p *prefetcher) readInVain() {
	p.lastInVain.Store(int64(p.disk.now()))
	p.inVain.Add(1)
}

// add returns false if the queue is full.
func (p *prefetcher) add(job prefetch) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case len(p.reading) < prefetchWorkers && !slices.Contains(p.reading, job.segment):
		p.reading = append(p.reading, job.segment)
		go p.work(job)
	case job.class == catchUpWork && job.done != nil: // each follower has one, and consumers may have hundreds
		p.queue = slices.Insert(p.queue, 0, job)
	case len(p.queue) >= maxPrefetches, job.done == nil && len(p.queue) >= maxPrefetches/2:
		return false
	default:
		p.queue = append(p.queue, job)
	}
	return true
}

// cancelReadAhead drops queued read-ahead from a position on, because its reader has come first.
func (p *prefetcher) cancelReadAhead(s *segment.Segment, from int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = slices.DeleteFunc(p.queue, func(j prefetch) bool {
		return j.done == nil && j.segment == s && j.span.From == from
	})
}

func (p *prefetcher) work(job prefetch) {
	for more := true; more; job, more = p.next(job) {
		p.disk.dir.metrics().prefetched(p.read(job))
		if job.done != nil {
			close(job.done)
		}
	}
}

// next gives a worker the job after the one that it has finished: one that a fetch waits for, else
// read-ahead. Only one worker reads a segment, or a consumer's reads would compete with each other.
func (p *prefetcher) next(finished prefetch) (job prefetch, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reading = slices.DeleteFunc(p.reading, func(s *segment.Segment) bool { return s == finished.segment })
	free := func(j prefetch) bool { return !slices.Contains(p.reading, j.segment) }
	i := slices.IndexFunc(p.queue, func(j prefetch) bool { return j.done != nil && free(j) })
	if i < 0 {
		i = slices.IndexFunc(p.queue, free)
	}
	if i < 0 {
		return prefetch{}, false
	}
	job = p.queue[i]
	p.queue, p.reading = slices.Delete(p.queue, i, i+1), append(p.reading, job.segment)
	return job, true
}

// read reads the pieces of a job that the page cache lacks, each in a turn, and returns their size. After an error it
// gives up: the reader then meets the error itself, and reports it.
func (p *prefetcher) read(job prefetch) (bytes int64) {
	var err error
	for at := job.span.From; at < job.span.To && err == nil; {
		piece := job.pieceAt(at, p.disk.piece())
		at = piece.To
		if isCached(job.segment, piece) {
			continue
		}
		p.disk.inTurn(job.class, func() int64 {
			var missed bool
			if missed, err = job.segment.Prefetch(piece); !missed || err != nil {
				return 0
			}
			p.inVain.Store(0)
			bytes += piece.Size()
			return piece.Size()
		})
	}
	if errors.Is(err, errors.ErrUnsupported) {
		p.readInVain()
	}
	return bytes
}

// isCached is also true for a segment that cannot be opened, because nothing can be read ahead then.
func isCached(s *segment.Segment, span segment.Span) bool {
	file, err := s.Acquire()
	if err != nil {
		return true
	}
	defer file.Release()
	return s.Cached(file, span)
}
