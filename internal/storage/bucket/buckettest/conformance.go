package buckettest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ottla/internal/storage/bucket"
)

// CheckConformance tests what bucket.Bucket promises. It needs an empty bucket, and leaves it empty.
func CheckConformance(t *testing.T, b bucket.Bucket) {
	c := conformance{t, b}
	c.wantKeys("")
	c.ranges()
	c.failedPuts()
	c.prefixes()
	c.pages()
	c.wantKeys("")
}

type conformance struct {
	*testing.T
	bucket.Bucket
}

func (c conformance) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c conformance) put(key string, data []byte) {
	c.Helper()
	c.must(bucket.PutBytes(c.Context(), c, key, data))
}

func (c conformance) wantKeys(prefix string, want ...string) {
	c.Helper()
	var got []string
	c.must(c.List(c.Context(), prefix, func(info bucket.Info) error {
		got = append(got, info.Key)
		return nil
	}))
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		c.Errorf("List(%q) has %d keys, want %d: %q", prefix, len(got), len(want), got[:min(len(got), 10)])
	}
}

func (c conformance) ranges() {
	const size = 1<<20 + 17
	data := make([]byte, size+100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	c.put("a/large", []byte("replaced"))
	c.must(c.Put(c.Context(), "a/large", bytes.NewReader(data), size))
	c.put("a/empty", nil)
	for _, r := range []struct {
		key              string
		position, length int
		want             error
	}{
		{"a/large", 0, size, nil}, {"a/large", 0, 1, nil}, {"a/large", 1000, 300_000, nil},
		{"a/large", size - 1, 1, nil}, {"a/large", size, 0, nil}, {"a/large", 0, 0, nil}, {"a/empty", 0, 0, nil},
		{"a/large", 0, size + 1, bucket.ErrShort}, {"a/large", size - 1, 2, bucket.ErrShort},
		{"a/large", size, 1, bucket.ErrShort}, {"a/large", size + 10, 1, bucket.ErrShort},
		{"a/empty", 0, 1, bucket.ErrShort},
		{"a/none", 0, 1, bucket.ErrNotFound}, {"a/none", 0, 0, bucket.ErrNotFound}, {"b/c/d", 5, 1, bucket.ErrNotFound},
	} {
		p := make([]byte, r.length)
		if err := c.Get(c.Context(), r.key, int64(r.position), p); !errors.Is(err, r.want) {
			c.Errorf("Get %+v: %v", r, err)
		} else if err == nil && !bytes.Equal(p, data[r.position:][:r.length]) {
			c.Errorf("Get %+v returned other bytes", r)
		}
	}
	c.must(c.List(c.Context(), "a/", func(info bucket.Info) error {
		got, err := bucket.ReadAll(c.Context(), c, info)
		want := map[string][]byte{"a/large": data[:size]}[info.Key]
		if !bytes.Equal(got, want) || info.Modified.IsZero() {
			c.Errorf("%+v has %d bytes, want %d", info, len(got), len(want))
		}
		return err
	}))
	c.must(c.Delete(c.Context(), []string{"a/large", "a/none", "a/empty", "b/c/d"}))
	if err := c.Get(c.Context(), "a/large", 0, make([]byte, 1)); !errors.Is(err, bucket.ErrNotFound) {
		c.Errorf("Get after Delete: %v", err)
	}
	c.must(c.Delete(c.Context(), []string{"a/large"}))
	c.must(c.Delete(c.Context(), nil))
}

func (c conformance) failedPuts() {
	if err := c.Put(c.Context(), "short", strings.NewReader("abc"), 4); err == nil {
		c.Error("Put took a body that is too short")
	}
	for _, key := range []string{"", "/a", "a/", "a//b", "../a", "a/.b"} {
		if err := bucket.PutBytes(c.Context(), c, key, nil); err == nil {
			c.Errorf("Put took the key %q", key)
		}
	}
	ctx, cancel := context.WithCancel(c.Context())
	cancel()
	if err := bucket.PutBytes(ctx, c, "canceled", nil); !errors.Is(err, context.Canceled) {
		c.Errorf("Put with a canceled context: %v", err)
	}
	c.wantKeys("")
}

func (c conformance) prefixes() {
	keys := []string{"t/1/a", "t/1/b c+d=%41", "t/10/a", "t/2/x/y", "t-1", "u"}
	for _, key := range keys {
		c.put(key, []byte(key))
	}
	for _, prefix := range []string{"", "t", "t/", "t/1", "t/1/", "t/1/a", "t/1/b ", "t/3/", "u/", "v"} {
		c.wantKeys(prefix, slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
			return !strings.HasPrefix(key, prefix)
		})...)
	}
	visits, stop := 0, errors.New("stop")
	if err := c.List(c.Context(), "", func(bucket.Info) error { visits++; return stop }); err != stop || visits != 1 {
		c.Errorf("List returned %v after %d visits, want the error of the first", err, visits)
	}
	c.must(c.Delete(c.Context(), keys))
}

// pages needs more than one request for its list and for its delete.
func (c conformance) pages() {
	var keys []string
	for i := range 1100 {
		keys = append(keys, fmt.Sprintf("many/%d/%d", i%11, i))
		c.put(keys[i], []byte{1})
	}
	c.wantKeys("many/", keys...)
	c.must(c.Delete(c.Context(), keys))
}
