// Package compaction finds out how far a mirror's source has compacted its partitions, because the cleaner here
// may go no further (state.Topic.Compacted).
//
// Kafka's protocol does not tell. But a cleaner works from the log start upwards, so if the source lacks a record
// that the copy has, it has compacted everything below. The leader of each partition compares a few small samples
// of both logs to find such a record. A miss only delays compaction, and the more there is to remove, the less
// likely it is. A partition is left alone until the cleaner is waiting for it.
package compaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/log"
	"ottla/protocol"
)

const (
	// The time between two searches of a partition doubles while they find nothing.
	minInterval, maxInterval = 2 * time.Minute, time.Hour
	// partitionsPerChange bounds the searches that share one lookup of leaders and one metadata change.
	partitionsPerChange = 64
	requestTimeout      = 30 * time.Second
)

// Log is a mirrored partition that this broker leads: see replica.MirroredLeader.
type Log interface {
	Offsets() log.Offsets
	Read(from protocol.Offset, buf []byte) ([]byte, error)
	AwaitsCompaction() bool
}

// Prober searches the partitions of one mirror that this broker leads, one at a time.
type Prober struct {
	link     *link.Link
	leader   func(protocol.TopicIDPartition) (Log, error)
	backoffs map[protocol.TopicIDPartition]backoff
}

type backoff struct {
	interval time.Duration
	until    time.Time
}

type partition struct {
	id  protocol.TopicIDPartition
	log Log
}

// New returns a Prober, which does nothing without Run.
func New(l *link.Link, leader func(protocol.TopicIDPartition) (Log, error)) *Prober {
	return &Prober{link: l, leader: leader, backoffs: map[protocol.TopicIDPartition]backoff{}}
}

// Run searches until ctx ends.
func (p *Prober) Run(ctx context.Context) {
	for retry.Sleep(ctx, minInterval) {
		if err := p.round(ctx); err != nil && ctx.Err() == nil {
			p.link.Logger.Warn("cannot find out how far the source has compacted; compaction of the copy waits",
				slog.Any("error", err))
		}
	}
}

// round searches the partitions that are due, and returns the first error.
func (p *Prober) round(ctx context.Context) (first error) {
	img, _ := p.link.Image()
	maps.DeleteFunc(p.backoffs, func(id protocol.TopicIDPartition, _ backoff) bool { return !copied(img, id) })
	for _, t := range img.MirrorTopics(p.link.Mirror.Name) {
		for partitions := range slices.Chunk(p.takeDue(img, t), partitionsPerChange) {
			if first = cmp.Or(first, p.probe(ctx, t, partitions)); ctx.Err() != nil {
				return first
			}
		}
	}
	return first
}

// copied reports whether a partition still follows the source. A stopped one may have another history there.
func copied(img *image.Image, id protocol.TopicIDPartition) bool {
	t := img.MirroredTopic(id.ID)
	return t.Mirrored() && !t.Forced && t.Stopped[id.Partition] == ""
}

// takeDue returns the partitions of t that are to be searched now, and schedules their next search.
func (p *Prober) takeDue(img *image.Image, t *state.Topic) (due []partition) {
	topic, now := img.TopicByID(t.ID), time.Now()
	if topic == nil {
		return nil
	}
	for n := range topic.Partitions {
		id := protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}
		if topic.Partitions[n].Leader != p.link.Broker || !copied(img, id) || now.Before(p.backoffs[id].until) {
			continue
		}
		// If the leadership has moved or the log has failed, the next leader searches.
		if l, err := p.leader(id); err == nil && l.AwaitsCompaction() {
			interval := min(2*max(p.backoffs[id].interval, minInterval), maxInterval)
			p.backoffs[id] = backoff{interval, now.Add(interval)}
			due = append(due, partition{id, l})
		}
	}
	return due
}

// probe searches partitions of t, and submits what it has found.
func (p *Prober) probe(ctx context.Context, t *state.Topic, partitions []partition) (first error) {
	source, err := locate(ctx, p.link, t)
	if err != nil {
		return fmt.Errorf("topic %s: %w", t.Name, err)
	}
	var found []state.Compaction
	for _, part := range partitions {
		n, offsets := part.id.Partition, part.log.Offsets()
		s := search{
			local:  func(from protocol.Offset) ([]byte, error) { return readLocal(ctx, part.log, from) },
			source: func(from protocol.Offset) ([]byte, error) { return source.fetch(ctx, n, from) },
		}
		known := max(t.Compacted[n], offsets.LogStart)
		below, err := s.run(known, offsets.LastStable)
		if err != nil && first == nil {
			first = fmt.Errorf("partition %s-%d: %w", t.Name, n, err)
		}
		if img, _ := p.link.Image(); below > known && copied(img, part.id) {
			found = append(found, state.Compaction{Partition: part.id, Below: below})
			delete(p.backoffs, part.id)
		}
	}
	if len(found) == 0 {
		return first
	}
	submitCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return cmp.Or(first, p.link.Submit(submitCtx, state.Change{Compactions: found}))
}

// readLocal reads a sample of the copy, and waits for it if it is in tiered storage.
func readLocal(ctx context.Context, l Log, from protocol.Offset) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for buf := make([]byte, sampleBytes); ctx.Err() == nil; {
		batches, err := l.Read(from, buf)
		var pending *log.PendingError
		if !errors.As(err, &pending) {
			return batches, err
		}
		select {
		case <-ctx.Done():
		case <-pending.Ready:
		}
	}
	return nil, ctx.Err()
}
