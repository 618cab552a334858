package sim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/diskless/sweep"
	"ottla/internal/storage/prefix"
)

// objectStore is the bucket. Its requests fail, stall and take effect late, but it loses nothing.
type objectStore struct {
	objects   map[string][]byte
	written   map[string][]byte // everything that was ever stored
	downUntil time.Duration
	pending   int // PUTs and DELETEs that will still take effect

	rangesRefusedUntil time.Duration // only shared objects can be stored
}

func isSweepNote(key string) bool { return strings.HasPrefix(key, sweep.NotePrefix) }

var errStore = errors.New("the store has failed")

// storeOutage fails all requests for a while.
func (t *tiers) storeOutage() {
	t.s.cover.StoreOutages++
	t.store.downUntil = t.s.now + t.s.about(t.plan.outageFor)
	t.s.say("the store is down until %v", t.store.downUntil)
}

// storeDelay is the time of a request's way to the store, or back.
func (t *tiers) storeDelay() time.Duration {
	d := t.s.about(t.plan.storeLatency)
	if !t.s.healed && t.s.chance(t.plan.storeStalls) {
		t.s.cover.StoreStalls++
		d += t.s.about(t.plan.stallFor)
	}
	return d
}

// request suspends the running job for one request. The effect of a failed request may never come, come
// before the error, or come long after it. It does not depend on the process that has sent it.
func (st *storage) request(ctx context.Context, op bucket.Op, effect func()) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	s, t := st.s, st.s.tiers
	there, back := t.storeDelay(), t.storeDelay()
	answer, lands, err := there+back, true, error(nil)
	if !s.healed && (s.now < t.store.downUntil || s.chance(t.plan.storeErrors)) {
		s.cover.StoreErrors++
		if lands, err = s.dice.IntN(3) > 0, errStore; s.dice.IntN(2) == 0 {
			there = answer + s.about(t.plan.lateBy)
		}
	}
	writes := op == bucket.OpPut || op == bucket.OpDelete
	switch {
	case writes && lands:
		t.store.pending++
		s.after(there, func() {
			t.store.pending--
			if late := there > answer || st.ended(); late && op == bucket.OpPut {
				s.cover.LatePuts++
			} else if late {
				s.cover.LateDeletes++
			}
			effect()
		})
	case err == nil:
		s.after(there, effect)
	}
	st.sleep(answer)
	if err == nil {
		err = ctx.Err()
	}
	return err
}

// sharedRequest is request for shared objects. It counts an effect that comes after the error.
func (st *storage) sharedRequest(ctx context.Context, op bucket.Op, late *int, effect func()) (err error) {
	return st.request(ctx, op, func() {
		if effect(); err != nil {
			*late++
		}
	})
}

// Put implements bucket.Bucket.
func (st *storage) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	data := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(body, 0, size), data); err != nil {
		return err
	}
	t := st.s.tiers
	if isShared(key) {
		return st.putShared(ctx, key, data)
	}
	if isSweepNote(key) {
		return st.request(ctx, bucket.OpPut, func() { t.store.objects[key] = data })
	}
	if !st.s.healed && st.s.now < t.store.rangesRefusedUntil {
		st.sleep(t.storeDelay())
		return errStore
	}
	return st.request(ctx, bucket.OpPut, func() {
		l, _, name := t.parseKey(key)
		st.s.say("%s is stored by %d: %d bytes", name, st.r.n.number, size)
		// A deleted topic's entry is removed, so a leader that has not heard of that may claim a number again.
		if was, ok := t.store.written[key]; ok && !bytes.Equal(was, data) && !l.deleted() {
			l.failf("ObjectsNeverChange: %s is overwritten with other bytes", name)
		}
		t.store.objects[key], t.store.written[key] = data, data
	})
}

func (st *storage) putShared(ctx context.Context, key string, data []byte) error {
	s, stallAt := st.s, st.s.plan.diskless.stallAt
	err := st.sharedRequest(ctx, bucket.OpPut, &s.cover.LateSharedPuts, func() { s.diskless.stored(st.r.n, key, data) })
	if stallAt > 0 && stallAt < s.now && s.now < stallAt+maxCallDelay {
		st.sleep(stallAt + maxCallDelay - s.now)
	}
	return err
}

// Get implements bucket.Bucket.
func (st *storage) Get(ctx context.Context, key string, position int64, p []byte) error {
	var data []byte
	switch err := st.request(ctx, bucket.OpGet, func() { data = st.s.tiers.store.objects[key] }); {
	case err != nil:
		return err
	case data == nil:
		return bucket.ErrNotFound
	case position+int64(len(p)) > int64(len(data)):
		return bucket.ErrShort
	}
	copy(p, data[position:])
	return nil
}

// List implements bucket.Bucket. It has two pages, between which the store may change.
func (st *storage) List(ctx context.Context, keyPrefix string, visit func(bucket.Info) error) error {
	objects, after := st.s.tiers.store.objects, ""
	for page := range 2 {
		var found []bucket.Info
		err := st.request(ctx, bucket.OpList, func() {
			for _, key := range slices.Sorted(maps.Keys(objects)) {
				if key > after && strings.HasPrefix(key, keyPrefix) {
					found = append(found, bucket.Info{Key: key, Size: int64(len(objects[key]))})
				}
			}
		})
		if err != nil {
			return err
		}
		if page == 0 {
			found = found[:len(found)/2]
		}
		for _, info := range found {
			if err := visit(info); err != nil {
				return err
			}
			after = info.Key
		}
	}
	return nil
}

// Delete implements bucket.Bucket.
func (st *storage) Delete(ctx context.Context, keys []string) error {
	t, keys := st.s.tiers, slices.Clone(keys)
	if slices.ContainsFunc(keys, isShared) {
		if st.s.dice.IntN(4) == 0 { // these requests are so few that they would hardly ever meet a fault
			t.store.downUntil = max(t.store.downUntil, st.s.now+1)
		}
		return st.sharedRequest(ctx, bucket.OpDelete, &st.s.cover.LateSharedDeletes, func() {
			st.s.diskless.deleted(st.r.n, keys)
		})
	}
	return st.request(ctx, bucket.OpDelete, func() {
		for _, key := range keys {
			if t.store.objects[key] != nil && !isSweepNote(key) {
				l, id, name := t.parseKey(key)
				st.s.say("%s is deleted by %d", name, st.r.n.number)
				l.archive.objectDeleted(key, id, name)
			}
			delete(t.store.objects, key)
		}
	})
}

// Generation implements prefix.Owner. It mostly answers from memory.
func (st *storage) Generation(ctx context.Context) (prefix.Generation, error) {
	if st.s.dice.IntN(8) > 0 {
		return 1, nil
	}
	return st.Confirm(ctx)
}

// Confirm implements prefix.Owner. No other cluster ever takes the prefix.
func (st *storage) Confirm(ctx context.Context) (prefix.Generation, error) {
	return 1, st.request(ctx, bucket.OpList, func() {})
}
