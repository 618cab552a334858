package archive

// This file detects a backup that was deleted whole, by a marker object outside KeyPrefix.

import (
	"context"
	"fmt"

	"ottla/internal/base/lazy"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/frame"
)

// markerPrefix has an object from a backup's first pass until erase removes the backup.
const markerPrefix = "had-backup/"

var markerKey = lazy.Regexp("^" + markerPrefix + "-?[0-9a-f]{15,16}$")

func listMarkers(ctx context.Context, b bucket.Bucket) (keys []string, _ error) {
	err := bucket.Each(ctx, b, markerPrefix, func(info bucket.Info) {
		if markerKey().MatchString(info.Key) {
			keys = append(keys, info.Key)
		}
	})
	return keys, err
}

// mark puts the marker, unless the store has one. It must follow a checkpoint.
func (p *pass) mark(ctx context.Context) error {
	if !p.policy.Enabled { // another coordinator may just have erased the backup
		return nil
	}
	if markers, err := listMarkers(ctx, p.o.Bucket); len(markers) > 0 || err != nil {
		return err
	}
	key := fmt.Sprintf("%s%016x", markerPrefix, p.session.nonce)
	return put(ctx, p.o.Bucket, key, frame.New(key).Finish())
}

// loadUnlessDeleted is load for callers that delete what the ledger lacks. It refuses a deleted backup, which the
// operator may yet put back.
func loadUnlessDeleted(ctx context.Context, b bucket.Bucket, known *ledger) (_ *ledger, contested bool, _ error) {
	l, contested, err := load(ctx, b, known)
	if err != nil || l.head.revision > 0 {
		return l, contested, err
	}
	markers, err := listMarkers(ctx, b)
	if len(markers) > 0 {
		err = withoutCheckpoint(fmt.Errorf("%w: %s was deleted", ErrDamaged, KeyPrefix))
	}
	return l, contested, err
}
