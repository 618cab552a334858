package prefix

import (
	"context"

	"ottla/internal/storage/bucket"
)

// Refresh writes the objects that the prefix's owner depends on once more, with the same contents. They would
// otherwise be the oldest in the store, and the first that an expiry rule deletes.
func Refresh(ctx context.Context, b bucket.Bucket, storeID string, g Generation, clusterID string) error {
	if err := putVote(ctx, b, idDir, decided, storeID); err != nil {
		return err
	}
	if err := putVote(ctx, b, generationDir(g), decided, clusterID); err != nil {
		return err
	}
	spared, err := SparedBefore(ctx, b)
	if err != nil || spared == 0 {
		return err
	}
	return Spare(ctx, b, spared)
}
