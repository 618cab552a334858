package table

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"

	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
)

// maxObjectBytes bounds what a wrong size can make a read allocate.
const maxObjectBytes = 1 << 30

// ErrCorrupt says that a file does not have the content that was written.
var ErrCorrupt = errors.New("the file is corrupt")

// StateProperty is the property of a main table that has its state.Table as JSON.
const StateProperty = "ottla.state"

// Store is where tables are kept.
type Store struct {
	Bucket bucket.Bucket
	URL    string // of the bucket's root, from bucket.Config.ReaderURL
}

// Location returns the address of a key for Iceberg's readers, which do not decode percent signs.
func (s Store) Location(key string) string {
	root := strings.TrimRight(s.URL, "/")
	if decoded, err := url.PathUnescape(root); err == nil {
		root = decoded
	}
	if strings.ContainsAny(root, "?#") { // these would end the path of a URL
		root = strings.TrimPrefix(root, "file://")
	}
	return root + "/" + key
}

func hashOf(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:8])
}

func (s Store) read(ctx context.Context, o state.Object) ([]byte, error) {
	if o.Size <= 0 || o.Size > maxObjectBytes {
		return nil, fmt.Errorf("read %s: %w: its size is %d", o.Key, ErrCorrupt, o.Size)
	}
	content, err := bucket.ReadAll(ctx, s.Bucket, bucket.Info{Key: o.Key, Size: o.Size})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", o.Key, err)
	}
	return content, nil
}

// ReadVerified reads a file whose name has the hash of its content.
func (s Store) ReadVerified(ctx context.Context, o state.Object) ([]byte, error) {
	content, err := s.read(ctx, o)
	if err == nil && !strings.Contains(path.Base(o.Key), hashOf(content)) {
		return nil, fmt.Errorf("read %s: %w: its checksum is wrong", o.Key, ErrCorrupt)
	}
	return content, err
}

// Damaged reports whether a read failed in a way that a retry will not cure.
func Damaged(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, bucket.ErrNotFound) || errors.Is(err, bucket.ErrShort)
}
