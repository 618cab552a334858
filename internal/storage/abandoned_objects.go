package storage

// This file gives a catalog to a cluster that was restored to a moment before its first tiered topic. Only the
// catalog's sweep can delete the range objects of the later history, once the backup has released them.

import (
	"context"
	"errors"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
)

func isRewoundWithoutCatalog(img *image.Image, _ *image.Delta) bool {
	return img.Catalog() == nil && img.StorageID() != "" && img.RewoundGeneration() > 0
}

// ensureCatalog tries once a minute, until the cluster has a catalog or turns out to need none.
func (s *Parts) ensureCatalog(ctx context.Context) error {
	found := errors.New("found")
	for retry.Sleep(ctx, time.Minute) && isRewoundWithoutCatalog(s.Image(), nil) {
		err := s.objects.List(ctx, object.KeyPrefix, func(bucket.Info) error { return found })
		if errors.Is(err, found) {
			err = async.AwaitError(ctx, s.TopicCreator(catalog.Topic))
		}
		if err == nil {
			break
		}
		s.Logger.Debug("cannot begin to delete the objects of the history after the restored moment", "error", err)
	}
	<-ctx.Done() // a task that ends by itself stops the node
	return nil
}
