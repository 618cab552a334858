package catalog

// This file postpones the deletion of garbage that the backup needs.

import (
	"context"
	"slices"
	"time"

	"ottla/internal/storage/object"
)

// Backup knows the objects that older moments of the cluster refer to.
type Backup interface {
	// Needed says for each key whether the object must stay for now.
	Needed(ctx context.Context, keys []string) ([]bool, error)
}

const (
	// The collector asks about kept objects after each delete delay, within these bounds.
	minAskInterval = 5 * time.Second
	maxAskInterval = time.Hour

	keysPerQuestion = 50_000
)

// mayDelete reports whether a search for garbage that is due could find any to delete.
func (p *progress) mayDelete(now time.Time) bool {
	if p.kept > 0 {
		return !now.Before(p.askAgain)
	}
	return p.due > p.deleted
}

// withoutKept leaves out the objects that the backup needs, and counts them in p.
func (c *Collector) withoutKept(p *progress, keys []objectKey) (doomed []objectKey, _ error) {
	if c.o.Backup == nil {
		return keys, nil
	}
	for some := range slices.Chunk(keys, keysPerQuestion) {
		needed, err := c.o.Backup.Needed(c.ctx, storeKeys(some))
		if err != nil {
			return nil, err
		}
		for i, k := range some {
			if !needed[i] {
				doomed = append(doomed, k)
			}
		}
	}
	p.kept = len(keys) - len(doomed)
	p.deleted = 0 // the released objects lie below it, and their deletion may fail
	return doomed, nil
}

func storeKeys(keys []objectKey) []string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = object.Key(k.partition, k.id, k.base)
	}
	return names
}
