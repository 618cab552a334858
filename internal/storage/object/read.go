package object

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"ottla/internal/storage/bucket"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

// Get fills p with the bytes of an object from position on, without checking them. An object that is too
// short is ErrCorrupt.
func Get(ctx context.Context, b bucket.Bucket, key string, position int64, p []byte) error {
	err := b.Get(ctx, key, position, p)
	if errors.Is(err, bucket.ErrShort) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}

// Damaged reports whether an error says that the store works, and that an object is missing or corrupt.
func Damaged(err error) bool {
	return errors.Is(err, bucket.ErrNotFound) || errors.Is(err, bucket.ErrShort) || errors.Is(err, ErrCorrupt)
}

// CheckSizes fails with ErrCorrupt if no object can have the sizes of r. It precedes allocations.
func (r *Range) CheckSizes() error {
	if r.DataSize < 0 || r.FooterSize < tailSize || r.FooterSize > maxFooterSize {
		return corrupt("the catalog lists %d bytes of batches and a footer of %d", r.DataSize, r.FooterSize)
	}
	return nil
}

// ReadFooter gets the footer of the object r with one request. Its errors name the key, and wrap
// bucket.ErrNotFound, ErrCorrupt, ErrVersion or the store's error.
func ReadFooter(ctx context.Context, b bucket.Bucket, p protocol.TopicIDPartition, r Range) (f *Footer, err error) {
	key := Key(p, r.ID, r.Base)
	defer nameKey(&err, key)
	if err := r.CheckSizes(); err != nil {
		return nil, err
	}
	raw := make([]byte, r.FooterSize)
	if err := Get(ctx, b, key, r.DataSize, raw); err != nil {
		return nil, err
	}
	return ParseFooter(raw, p, r)
}

func nameKey(err *error, key string) {
	*err = WithKey("read", key, *err)
}

// WithKey makes an error name the operation and its object, unless it is nil or the store has done so.
func WithKey(operation, key string, err error) error {
	if err == nil || strings.Contains(err.Error(), key) {
		return err
	}
	return fmt.Errorf("%s %s: %w", operation, key, err)
}

// ReadBlock gets and checks block i. It reuses the memory of buf. Its errors are those of ReadFooter.
func (f *Footer) ReadBlock(ctx context.Context, b bucket.Bucket, i int, buf []byte) (data []byte, err error) {
	key, k := Key(f.Partition, f.ID, f.Base), f.Blocks[i]
	defer nameKey(&err, key)
	data = slices.Grow(buf[:0], int(k.Size))[:k.Size]
	if err := Get(ctx, b, key, k.Position, data); err != nil {
		return nil, err
	}
	if err := f.CheckBlock(i, data, nil); err != nil {
		return nil, err
	}
	return data, nil
}

// CheckBlock fails with ErrCorrupt unless data is block i: whole batches in order, with the right CRC.
// visit, if not nil, is called for each batch with its position in data.
func (f *Footer) CheckBlock(i int, data []byte, visit func(h *batch.Header, position int)) error {
	k := f.Blocks[i]
	if len(data) != int(k.Size) || crc32.Checksum(data, castagnoli) != k.CRC {
		return corrupt("the CRC of the block with offsets %d to %d is wrong", f.BlockBase(i), k.Next-1)
	}
	var h batch.Header
	next := f.BlockBase(i)
	for at := 0; at < len(data); at += h.Size() {
		if err := parseNext(data[at:], next, i == 0 && at == 0, &h); err != nil {
			return corrupt("position %d: %v", k.Position+int64(at), err)
		}
		if next = h.NextOffset(); visit != nil {
			visit(&h, at)
		}
	}
	if next != k.Next {
		return corrupt("block %d ends at offset %d instead of %d", i, next, k.Next)
	}
	return nil
}

// parseNext decodes the header of the batch that b begins with, which must be whole and not begin below
// offset next. An object's first batch may, because DeleteRecords can put the log start inside a batch.
func parseNext(b []byte, next protocol.Offset, first bool, h *batch.Header) error {
	switch err := batch.ParseHeader(b, h); {
	case err != nil:
		return fmt.Errorf("no batch follows offset %d: %v", next-1, err)
	case h.Attributes.Pointer():
		return fmt.Errorf("the batch at offset %d is a pointer to a shared object", h.BaseOffset)
	case h.Size() > len(b):
		return fmt.Errorf("the batch at offset %d has only %d of its %d bytes", h.BaseOffset, len(b), h.Size())
	case h.LastOffset() < next, h.BaseOffset < next && !first:
		return fmt.Errorf("a batch begins at offset %d, before %d", h.BaseOffset, next)
	}
	return nil
}

// Verify reads the whole object r, one block at a time, and checks the footer, the producer snapshot and
// the CRC of every batch. Its errors are those of ReadFooter.
func Verify(ctx context.Context, b bucket.Bucket, p protocol.TopicIDPartition, r Range) error {
	f, err := ReadFooter(ctx, b, p, r)
	if err != nil {
		return err
	}
	return WithKey("read", Key(p, r.ID, r.Base), f.verify(ctx, b))
}

func (f *Footer) verify(ctx context.Context, b bucket.Bucket) error {
	if len(f.Producers) > 0 {
		if err := new(producer.State).Load(f.Producers); err != nil {
			return corrupt("%v", err)
		}
	}
	var data []byte
	for i, k := range f.Blocks {
		data = slices.Grow(data[:0], int(k.Size))[:k.Size]
		if err := Get(ctx, b, Key(f.Partition, f.ID, f.Base), k.Position, data); err != nil {
			return err
		}
		bad := protocol.NoOffset
		err := f.CheckBlock(i, data, func(h *batch.Header, position int) {
			if bad < 0 && !batch.CheckCRC(data[position:]) {
				bad = h.BaseOffset
			}
		})
		if err != nil {
			return err
		}
		if bad >= 0 {
			return corrupt("the CRC of the batch at offset %d is wrong", bad)
		}
	}
	return nil
}
