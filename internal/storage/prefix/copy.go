package prefix

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/storage/bucket"
)

// IsVote reports whether a key belongs to the store's id or to the record of its owners.
func IsVote(key string) bool {
	return strings.HasPrefix(key, idDir) || strings.HasPrefix(key, generationsDir)
}

// CopyVotes gives a copy of a store the id and the owners of the original. It fails if a cluster has claimed the copy.
func CopyVotes(ctx context.Context, from, to bucket.Bucket) error {
	for _, dir := range []string{generationsDir, idDir} {
		lacking := map[string]bucket.Info{}
		if err := bucket.Each(ctx, from, dir, func(info bucket.Info) { lacking[info.Key] = info }); err != nil {
			return err
		}
		err := to.List(ctx, dir, func(info bucket.Info) error {
			if _, shared := lacking[info.Key]; !shared {
				return fmt.Errorf("only the copy has %s: a cluster was restored from the copy and owns it, or the "+
					"original has lost that object", info.Key)
			}
			delete(lacking, info.Key)
			return nil
		})
		if err != nil {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(lacking)) {
			data, err := bucket.ReadAll(ctx, from, lacking[key])
			if err == nil {
				err = bucket.PutBytes(ctx, to, key, data)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
