package iceberg

// This file reports the tables that were created after the metadata from which a cluster was restored or recovered.
// No catalog lists them, and their rows may be all that is left of their records.

import (
	"context"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/iceberg/table"
	"ottla/protocol"
)

// forgottenRecheck is how soon a directory that the operator has moved away leaves the report.
const forgottenRecheck = time.Minute

// Forgotten returns the locations of tables that the metadata does not know. One broker of a cluster looks for them.
func (s *Service) Forgotten() (locations []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, directory := range s.forgotten {
		locations = append(locations, s.store.Location(directory))
	}
	return locations
}

func (s *Service) looksForForgotten(img *image.Image) bool {
	if img.StorageID() == "" {
		return false
	}
	_, recovered := protocol.ParseLineage(img.ClusterID())
	return (recovered || img.Restored()) && committerOf(img, protocol.TopicID{}) == s.o.Broker
}

// watchForgotten lists the store once, and then follows what it has found.
func (s *Service) watchForgotten() {
	var found []string
	failure := fault{logger: s.o.Logger.With("work", "looking for forgotten tables")}
	for listed := false; ; {
		_, err := s.o.Owner.Generation(s.ctx)
		if err == nil && !listed {
			found, err = table.Announced(s.ctx, s.store, "tables/")
			listed = err == nil
		}
		if err == nil {
			found, err = s.keepForgotten(s.ctx, found)
		}
		failure.record(s.ctx, err)
		pause := time.Until(failure.retryAt())
		if err == nil {
			s.mu.Lock()
			s.forgotten, pause = found, forgottenRecheck
			s.mu.Unlock()
		}
		if err == nil && len(found) == 0 || !retry.Sleep(s.ctx, pause) {
			return
		}
	}
}

// keepForgotten returns those of the directories that are forgotten, or all with an error. A table is in the metadata
// before its first announcement and until after that is deleted, so the two steps come in this order.
func (s *Service) keepForgotten(ctx context.Context, directories []string) (forgotten []string, _ error) {
	if len(directories) == 0 {
		return nil, nil
	}
	if err := s.refresh(ctx); err != nil {
		return directories, err
	}
	known := map[string]bool{}
	for _, t := range s.image.Load().Tables() {
		known[t.Directory], known[t.SideDirectory()] = true, true
	}
	for _, directory := range slices.DeleteFunc(slices.Clone(directories), func(d string) bool { return known[d] }) {
		announced, err := table.IsAnnounced(ctx, s.store, directory)
		if err != nil {
			return directories, err
		}
		if announced {
			forgotten = append(forgotten, directory)
		}
	}
	return forgotten, nil
}
