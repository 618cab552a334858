package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
)

// secondStore is the target of a copy. beforePut can delay or fail each upload.
type secondStore struct {
	*buckettest.Memory
	w         *world
	mu        sync.Mutex
	beforePut func() error
	isLocked  func(key string) bool // such an object can be neither overwritten nor deleted
	deletions int                   // that were attempted
}

func (w *world) newSecondStore() *secondStore {
	_, err := prefix.EnsureID(w.Context(), w.store)
	w.must(errors.Join(err, prefix.Assign(w.Context(), w.store, 1, "original")))
	return &secondStore{Memory: buckettest.NewMemory(), w: w, isLocked: func(string) bool { return false }}
}

func (s *secondStore) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if s.Bytes(key) != nil && s.isLocked(key) {
		return errors.New("retention policy not met")
	}
	if s.beforePut != nil {
		if err := s.beforePut(); err != nil {
			return err
		}
	}
	return s.Memory.Put(ctx, key, body, size)
}

func (s *secondStore) Delete(ctx context.Context, keys []string) error {
	s.deletions += len(keys)
	free := slices.DeleteFunc(slices.Clone(keys), s.isLocked)
	if err := s.Memory.Delete(ctx, free); err != nil || len(free) == len(keys) {
		return err
	}
	return bucket.ErrUndeletable
}

func (w *world) copy(from, to bucket.Bucket) (*CopyReport, error) {
	return Copy(w.Context(), CopyOptions{From: from, To: to, Progress: func(int64) {}})
}

func (s *secondStore) copy() (*CopyReport, error) {
	return s.w.copy(s.w.store, s)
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
		if r := second.mustCopy(); r.Copied > 0 || r.Deleted != checkpointCopies || !r.Newest.Equal(w.newest().Time) ||
			second.Bytes(erasedKey) != nil {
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
		_, err := w.copy(vanishing{w.store, func() {
			w.produce(p)
			w.must(w.round(w.series, true))
			packs := w.open().ledger.packs
			w.store.Remove(packs[len(packs)-1].name().key())
		}}, second)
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
		if _, err := w.copy(second, w.store); err == nil {
			w.Error("the original was taken for a copy")
		}
		_, err := prefix.Claim(w.Context(), second, 1, "restored")
		w.must(err)
		second.refuses("restored from the copy")
	})
}

// checkNewest requires that a reader of the copy finds the original's newest moment, and all others intact.
func (s *secondStore) checkNewest() {
	s.w.Helper()
	a, err := Open(s.w.Context(), s.Memory)
	s.w.must(err)
	if got, want := a.Window().Newest, s.w.newest().Time; !got.Equal(want) {
		s.w.Fatalf("the copy ends at %v instead of %v", got, want)
	}
	s.checkAll()
}

func (s *secondStore) lockAll() { s.isLocked = func(string) bool { return true } }

// damages are the ways in which a store can lose an object.
var damages = map[string]func(m *buckettest.Memory, key string){
	"missing":   (*buckettest.Memory).Remove,
	"truncated": func(m *buckettest.Memory, key string) { m.Set(key, m.Bytes(key)[:len(m.Bytes(key))/2]) },
	"extended":  func(m *buckettest.Memory, key string) { m.Set(key, slices.Concat(m.Bytes(key), []byte{0})) },
	"corrupt": func(m *buckettest.Memory, key string) {
		data := slices.Clone(m.Bytes(key))
		data[len(data)/2]++
		m.Set(key, data)
	},
}

// copyOfEachKind returns a copy that has steps, an image, packs and range objects.
func (w *world) copyOfEachKind() *secondStore {
	second, plain, tiered := w.newSecondStore(), w.create(false), w.create(true)
	w.run(30*time.Second, plain, tiered)
	w.upload(tiered)
	w.run(30*time.Second, plain, tiered)
	second.mustCopy()
	return second
}

func TestACopyRepairsEachOfItsObjects(t *testing.T) {
	for kind, damage := range damages {
		inWorld(t, 1, func(w *world) {
			second := w.copyOfEachKind()
			for _, i := range w.open().ledger.allItems() {
				damage(second.Memory, i.Key)
				if r := second.mustCopy(); r.Copied != 1 || !slices.Equal(second.Bytes(i.Key), w.store.Bytes(i.Key)) {
					w.Errorf("%s was %s, and the report is %+v", i.Key, kind, r)
				}
			}
			second.lockAll() // checkpoints need no overwriting
			for _, key := range second.Keys(headsPrefix) {
				damage(second.Memory, key)
			}
			second.mustCopy()
			second.checkNewest()
		})
	}
}

func TestACopyKeepsItsIntactObjectsWhenTheOriginalLosesThem(t *testing.T) {
	for kind, damage := range damages {
		inWorld(t, 1, func(w *world) {
			second, newest := w.copyOfEachKind(), w.newest().Time
			w.must(w.resume()) // whose checkpoint has all steps
			for _, i := range w.open().ledger.allItems() {
				damage(w.store, i.Key)
			}
			if r := second.mustCopy(); len(r.Problems) > 0 || !r.Newest.Equal(newest) {
				w.Errorf("%s: the report is %+v", kind, r)
			}
			second.checkAll()
		})
	}
}

