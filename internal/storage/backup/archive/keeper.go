package archive

// This file keeps the range objects that moments need from the catalog's deletions.

import (
	"context"
	"fmt"
	"maps"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
)

// maxRoundTime is far more than passes between a leader's reading of its entry and the step that records it.
const maxRoundTime = 15 * time.Minute

// Keeper answers from the store, so it needs neither the coordinator nor any state that a restart or a restore could
// lose. It is safe for concurrent use.
type Keeper struct {
	bucket  bucket.Bucket
	enabled func() bool

	turn   chan struct{} // guards the rest; a channel, because its holder waits for the store
	ledger *ledger
	asked  map[string]question
}

// question says when the keeper was first asked about an object that the ledger lacks.
type question struct {
	last StepID
	time time.Time
}

// NewKeeper returns a keeper. enabled returns ottla.backup.enable.
func NewKeeper(b bucket.Bucket, enabled func() bool) *Keeper {
	return &Keeper{bucket: b, enabled: enabled, turn: make(chan struct{}, 1), asked: map[string]question{}}
}

// Needed says for each key of a range object that has left its entry whether the object must stay for now. While the
// backup is on, a step that is under way may still refer to it, so the first answer is always yes.
func (k *Keeper) Needed(ctx context.Context, keys []string) ([]bool, error) {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	enabled := k.enabled()
	needed := make([]bool, len(keys))
	if !enabled { // one listing must do for a cluster without a backup
		if exists, err := Exists(ctx, k.bucket); err == nil && !exists {
			k.ledger = nil
			return needed, nil
		}
	}
	l, contested, err := loadUnlessDeleted(ctx, k.bucket, k.ledger)
	if err != nil {
		return nil, fmt.Errorf("find the objects that the backup needs: %w", err)
	}
	k.ledger = l
	for i, key := range keys {
		if contested || l.refersTo(key) {
			needed[i] = true
		} else if enabled && k.mayYetAppear(key) {
			needed[i] = true
			continue
		}
		delete(k.asked, key)
	}
	// The collector does not ask again about the objects of a shard that has moved.
	maps.DeleteFunc(k.asked, func(_ string, q question) bool { return time.Since(q.time) > 24*time.Hour })
	return needed, nil
}

func (l *ledger) refersTo(key string) bool {
	partition, id, base, _ := object.ParseKey(key)
	refs := l.objects[partition]
	for i := refs.countBelow(base); i < len(refs) && refs[i].Base == base; i++ {
		if refs[i].ID == id {
			return true
		}
	}
	return false
}

// mayYetAppear is true until a whole round has followed the first question about an object.
func (k *Keeper) mayYetAppear(key string) bool {
	q, known := k.asked[key]
	if !known {
		q = question{k.ledger.last, time.Now()}
		k.asked[key] = q
	}
	return k.ledger.last < q.last+2 && time.Since(q.time) < maxRoundTime
}
