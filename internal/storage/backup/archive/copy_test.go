package archive

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
)

// secondStore is the target of a copy. beforePut can delay or fail each upload.
type secondStore struct {
	*buckettest.Memory
	w         *world
	mu        sync.Mutex
	beforePut func() error
}

func (w *world) newSecondStore() *secondStore {
	_, err := prefix.EnsureID(w.Context(), w.store)
	w.must(errors.Join(err, prefix.Assign(w.Context(), w.store, 1, "original")))
	return &secondStore{Memory: buckettest.NewMemory(), w: w}
}

func (s *secondStore) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if s.beforePut != nil {
		if err := s.beforePut(); err != nil {
			return err
		}
	}
	return s.Memory.Put(ctx, key, body, size)
}

func (s *secondStore) copy() (*CopyReport, error) {
	return Copy(s.w.Context(), s.w.store, s, func(int64) {})
}

func (s *secondStore) mustCopy() *CopyReport {
	s.w.Helper()
	report, err := s.copy()
	s.w.must(err)
	return report
}

func (s *secondStore) refuses(text string) {
	s.w.Helper()
	before := s.Keys("backup/heads/")
	if _, err := s.copy(); err == nil || !strings.Contains(err.Error(), text) || !slices.Equal(before, s.Keys("backup/heads/")) {
		s.w.Fatalf("got %v, want a refusal with %q", err, text)
	}
}

// checkAll reads every moment of the copy.
func (s *secondStore) checkAll() {
	s.w.Helper()
	view := *s.w
	view.store = s.Memory
	view.newest()
	view.checkAll()
}

func TestACopyOfARunningBackupHasOnlyIntactMoments(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second, plain, tiered, erased := w.newSecondStore(), w.create(false), w.create(true), w.create(true)
		work := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); {
				w.run(time.Minute, plain, tiered)
				w.upload(tiered)
				w.merge(tiered)
				w.trim(plain, w.logs[plain].end-2)
			}
		}
		w.produce(erased)
		w.upload(erased)
		erasedKey := w.store.Keys(object.KeyPrefix)[0]
		work(2 * testRetention)

		second.beforePut = func() error { time.Sleep(time.Minute); return nil }
		done := make(chan error, 1)
		go func() {
			_, err := second.copy()
			done <- err
		}()
		for len(done) == 0 {
			work(time.Minute)
		}
		w.must(<-done)
		second.checkAll()

		w.remove(erased)
		work(2 * testRetention)
		for allowed := 0; ; allowed += 7 {
			left := allowed
			second.beforePut = func() error {
				second.mu.Lock()
				defer second.mu.Unlock()
				if left--; left < 0 {
					return errors.New("interrupted")
				}
				return nil
			}
			_, err := second.copy()
			second.checkAll()
			if err == nil {
				break
			}
		}
		second.beforePut = nil
		if r := second.mustCopy(); r.Copied+r.Deleted > 0 || !r.Newest.Equal(w.newest().Time) || second.Bytes(erasedKey) != nil {
			w.Errorf("a repeated run reports %+v, and the copy has %v", r, second.Keys(object.KeyPrefix))
		}
	})
}

// vanishing is a store whose cluster makes a further moment, and loses its pack, whenever it is asked for the heads.
type vanishing struct {
	bucket.Bucket
	advance func()
}

func (v vanishing) List(ctx context.Context, prefix string, visit func(bucket.Info) error) error {
	if prefix == headsPrefix {
		v.advance()
	}
	return v.Bucket.List(ctx, prefix, visit)
}

func TestACopyThatCannotCatchUpGivesUp(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second, p := w.newSecondStore(), w.create(false)
		w.run(time.Minute, p)
		second.mustCopy()
		_, err := Copy(w.Context(), vanishing{w.store, func() {
			w.produce(p)
			w.must(w.round(w.series, true))
			packs := w.open().ledger.packs
			w.store.Remove(packs[len(packs)-1].name().key())
		}}, second, func(int64) {})
		if err == nil || !strings.Contains(err.Error(), "faster than") {
			w.Errorf("got %v", err)
		}
		second.checkAll()
	})
}

func TestACopyTakesOverNoDamage(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second, p := w.newSecondStore(), w.create(false)
		second.refuses("no complete backup")
		w.run(time.Minute, p)
		second.mustCopy()
		w.produce(p)
		w.must(w.round(w.series, true))
		packs := w.open().ledger.packs
		key := packs[len(packs)-1].name().key()
		corrupt := slices.Clone(w.store.Bytes(key))
		corrupt[len(corrupt)-1]++
		w.store.Set(key, corrupt)
		second.refuses("keeps its moments")
		second.checkAll()

		w.logs[p].history++ // which begins a new chain
		w.must(w.round(w.series, true))
		if r := second.mustCopy(); len(r.Problems) != 1 || !r.Newest.Equal(w.newest().Time) {
			w.Errorf("the report is %+v", r)
		}

		w.must(w.store.Delete(w.Context(), append(w.store.Keys(KeyPrefix), w.store.Keys(markerPrefix)...)))
		second.refuses("no complete backup")
		w.must(w.resume())
		w.must(w.round(w.series, true))
		second.refuses("has begun again")
		w.run(5*time.Minute, p) // longer than the lost one
		second.refuses("has begun again")
	})
}

func TestACopyRefusesAStoreThatHasSomethingElse(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second := w.newSecondStore()
		w.run(time.Minute, w.create(false))
		for _, key := range []string{"notes.txt", "backup/packs/other", "copy-of/another"} {
			w.must(bucket.PutBytes(w.Context(), second, key, []byte("x")))
			second.refuses(key)
			second.Remove(key)
		}
		second.mustCopy()
		second.Set(KeyPrefix+"db.sql", []byte("x"))
		second.mustCopy()
		if len(second.Keys(KeyPrefix+"db.sql")) == 0 {
			w.Error("the copy has deleted a foreign object")
		}
		if _, err := Copy(w.Context(), second, w.store, func(int64) {}); err == nil {
			w.Error("the original was taken for a copy")
		}
		_, err := prefix.Claim(w.Context(), second, 1, "restored")
		w.must(err)
		second.refuses("restored from the copy")
	})
}
