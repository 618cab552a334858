package journal

// This file times the rounds. A diskless partition is restored from the rounds of its successive leaders and of the
// catalog's, whose delays must not add up.

import (
	"context"
	"errors"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// Follow brings the next round forward if a diskless partition or one of the catalog has a new leader, on any broker:
// a new leader's tail begins at a tiered end that the journaled catalog may lack. It does not block.
func (j *Journal) Follow(img *image.Image, d *image.Delta) {
	sameLeader := func(a, b image.Partition) bool { return a.Leader == b.Leader }
	for _, c := range d.Topics {
		if c.New == nil || !img.HasPointers(c.New.Name) && (c.New.Name != protocol.CatalogTopic || !hasTails(img)) {
			continue
		}
		if c.Old == nil || !slices.EqualFunc(c.Old.Partitions, c.New.Partitions, sameLeader) {
			j.hurry()
			return
		}
	}
}

// hurry brings the next round forward.
func (j *Journal) hurry() { async.Signal(j.early) }

func hasTails(img *image.Image) bool { return img != nil && img.StorageEpoch() > 0 }

// awaitRound waits for the round after the one that has returned err, or until ctx ends.
func (j *Journal) awaitRound(ctx context.Context, began time.Time, err error) {
	interval := j.o.Interval()
	pause := interval - time.Since(began)
	if hasTails(j.o.Broker.Image()) { // all brokers at the same time
		pause -= began.Sub(began.Truncate(interval))
	}
	if errors.Is(err, errNotReady) && !errors.Is(j.Status().Err, errNotReady) {
		pause = min(pause, readyPause)
	}
	due, cancel := context.WithTimeout(ctx, pause)
	defer cancel()
	select {
	case <-due.Done():
	case <-j.early:
		retry.Sleep(due, readyPause-time.Since(began)) // bounds the uploads during a series of elections
	}
}
