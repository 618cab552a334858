package node

import (
	"context"
	"fmt"
	"io"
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

// tableBucket returns the store as tables use it.
func (n *Node) tableBucket() bucket.Bucket {
	b, c := n.storage.store.Bucket, n.storage.bucket
	if u, err := url.Parse(c.URL); err == nil && u.Scheme == "file" {
		return &sparingBucket{Bucket: b, fs: c.FS, dir: u.Path, minFree: &n.configs.minFree}
	}
	return b
}

func (b *sparingBucket) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if strings.HasSuffix(key, ".parquet") {
		defer b.writing.Add(-size)
		if b.lacksRoom(b.writing.Add(size)) {
			return fmt.Errorf("the disk of %s is too full for the table's files, and retention waits for the table. "+
				"Grow the volume, or set the topic's ottla.iceberg.mode to disabled, which lets retention delete "+
				"records that the table lacks. `ottla storage drop-table` then frees the table's own space", b.dir)
		}
	}
	return b.Bucket.Put(ctx, key, body, size)
}

func (b *sparingBucket) lacksRoom(size int64) bool {
	space, err := b.fs.Space(b.dir)
	if err != nil || space.Total == 0 { // some mounts report no size, and the write explains a missing store
		return false
	}
	minFree := b.minFree.Load()
	if minFree < 0 {
		minFree = log.DefaultFreeMin(space.Total)
	}
	return space.Free-size < minFree/2
}
