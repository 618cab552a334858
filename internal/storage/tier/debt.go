package tier

// This file keeps compaction and merging within the rate limits. A job cannot wait, so it runs at
// full speed, and the next one begins when the limits have paid for it.

import (
	"context"
	"io"
	"time"

	"ottla/internal/storage/bucket"
)

// rewriteDebt is the bytes that the rate limits have yet to pay for. Manager.mu guards it.
type rewriteDebt struct {
	copied    float64 // uploaded; Settings.CopyBytesPerSecond pays
	compacted float64 // downloaded and uploaded; Settings.CompactionBytesPerSecond pays
	paidAt    time.Time
}

func (d *rewriteDebt) owed() bool { return d.copied > 0 || d.compacted > 0 }

func (d *rewriteDebt) add(b *meteredBucket, compaction bool, s Settings, now time.Time) {
	d.pay(s, now)
	d.copied += float64(b.written)
	if compaction {
		d.compacted += float64(b.read + b.written)
	}
}

func (d *rewriteDebt) pay(s Settings, now time.Time) {
	seconds := max(0, now.Sub(d.paidAt).Seconds())
	rest := func(bytes, rate float64) float64 {
		if rate <= 0 {
			return 0
		}
		return max(0, bytes-rate*seconds)
	}
	d.copied, d.compacted = rest(d.copied, float64(s.CopyBytesPerSecond)), rest(d.compacted, s.CompactionBytesPerSecond)
	d.paidAt = now
}

// yieldTo lets an upload have the copy rate first, so that a rewrite never fills the local disk.
func (d *rewriteDebt) yieldTo(uploadBytes int64) {
	if d.copied > 0 {
		d.copied += float64(uploadBytes)
	}
}

// meteredBucket counts the bytes of one job's successful requests.
type meteredBucket struct {
	bucket.Bucket
	read, written int64
}

func (b *meteredBucket) Get(ctx context.Context, key string, position int64, p []byte) error {
	err := b.Bucket.Get(ctx, key, position, p)
	if err == nil {
		b.read += int64(len(p))
	}
	return err
}

func (b *meteredBucket) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	err := b.Bucket.Put(ctx, key, body, size)
	if err == nil {
		b.written += size
	}
	return err
}
