package shared

import (
	"context"
	"fmt"

	"ottla/internal/storage/bucket"
	"ottla/log/batch"
)

// Listing has the size in bytes of each shared object in the store.
type Listing map[batch.SharedObject]int64

// List lists the shared objects.
func List(ctx context.Context, b bucket.Bucket) (Listing, error) {
	sizes := Listing{}
	err := b.List(ctx, KeyPrefix, func(info bucket.Info) error {
		if object, ok := ParseKey(info.Key); ok {
			sizes[object] = info.Size
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", KeyPrefix, err)
	}
	return sizes, nil
}

// Has reports whether the pointer's object is listed, and has the right size.
func (l Listing) Has(p batch.Pointer) bool { return l[p.Object] == int64(p.ObjectSize) }
