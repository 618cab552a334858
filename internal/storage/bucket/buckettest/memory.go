// Package buckettest has a bucket in memory for tests.
package buckettest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/storage/bucket"
)

// Call describes a call of a Bucket method. A Delete of several keys is one Call for each key.
type Call struct {
	Op       bucket.Op
	Key      string // the prefix of a List
	Position int64  // of a Get
	Size     int64  // of a Put or Get
}

// Hook runs without any lock held, so it may block. Its error becomes the call's error.
type Hook func(ctx context.Context, call Call) error

// Memory is a bucket.Bucket in memory. It starts no goroutine and is deterministic, so it works in a
// synctest bubble. It lists in descending order, to catch callers that expect sorted keys.
type Memory struct {
	mu            sync.Mutex
	objects       map[string]object
	calls         map[bucket.Op]int
	before, after Hook
}

type object struct {
	data     []byte // never modified
	modified time.Time
}

// NewMemory returns an empty bucket.
func NewMemory() *Memory {
	return &Memory{objects: map[string]object{}, calls: map[bucket.Op]int{}}
}

// Before sets the hook that runs before each call takes effect. It replaces the hook of Fail or Stall,
// and nil removes it.
func (m *Memory) Before(hook Hook) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.before = hook
}

// After sets the hook that runs after a call has taken effect. Its error stands for a lost response.
func (m *Memory) After(hook Hook) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.after = hook
}

// Fail makes the given operations, or all if none is given, fail with err. Fail(nil) ends that.
func (m *Memory) Fail(err error, ops ...bucket.Op) {
	m.Before(func(_ context.Context, call Call) error {
		if len(ops) == 0 || slices.Contains(ops, call.Op) {
			return err
		}
		return nil
	})
}

// Stall blocks the given operations, or all if none is given, until release is called or their
// context ends.
func (m *Memory) Stall(ops ...bucket.Op) (release func()) {
	released := make(chan struct{})
	m.Before(func(ctx context.Context, call Call) error {
		if len(ops) > 0 && !slices.Contains(ops, call.Op) {
			return nil
		}
		select {
		case <-released:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return sync.OnceFunc(func() { close(released) })
}

// Count returns how many calls of the operation have begun.
func (m *Memory) Count(op bucket.Op) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.calls[op]
}

// Keys returns the sorted keys that begin with prefix. Like Bytes, Set and Remove, it bypasses the
// hooks and the counts.
func (m *Memory) Keys(prefix string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.keys(prefix)
}

func (m *Memory) keys(prefix string) []string {
	keys := slices.Sorted(maps.Keys(m.objects))
	return slices.DeleteFunc(keys, func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// Bytes returns a copy of an object, or nil if there is none.
func (m *Memory) Bytes(key string) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return bytes.Clone(m.objects[key].data)
}

// Set stores a copy of data under key.
func (m *Memory) Set(key string, data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[key] = object{append([]byte{}, data...), time.Now()}
}

// Remove deletes an object.
func (m *Memory) Remove(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, key)
}

func (m *Memory) do(ctx context.Context, call Call, effect func() error) error {
	if call.Op != bucket.OpList && !bucket.ValidKey(call.Key) {
		return fmt.Errorf("%s %q: invalid key", call.Op, call.Key)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	m.mu.Lock()
	m.calls[call.Op]++
	before, after := m.before, m.after
	m.mu.Unlock()
	if before != nil {
		if err := before(ctx, call); err != nil {
			return err
		}
	}
	if err := effect(); err != nil || after == nil {
		return err
	}
	return after(ctx, call)
}

// Put implements bucket.Bucket.
func (m *Memory) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	return m.do(ctx, Call{Op: bucket.OpPut, Key: key, Size: size}, func() error {
		data := make([]byte, size)
		if _, err := io.ReadFull(io.NewSectionReader(body, 0, size), data); err != nil {
			return fmt.Errorf("put %s: read the body: %w", key, err)
		}
		m.Set(key, data)
		return nil
	})
}

// Get implements bucket.Bucket.
func (m *Memory) Get(ctx context.Context, key string, position int64, p []byte) error {
	return m.do(ctx, Call{Op: bucket.OpGet, Key: key, Position: position, Size: int64(len(p))}, func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		o, found := m.objects[key]
		switch {
		case position < 0:
			return fmt.Errorf("get %s: negative position %d", key, position)
		case !found:
			return fmt.Errorf("get %s: %w", key, bucket.ErrNotFound)
		case position+int64(len(p)) > int64(len(o.data)):
			return fmt.Errorf("get %s: %w", key, bucket.ErrShort)
		}
		copy(p, o.data[position:])
		return nil
	})
}

// List implements bucket.Bucket.
func (m *Memory) List(ctx context.Context, prefix string, visit func(bucket.Info) error) error {
	return m.do(ctx, Call{Op: bucket.OpList, Key: prefix}, func() error {
		var infos []bucket.Info
		m.mu.Lock()
		for _, key := range m.keys(prefix) {
			o := m.objects[key]
			infos = append(infos, bucket.Info{Key: key, Size: int64(len(o.data)), Modified: o.modified})
		}
		m.mu.Unlock()
		for _, info := range slices.Backward(infos) {
			if err := visit(info); err != nil {
				return err
			}
		}
		return nil
	})
}

// Delete implements bucket.Bucket.
func (m *Memory) Delete(ctx context.Context, keys []string) error {
	for _, key := range keys {
		err := m.do(ctx, Call{Op: bucket.OpDelete, Key: key}, func() error {
			m.Remove(key)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