func TestACopyReportsEachObjectThatItCannotRepair(t *testing.T) {
	for _, isLocked := range []bool{true, false} {
		inWorld(t, 1, func(w *world) {
			second := w.copyOfEachKind()
			w.must(w.resume()) // whose checkpoint has all steps
			second.isLocked = func(string) bool { return isLocked }
			for _, i := range w.open().ledger.allItems() {
				intact := w.store.Bytes(i.Key)
				damages["corrupt"](second.Memory, i.Key)
				if !isLocked {
					damages["truncated"](w.store, i.Key)
				}
				if r, err := second.copy(); err == nil && len(r.Problems) == 0 || !strings.Contains(fmt.Sprint(r, err), i.Key) {
					w.Errorf("%s is corrupt, and the result is %+v, %v", i.Key, r, err)
				}
				second.Set(i.Key, intact)
				w.store.Set(i.Key, intact)
			}
		})
	}
}

func TestSkipVerifyReadsNoObjectOfAnEarlierRun(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second := w.copyOfEachKind()
		second.Before(func(_ context.Context, call buckettest.Call) error {
			if call.Op == bucket.OpGet && !strings.HasPrefix(call.Key, headsPrefix) {
				w.Errorf("the run has read %s", call.Key)
			}
			return nil
		})
		_, err := Copy(w.Context(), CopyOptions{From: w.store, To: second, SkipVerify: true, Progress: func(int64) {}})
		w.must(err)
	})
}

func TestACopyNoticesAStoreThatSpoilsWhatItGets(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second := w.newSecondStore()
		w.run(time.Minute, w.create(false))
		second.After(func(_ context.Context, call buckettest.Call) error {
			if call.Op == bucket.OpPut && strings.HasPrefix(call.Key, packsPrefix) {
				damages["corrupt"](second.Memory, call.Key)
			}
			return nil
		})
		second.refuses("does not return what was just written")
	})
}

func TestACopyReportsTheMomentsAfterALostStep(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second, p := w.newSecondStore(), w.create(false)
		for range 3 {
			w.produce(p)
			w.must(w.round(w.series, true))
		}
		key := w.open().ledger.steps[1].name().key()
		w.store.Remove(key)
		if r := second.mustCopy(); len(r.Problems) != 1 || !strings.Contains(r.Problems[0], key) {
			w.Errorf("the report is %+v", r)
		}
		second.checkNewest()
	})
}

func TestACopyReportsTieredRecordsThatTheClusterHasLost(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second, p := w.newSecondStore(), w.create(true)
		w.produce(p)
		w.logs[p].entry = &catalog.Entry{End: 1, Ranges: []object.Range{object.Lost(0, 1, 0, 0)}}
		w.must(w.round(w.series, true))
		if r := second.mustCopy(); len(r.Problems) != 1 || !strings.Contains(r.Problems[0], "has lost tiered records") {
			w.Errorf("the report is %+v", r)
		}
	})
}

func TestACopyNeedsTheRecordOfTheOwners(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second := w.newSecondStore()
		w.run(time.Minute, w.create(false))
		w.must(w.store.Delete(w.Context(), w.store.Keys("generations/")))
		second.refuses("lacks generation 1")
	})
}

func TestACopyOnAWriteOnceBucketFollowsTheBackup(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second, plain, tiered := w.newSecondStore(), w.create(false), w.create(true)
		second.lockAll()
		for round := range 12 {
			w.run(testRetention/4, plain, tiered)
			w.upload(tiered)
			w.merge(tiered)
			w.trim(plain, w.logs[plain].end-2)
			if round%5 == 0 {
				w.must(w.resume())
			}
			for _, isInterrupted := range []bool{true, false, false} { // the last run has nothing new
				second.After(func(_ context.Context, call buckettest.Call) error {
					if isInterrupted && call.Op == bucket.OpPut && strings.HasPrefix(call.Key, headsPrefix) {
						return errors.New("the response is lost")
					}
					return nil
				})
				r, err := second.copy()
				if (err != nil) != isInterrupted || (err == nil && (r.Deleted > 0 || r.Undeleted == 0)) {
					w.Fatalf("round %d: %+v, %v", round, r, err)
				}
				second.checkNewest()
			}
		}
		second.isLocked = func(string) bool { return false }
		if r := second.mustCopy(); r.Undeleted > 0 || len(second.Keys(packsPrefix)) != len(w.open().ledger.packs) {
			w.Errorf("after the retention the report is %+v, with %v", r, second.Keys(packsPrefix))
		}
		second.checkNewest()
	})
}

func TestTheCheckpointOfACopyOutranksThoseThatItCannotDelete(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second, p := w.newSecondStore(), w.create(false)
		second.lockAll()
		w.must(errors.Join(w.resume(), w.resume()))
		w.run(time.Minute, p)
		second.mustCopy()
		w.must(w.store.Delete(w.Context(), append(w.store.Keys(KeyPrefix), w.store.Keys(markerPrefix)...)))
		w.must(w.resume())        // with a lower term
		w.run(3*testRetention, p) // until its steps have passed the copy's
		second.mustCopy()
		second.checkNewest()
	})
}

func TestACopyStopsDeletingWhereTheRetentionBegins(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		second := w.copyOfEachKind()
		time.Sleep(time.Second)
		stepOf := map[string]int{}
		for n := 1; n <= 4*keysPerDelete; n++ {
			key := name{stepsPrefix, 1, StepID(n)}.key()
			stepOf[key] = n
			second.Set(key, []byte("expired"))
			time.Sleep(time.Millisecond)
		}
		const held, firstRetained = 1, 1500
		second.isLocked = func(key string) bool { return stepOf[key] == held || stepOf[key] >= firstRetained }
		r := second.mustCopy()
		if want := 1 + len(stepOf) - firstRetained + 1; r.Undeleted != want || second.deletions > 2*keysPerDelete+2 {
			w.Errorf("%d attempts at deletion have given %+v, want %d undeleted", second.deletions, r, want)
		}
	})
}
