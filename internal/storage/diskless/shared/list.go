package shared

import (
	"context"

	"ottla/internal/storage/bucket"
	"ottla/log/batch"
)

// Listing has the size in bytes of each shared object in the store.
type Listing map[batch.SharedObject]int64

// List lists the shared objects.
func List(ctx context.Context, b bucket.Bucket) (Listing, error) {
	sizes := Listing{}
	err := bucket.Each(ctx, b, KeyPrefix, func(info bucket.Info) {
		if object, ok := ParseKey(info.Key); ok {
			sizes[object] = info.Size
		}
	})
	return sizes, err
}

// Has reports whether the pointer's object is listed, and has the right size.
func (l Listing) Has(p batch.Pointer) bool { return l[p.Object] == int64(p.ObjectSize) }
