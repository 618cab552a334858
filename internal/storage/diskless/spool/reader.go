package spool

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ottla/internal/storage/bucket"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// readAhead is how much a Reader asks the store for, since a partition's next batches often follow.
const readAhead = 1 << 20

// CorruptionError says that the store works, and lacks a batch or has a corrupt one.
type CorruptionError struct{ Err error }

func (e *CorruptionError) Error() string { return e.Err.Error() }
func (e *CorruptionError) Unwrap() error { return e.Err }

// Reader resolves the pointer batches of one partition, for one job. Each method takes a pointer batch and the result
// of parsing it, and returns the checked original, which is valid until the next call.
type Reader struct {
	Requests int // that it has made

	s     *Spool
	queue *Queue
	batch []byte

	file   *file
	handle vfs.File // of file
	// suspect is the latest run that was corrupt in a file. Only the store can tell whether the disk is to blame.
	suspect *run

	// The latest answer of the store.
	object   batch.SharedObject
	position int32
	fetched  []byte
}

// NewReader returns a reader of q, which may be nil. The caller closes it.
func (s *Spool) NewReader(q *Queue) *Reader { return &Reader{s: s, queue: q} }

// Close closes the reader's scratch file.
func (r *Reader) Close() {
	if r.handle != nil {
		_ = r.handle.Close() // it was only read
	}
	r.file, r.handle = nil, nil
}

// Local returns the batch of an offset if the broker has it, or else nil. expected says that the spool is yet to get
// it, so that asking the store now would read it twice.
func (r *Reader) Local(o protocol.Offset, pointer []byte, p batch.Pointer) (b []byte, expected bool) {
	b, r.suspect = r.buffer(p), nil
	found, expected := r.fromQueue(b, o, pointer, p)
	if found || r.s.o.Cached(b, p.Object, p.Position) && batch.Resolve(b, pointer) == nil {
		return b, false
	}
	return nil, expected
}

func (r *Reader) buffer(p batch.Pointer) []byte {
	r.batch = slices.Grow(r.batch[:0], int(p.Size))[:p.Size]
	return r.batch
}

func (r *Reader) fromQueue(b []byte, o protocol.Offset, pointer []byte, p batch.Pointer) (found, expected bool) {
	if r.queue == nil {
		return false, false
	}
	r.s.mu.Lock()
	in := r.queue.find(o, p)
	if in == nil || in.memory == nil && in.file == nil {
		defer r.s.mu.Unlock()
		return false, in == nil || in.awaited()
	}
	f, at, skip := in.file, in.at, int64(p.Position-in.position)
	if f == nil {
		copy(b, (*in.memory)[skip:])
	}
	r.s.mu.Unlock()
	if f != nil {
		if err := r.readFile(f, at+skip, b); err != nil {
			r.blameScratch(in, err)
			return false, true
		}
	}
	if found = batch.Resolve(b, pointer) == nil; !found && f != nil {
		r.suspect = in
	}
	return found, false
}

func (r *Reader) readFile(f *file, at int64, b []byte) error {
	if r.file != f {
		r.Close()
		handle, err := r.s.o.FS.OpenReadOnly(f.name)
		if err != nil {
			return err
		}
		r.file, r.handle = f, handle
	}
	if n, err := r.handle.ReadAt(b, at); n < len(b) {
		return err
	}
	return nil
}

func (r *Reader) blameScratch(in *run, err error) {
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	if in.file != nil { // else it has been released, and its file may be gone
		r.s.pauseScratch(fmt.Errorf("read %s: %w", in.file.name, err))
		r.s.abandonScratch()
	}
}

// Fetch gets a batch from the store. Its error is a *CorruptionError, or the store's.
func (r *Reader) Fetch(ctx context.Context, pointer []byte, p batch.Pointer) ([]byte, error) {
	if r.object != p.Object || p.Position < r.position || int(p.Position-r.position+p.Size) > len(r.fetched) {
		err := r.get(ctx, p, min(max(p.Size, readAhead), p.ObjectSize-p.Position))
		if errors.Is(err, bucket.ErrShort) { // the object may end after this batch
			err = r.get(ctx, p, p.Size)
		}
		if absent(err) {
			return nil, &CorruptionError{err}
		}
		if err != nil {
			return nil, err
		}
	}
	b := r.buffer(p)
	copy(b, r.fetched[p.Position-r.position:])
	if err := batch.Resolve(b, pointer); err != nil {
		return nil, &CorruptionError{err}
	}
	if r.suspect != nil {
		r.blameScratch(r.suspect, errors.New("a batch is corrupt"))
	}
	return b, nil
}

func (r *Reader) get(ctx context.Context, p batch.Pointer, size int32) error {
	r.Requests++
	r.object, r.position, r.fetched = p.Object, p.Position, slices.Grow(r.fetched[:0], int(size))
	err := r.s.get(ctx, p.Object, p.Position, r.fetched[:size])
	if err == nil {
		r.fetched = r.fetched[:size]
	}
	return err
}
