package storage

// This file gives up the objects that are kept although nothing lists them.

import (
	"context"
	"fmt"

	"ottla/internal/storage/prefix"
	"ottla/protocol"
	"ottla/protocol/config"
)

// release ends the protection of unlisted objects, and makes garbage of those in this broker's shards of the catalog.
func (s *Service) release(ctx context.Context) error {
	img := s.o.Cluster.Image()
	for t := range img.Live().Topics() {
		for n, p := range t.Partitions {
			if p.Leader == protocol.NoBroker && (t == img.Catalog() || config.Tiered(img.Config(config.Topic, t.Name))) {
				return fmt.Errorf("%s-%d has no leader, and may need them when it gets one", t.Name, n)
			}
		}
	}
	if _, err := s.o.Store.Confirm(ctx); err != nil {
		return err
	}
	if err := prefix.Release(ctx, s.o.Store.Bucket); err != nil {
		return err
	}
	if err := s.o.Cluster.setConfig(ctx, config.KeepUnlisted, nil); err != nil {
		return fmt.Errorf("unset %s: %w", config.KeepUnlisted, err)
	}
	kept, err := s.o.Collector.Release()
	if err == nil && kept > 0 {
		return fmt.Errorf("%d objects stay until their partitions' leaders have looked at them; try again", kept)
	}
	return err
}
