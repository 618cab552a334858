// Package bucket stores immutable objects under keys, in an S3-compatible store, at Azure or Google, or in
// a directory.
package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// Bucket is the part of a store that belongs to one cluster: its keys are relative to the prefix in
// the store's URL, and use "/" as the separator. Its methods block and are safe for concurrent use.
//
// The buckets of Open give each request a deadline, and retry transient failures a few times. A Put or
// Delete that fails may still take effect, even much later. No method uses the caller's body or
// buffer after it has returned.
type Bucket interface {
	// Put stores the first size bytes of body. When it returns nil, the object is durable and whole.
	Put(ctx context.Context, key string, body io.ReaderAt, size int64) error
	// Get fills p with the object's bytes from position on. It fails with ErrNotFound, or with ErrShort
	// if the object ends earlier.
	Get(ctx context.Context, key string, position int64, p []byte) error
	// List calls visit for each object whose key begins with prefix, in no particular order, and stops
	// at visit's first error.
	List(ctx context.Context, prefix string, visit func(Info) error) error
	// Delete removes the objects, in no particular order. A missing one is no error. An object that the store
	// refuses to delete does not keep the others: Delete goes on, and then fails with ErrUndeletable.
	Delete(ctx context.Context, keys []string) error
}

// Checksummed is a body of Put that knows its checksum, which spares a pass over its bytes.
type Checksummed struct {
	io.ReaderAt
	CRC32C uint32 // of the bytes that Put stores
}

// Info describes an object.
type Info struct {
	Key      string
	Size     int64
	Modified time.Time // by the store's clock
}

var (
	// ErrNotFound says that the store works and has no object under the key.
	ErrNotFound = errors.New("object not found")
	// ErrShort says that an object is shorter than the bytes that were asked for.
	ErrShort = errors.New("object is too short")
	// ErrKept says that a guarded bucket has deleted only some of the objects, and keeps the others on purpose.
	ErrKept = errors.New("the deletion is postponed")
	// ErrUndeletable says that the store has refused to delete some of the objects, for example because of a lease or
	// a legal hold. The others are gone.
	ErrUndeletable = errors.New("the store refuses to delete an object")
)

// Op names a kind of request.
type Op string

// The operations of a Bucket.
const (
	OpPut    Op = "put"
	OpGet    Op = "get"
	OpList   Op = "list"
	OpDelete Op = "delete"
)

// ValidKey reports whether every store can hold the key: none of its "/"-separated elements is empty
// or begins with a dot. List skips whatever else is in the store.
func ValidKey(key string) bool {
	for element := range strings.SplitSeq(key, "/") {
		if element == "" || element[0] == '.' {
			return false
		}
	}
	return true
}

// PutBytes stores data under key.
func PutBytes(ctx context.Context, b Bucket, key string, data []byte) error {
	return b.Put(ctx, key, bytes.NewReader(data), int64(len(data)))
}

// ReadAll returns the object that List described. It allocates info.Size bytes, so the caller checks
// that size first.
func ReadAll(ctx context.Context, b Bucket, info Info) ([]byte, error) {
	data := make([]byte, info.Size)
	if err := b.Get(ctx, info.Key, 0, data); err != nil {
		return nil, err
	}
	return data, nil
}

// Downloaded serves the bytes of one object, under any key, to code that only calls Get.
type Downloaded struct {
	Bucket
	Data []byte
}

// Get implements Bucket.
func (d Downloaded) Get(_ context.Context, _ string, position int64, p []byte) error {
	if position+int64(len(p)) > int64(len(d.Data)) {
		return ErrShort
	}
	copy(p, d.Data[position:])
	return nil
}

// Each is List for a visitor that cannot fail. Its error names the prefix.
func Each(ctx context.Context, b Bucket, prefix string, visit func(Info)) error {
	err := b.List(ctx, prefix, func(info Info) error {
		visit(info)
		return nil
	})
	if err != nil {
		return fmt.Errorf("list %s: %w", prefix, err)
	}
	return nil
}

// ListAll returns the objects under a prefix that has few enough to hold in memory.
func ListAll(ctx context.Context, b Bucket, prefix string) (all []Info, _ error) {
	err := b.List(ctx, prefix, func(info Info) error {
		all = append(all, info)
		return nil
	})
	return all, err
}
