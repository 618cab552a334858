package archive

// This file uploads several packs at a time, because one connection to a cloud store is slower than the producers.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
	"ottla/internal/storage/object"
)

const maxPackUploads = 4

// packBuffers has the *[]byte of uploaded packs.
var packBuffers = sync.Pool{New: func() any { return new([]byte) }}

// packBody reads the parts of a pack as one object, so that they need not be copied into order.
type packBody struct {
	parts [][]byte
	ends  []int64 // of each part in the object
	size  int64
	crc   uint32
}

func (b *packBody) add(part []byte, crc uint32) {
	b.crc = object.ConcatCRC(b.crc, crc, int64(len(part)))
	b.size += int64(len(part))
	b.parts, b.ends = append(b.parts, part), append(b.ends, b.size)
}

func (b *packBody) ReadAt(p []byte, at int64) (n int, _ error) {
	for i, _ := slices.BinarySearch(b.ends, at); n < len(p); i++ {
		if i == len(b.parts) {
			return n, io.EOF
		}
		unread := int(b.ends[i]-at) - n
		n += copy(p[n:], b.parts[i][len(b.parts[i])-unread:])
	}
	return n, nil
}

// startUpload takes over buffer, to which body refers. It returns the error of an earlier upload.
func (w *PackWriter) startUpload(ctx context.Context, key string, body *packBody, buffer []byte) error {
	if body.size > frame.MaxBytes {
		return fmt.Errorf("write %s: no reader would accept its %d bytes", key, body.size)
	}
	if err := w.awaitUploads(maxPackUploads - 1); err != nil {
		return err
	}
	result := make(chan error, 1)
	w.uploads = append(w.uploads, result)
	go func() {
		err := w.bucket.Put(ctx, key, bucket.Checksummed{ReaderAt: body, CRC32C: body.crc}, body.size)
		packBuffers.Put(new(buffer[:0]))
		result <- object.WithKey("write", key, err)
	}()
	return nil
}

// awaitUploads waits until at most so many uploads are running, and for all after a failure.
func (w *PackWriter) awaitUploads(running int) (err error) {
	for len(w.uploads) > running || (err != nil && len(w.uploads) > 0) {
		err = cmp.Or(err, <-w.uploads[0])
		w.uploads = w.uploads[1:]
	}
	return err
}
