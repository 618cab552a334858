package custody

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/protocol"
)

func TestAnIntactFooterDoesNotClearACorruptObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		store, p := buckettest.NewMemory(), protocol.TopicIDPartition{ID: protocol.TopicID{1}}
		w, err := object.NewWriter(p, 0, nil)
		must(err)
		defer w.Close()
		builder := batch.NewBuilder()
		builder.Add(1, nil, []byte("value"))
		must(w.Append(builder.Build(nil)))
		f, err := w.Finish(object.Meta{ID: object.ID{Generation: 1, Claim: 1}})
		must(err)
		must(w.Put(t.Context(), store))
		key := object.Key(p, f.ID, 0)
		intact, corrupt := store.Bytes(key), store.Bytes(key)
		corrupt[batch.HeaderSize]++
		store.Set(key, corrupt)

		c := New(Options{Bucket: store})
		for range 3 {
			if err := c.inspect(t.Context(), p, f.Range, true); !isLost(err) {
				t.Fatalf("the corrupt object counts as a copy: %v", err)
			}
			time.Sleep(corruptPause * 2 / 3)
			c.readBack = allowance{used: readBackBurst, at: time.Now()}
		}
		follower := New(Options{Bucket: store})
		must(follower.inspect(t.Context(), p, f.Range, false))
		follower.Distrust(p, f.Range)
		if err := follower.inspect(t.Context(), p, f.Range, false); !isLost(err) {
			t.Fatalf("the object that the leader has found corrupt counts as a copy: %v", err)
		}
		store.Set(key, intact)
		time.Sleep(corruptPause)
		must(c.inspect(t.Context(), p, f.Range, true))
	})
}

type owner struct{ prefix.Owner }

func (owner) Generation(context.Context) (prefix.Generation, error) { return 1, nil }

func TestTheEntryOfAnActivationThatTheBrokerHasMissedReleasesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		activation int32
		image      protocol.Offset
		want       protocol.Offset
	}{"current": {2, 40, 10}, "missed": {1, 40, 0}, "lost in a recovery": {1, 60, 10}} {
		custodian := New(Options{
			Owner: owner{},
			Excerpt: func(context.Context, protocol.TopicIDPartition, protocol.Offset) (catalog.Entry, error) {
				return catalog.Entry{Start: 10, End: 10, Activation: 2, MetadataOffset: 50}, nil
			},
			Activation: func(protocol.TopicID) (int32, protocol.Offset) { return c.activation, c.image },
		})
		if got, err := custodian.run(t.Context(), survey{to: 10}); got != c.want || (err != nil) != (c.want == 0) {
			t.Errorf("%s: the survey reaches offset %d with the error %v, want %d", name, got, err, c.want)
		}
	}
}
