package prefix_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

var errCrashed = errors.New("crashed")

// interleaved lets other callers run before each Put, and between the keys of a List, which is therefore
// no snapshot. A caller that has crashed makes no further request.
type interleaved struct {
	*buckettest.Memory
	random *rand.Rand
	yield  func(struct{}) bool
}

func (b interleaved) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if !b.yield(struct{}{}) {
		return errCrashed
	}
	return b.Memory.Put(ctx, key, body, size)
}

// List visits the keys that existed when it began, and any of those that were added while it ran.
func (b interleaved) List(ctx context.Context, keyPrefix string, visit func(bucket.Info) error) error {
	if !b.yield(struct{}{}) {
		return errCrashed
	}
	before := b.Keys(keyPrefix)
	if !b.yield(struct{}{}) {
		return errCrashed
	}
	return b.Memory.List(ctx, keyPrefix, func(info bucket.Info) error {
		if slices.Contains(before, info.Key) || b.random.IntN(2) == 0 {
			return visit(info)
		}
		return nil
	})
}

// race runs the callers in an order that the seed decides. With an odd seed, the first one may crash.
func race(seed uint64, m *buckettest.Memory, callers int, call func(i int, b bucket.Bucket)) {
	random := rand.New(rand.NewPCG(seed, 0))
	var running []func() (struct{}, bool)
	var crash func()
	for i := range callers {
		next, stop := iter.Pull(func(yield func(struct{}) bool) { call(i, interleaved{m, random, yield}) })
		if running = append(running, next); i == 0 {
			crash = stop
		}
	}
	for len(running) > 0 {
		if seed%2 == 1 && random.IntN(10) == 0 {
			crash()
		}
		i := random.IntN(len(running))
		for range 1 + random.IntN(6) {
			if _, more := running[i](); !more {
				running = slices.Delete(running, i, i+1)
				break
			}
		}
	}
}

func TestRacingClustersNeverBothGoOn(t *testing.T) {
	for seed := range uint64(3000) {
		m := buckettest.NewMemory()
		clusters := []string{"c", "b", "a", "b"}[:2+seed/2%3]
		errs := slices.Repeat([]error{errCrashed}, len(clusters)) // a caller may crash before it begins
		race(seed, m, len(clusters), func(i int, b bucket.Bucket) {
			_, errs[i] = prefix.NewKeeper(b, clusters[i]).Generation(t.Context())
		})
		generation, owner, err := prefix.Latest(t.Context(), m)
		if err != nil || generation != 1 {
			t.Fatalf("seed %d: generation %d, %v", seed, generation, err)
		}
		for i, err := range errs {
			var want error
			if clusters[i] != owner {
				want = prefix.ErrForeign
			}
			if !errors.Is(err, want) && !errors.Is(err, errCrashed) {
				t.Fatalf("seed %d: %s owns the prefix, and %s got %v", seed, owner, clusters[i], err)
			}
		}
	}
}

func TestConcurrentCreatorsAgreeOnTheID(t *testing.T) {
	for seed := range uint64(200) {
		m := buckettest.NewMemory()
		if _, err := prefix.ReadID(t.Context(), m); !errors.Is(err, bucket.ErrNotFound) {
			t.Fatalf("ReadID of an empty store: %v", err)
		}
		var ids []protocol.ID
		race(seed, m, 3, func(_ int, b bucket.Bucket) {
			if id, err := prefix.EnsureID(t.Context(), b); err == nil {
				ids = append(ids, id)
			} else if !errors.Is(err, errCrashed) {
				t.Errorf("seed %d: %v", seed, err)
			}
		})
		id, err := prefix.ReadID(t.Context(), m)
		if err != nil || id.IsZero() || !slices.Equal(slices.Compact(ids), []protocol.ID{id}) {
			t.Fatalf("seed %d: the store has %v (%v), and its creators got %v", seed, id, err, ids)
		}
	}
}

func wantOwner(t *testing.T, k *prefix.Keeper, want prefix.Generation) {
	t.Helper()
	if got, err := k.Confirm(t.Context()); got != want || err != nil {
		t.Fatalf("Confirm: generation %d, %v; want %d", got, err, want)
	}
}

func wantForeign(t *testing.T, k *prefix.Keeper, ids ...string) {
	t.Helper()
	for _, ask := range []func(context.Context) (prefix.Generation, error){k.Confirm, k.Generation} {
		_, err := ask(t.Context())
		for _, text := range append(ids, "ottla.storage.url") {
			if !errors.Is(err, prefix.ErrForeign) || !strings.Contains(err.Error(), text) {
				t.Fatalf("got %v, want ErrForeign with %q", err, text)
			}
		}
	}
}

func TestRestoreFencesTheOldClusterWithinMaxAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := buckettest.NewMemory()
		old := prefix.NewKeeper(m, "old-id")
		wantOwner(t, old, 1)
		for range 2 {
			if g, err := prefix.Claim(t.Context(), m, 1, "new-id"); g != 2 || err != nil {
				t.Fatalf("Claim: %d, %v", g, err)
			}
		}
		if _, err := prefix.Claim(t.Context(), m, 1, "late-id"); !errors.Is(err, prefix.ErrForeign) {
			t.Errorf("a second claim of generation 2: %v", err)
		}
		lists := m.Count(bucket.OpList)
		if g, err := old.Generation(t.Context()); g != 1 || err != nil || m.Count(bucket.OpList) != lists {
			t.Errorf("Generation did not answer from memory: %d, %v", g, err)
		}
		time.Sleep(prefix.DefaultMaxAge)
		if _, err := old.Generation(t.Context()); !errors.Is(err, prefix.ErrForeign) {
			t.Errorf("Generation after MaxAge: %v", err)
		}
		wantForeign(t, old, "old-id", "new-id")
		wantOwner(t, prefix.NewKeeper(m, "new-id"), 2)
	})
}

