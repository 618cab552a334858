package iceberg

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/url"
	"strings"
	"sync/atomic"

	"ottla/internal/storage/bucket"
	"ottla/log"
	"ottla/log/vfs"
)

// sparingBucket keeps the data files of tables from filling the disk of a directory store, which the logs may share.
// They may use half of what producers must leave free, so that a table catches up and retention goes on. The other
// half is for commits, and for the metadata log, without which no table can be disabled or dropped.
type sparingBucket struct {
	bucket.Bucket
	fs      vfs.FS
	dir     string
	minFree *atomic.Int64
	writing atomic.Int64 // bytes
}

// tableBucket returns the store as tables use it, and for a directory export.Options.Room and Options.Spare.
func (p *Parts) tableBucket() (_ bucket.Bucket, room, spare func() int64) {
	b, c := p.objects.Guarded, p.objects.Config
	if u, err := url.Parse(c.URL); err == nil && u.Scheme == "file" {
		sparing := &sparingBucket{Bucket: b, fs: c.FS, dir: u.Path, minFree: p.MinFree}
		return sparing, sparing.room, sparing.spare
	}
	return b, nil, nil
}

func (b *sparingBucket) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if strings.HasSuffix(key, ".parquet") {
		defer b.writing.Add(-size)
		if b.writing.Add(size) > b.room() {
			return fmt.Errorf("the disk of %s is too full for the table's files. "+
				"Grow the volume, or set the topic's ottla.iceberg.mode to disabled, which lets retention delete "+
				"records that the table lacks. `ottla table drop` then frees the table's own space", b.dir)
		}
	}
	return b.Bucket.Put(ctx, key, body, size)
}

func (b *sparingBucket) room() int64 {
	return b.freeAbove(func(minFree, _ int64) int64 { return minFree / 2 })
}

// spare leaves producers 5 % of the disk above the point at which they are refused.
func (b *sparingBucket) spare() int64 {
	return b.freeAbove(func(minFree, total int64) int64 { return minFree + total/20 })
}

func (b *sparingBucket) freeAbove(reserve func(minFree, total int64) int64) int64 {
	space, err := b.fs.Space(b.dir)
	if err != nil || space.Total == 0 { // some mounts report no size, and the write explains a missing store
		return math.MaxInt64
	}
	minFree := b.minFree.Load()
	if minFree < 0 {
		minFree = log.DefaultFreeMin(space.Total)
	}
	return space.Free - reserve(minFree, space.Total)
}
