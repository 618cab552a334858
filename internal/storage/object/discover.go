package object

// This file describes objects without the catalog.

import (
	"context"

	"ottla/internal/storage/bucket"
	"ottla/log/batch"
	"ottla/protocol"
)

// usualFooterSize is enough for most footers, which then take one request.
const usualFooterSize = 4 << 10

// Discover reads the footer of an object that a listing has shown. Its errors are those of ReadFooter.
func Discover(ctx context.Context, b bucket.Bucket, info bucket.Info) (f *Footer, err error) {
	defer nameKey(&err, info.Key)
	if info.Size < tailSize {
		return nil, corrupt("it has only %d bytes", info.Size)
	}
	raw := make([]byte, min(info.Size, usualFooterSize))
	if err := Get(ctx, b, info.Key, info.Size-int64(len(raw)), raw); err != nil {
		return nil, err
	}
	size := int64(be.Uint32(raw[len(raw)-tailSize:]))
	if size > min(info.Size, maxFooterSize) {
		return nil, corrupt("it ends without a footer")
	}
	if size > int64(len(raw)) {
		raw = make([]byte, size)
		if err := Get(ctx, b, info.Key, info.Size-size, raw); err != nil {
			return nil, err
		}
	}
	if f, err = decodeFooter(raw[int64(len(raw))-size:]); err != nil {
		return nil, err
	}
	if key := Key(f.Partition, f.ID, f.Base); key != info.Key || f.Size() != info.Size {
		return nil, corrupt("it has %d bytes, and the footer of %s with %d", info.Size, key, f.Size())
	}
	return f, nil
}

// Lost returns the range that stands for offsets whose objects are lost and unknown. No cluster has
// generation 0, so every reader finds its object missing. It is not empty, or readers would skip it.
// newestMs is the time from which retention counts.
func Lost(base, next protocol.Offset, lastEpoch protocol.LeaderEpoch, newestMs int64) Range {
	return Range{
		ID: ID{Sequence: int64(next)}, Base: base, Next: next, LastEpoch: lastEpoch,
		DataSize: batch.HeaderSize, FooterSize: headSize + tailSize, MaxTimestamp: newestMs, UploadedMs: newestMs,
	}
}