func TestRecoveredClusterTakesOverFromItsParent(t *testing.T) {
	recoverFrom := func(parent string) string {
		lineage, err := protocol.NewLineage(parent, 100)
		if err != nil {
			t.Fatal(err)
		}
		return lineage.String()
	}
	m := buckettest.NewMemory()
	parent := "the-first-cluster"
	child, sibling := recoverFrom(parent), recoverFrom(parent)
	wantOwner(t, prefix.NewKeeper(m, parent), 1)
	wantForeign(t, prefix.NewKeeper(m, recoverFrom("a-stranger")), parent)
	wantOwner(t, prefix.NewKeeper(m, child), 2)
	wantOwner(t, prefix.NewKeeper(m, child), 2)
	if g, err := prefix.SparedBefore(t.Context(), m); g != 2 || err != nil {
		t.Errorf("objects are spared before generation %d: %v", g, err)
	}
	wantForeign(t, prefix.NewKeeper(m, parent), parent, child)
	wantForeign(t, prefix.NewKeeper(m, sibling), sibling, child)
	wantOwner(t, prefix.NewKeeper(m, recoverFrom(child)), 3)

	m = buckettest.NewMemory()
	wantOwner(t, prefix.NewKeeper(m, parent), 1)
	wantOwner(t, prefix.NewKeeper(m, recoverFrom(child)), 2)
}

func TestRecoveredClusterDoesNotTakeWhatItsParentHasReclaimed(t *testing.T) {
	m, parent := buckettest.NewMemory(), "the-first-cluster"
	lineage, err := protocol.NewLineage(parent, 100)
	if err != nil {
		t.Fatal(err)
	}
	child := lineage.String()
	wantOwner(t, prefix.NewKeeper(m, parent), 1)
	wantOwner(t, prefix.NewKeeper(m, child), 2)
	if _, err := prefix.Claim(t.Context(), m, 2, parent); err != nil {
		t.Fatal(err)
	}
	if _, err := prefix.NewKeeper(m, child).Check(t.Context()); !errors.Is(err, prefix.ErrForeign) {
		t.Errorf("Check: %v", err)
	}
	wantForeign(t, prefix.NewKeeper(m, child), parent, child)
	wantOwner(t, prefix.NewKeeper(m, parent), 3)
}

func TestKeeperNeverConfirmsAStoreThatFailsOrWasEmptied(t *testing.T) {
	m := buckettest.NewMemory()
	k := prefix.NewKeeper(m, "a")
	wantOwner(t, k, 1)
	m.Fail(errCrashed)
	if _, err := k.Confirm(t.Context()); !errors.Is(err, errCrashed) {
		t.Errorf("while the store fails: %v", err)
	}
	m.Fail(nil)
	wantOwner(t, k, 1)
	if err := m.Delete(t.Context(), m.Keys("")); err != nil {
		t.Fatal(err)
	}
	for _, ask := range []func(context.Context) (prefix.Generation, error){k.Confirm, k.Generation} {
		if _, err := ask(t.Context()); !strings.Contains(fmt.Sprint(err), "emptied") || len(m.Keys("")) > 0 {
			t.Errorf("after the store was emptied: %v, with %q", err, m.Keys(""))
		}
	}
}

func TestMergedStoresHaveNoOwner(t *testing.T) {
	a, b := buckettest.NewMemory(), buckettest.NewMemory()
	wantOwner(t, prefix.NewKeeper(a, "a"), 1)
	wantOwner(t, prefix.NewKeeper(b, "b"), 1)
	for _, key := range b.Keys("") {
		a.Set(key, b.Bytes(key))
	}
	if _, err := prefix.NewKeeper(a, "a").Confirm(t.Context()); !strings.Contains(fmt.Sprint(err), "copied into one") {
		t.Errorf("Confirm: %v", err)
	}
}

// blind is a bucket whose first list after a Put lets others run, and misses their acceptances.
type blind struct {
	*buckettest.Memory
	meanwhile func()
}

func (b *blind) List(ctx context.Context, keyPrefix string, visit func(bucket.Info) error) error {
	if b.meanwhile == nil || len(b.Keys("")) == 0 {
		return b.Memory.List(ctx, keyPrefix, visit)
	}
	b.meanwhile()
	b.meanwhile = nil
	return b.Memory.List(ctx, keyPrefix, func(info bucket.Info) error {
		if strings.Contains(info.Key, "accepted") {
			return nil
		}
		return visit(info)
	})
}

func TestListThatMissesAnAcceptanceDoesNotChangeTheOwner(t *testing.T) {
	m := buckettest.NewMemory()
	claimUntil := func(clusterID, vote string) {
		m.Before(func(_ context.Context, call buckettest.Call) error {
			if strings.Contains(call.Key, vote) {
				return errCrashed
			}
			return nil
		})
		defer m.Before(nil)
		if _, err := prefix.Claim(t.Context(), m, 0, clusterID); !errors.Is(err, errCrashed) {
			t.Fatalf("%s did not reach the vote %s: %v", clusterID, vote, err)
		}
	}
	b := &blind{m, func() {
		claimUntil("b", "decided") // another broker of b, whose last PUT may still land
		claimUntil("a", "proposed-2")
	}}
	wantOwner(t, prefix.NewKeeper(b, "b"), 1)
}
