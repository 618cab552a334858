package retention

// This file makes retention.ms wait for the unfinished jobs of a topic's queues. Each replica asks for itself, and only
// about records that have passed their retention, so a permission cannot take a record early.

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/group/share/state"
	"ottla/internal/base/retry"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

const (
	// expiryInterval is the pause between two rounds of questions to the share coordinators.
	expiryInterval = time.Second
	// permitTime is how long an answer counts. It is short because the log may be truncated, and its offsets reused.
	permitTime = 10 * time.Second
	// waitShown is how long Wait remembers an answer. It outlasts the default interval of retention checks.
	waitShown = 15 * time.Minute
)

// Expiry decides how far the logs of one broker may apply retention.ms. The zero value permits nothing until Run.
type Expiry struct {
	mu      sync.Mutex
	asked   map[*log.Log]protocol.Offset // the questions for the next round
	permits map[protocol.TopicIDPartition]permit
}

// permit lets the records of one log under hold.from expire.
type permit struct {
	log   *log.Log
	hold  hold
	asked protocol.Offset
	at    time.Time
}

// MayExpire is replica.Options.MayExpire. If it has no answer yet, the log is checked again when there is one.
func (e *Expiry) MayExpire(img *image.Image, l *log.Log, below protocol.Offset) protocol.Offset {
	if img.Topic(state.Topic) == nil {
		return below
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.permits[partitionOf(l)]
	if p.log != l || time.Since(p.at) >= permitTime {
		p = permit{}
	}
	if p.asked < below {
		if e.asked == nil {
			e.asked = map[*log.Log]protocol.Offset{}
		}
		e.asked[l] = max(e.asked[l], below)
	}
	return min(p.hold.from, below)
}

// Run answers the logs' questions until ctx ends.
func (e *Expiry) Run(ctx context.Context, o Options) error {
	listings := stateListings{}
	for retry.Sleep(ctx, expiryInterval) {
		e.mu.Lock()
		asked := e.asked
		e.asked = nil
		maps.DeleteFunc(e.permits, func(_ protocol.TopicIDPartition, p permit) bool {
			return time.Since(p.at) >= waitShown
		})
		e.mu.Unlock()
		for logs := range slices.Chunk(slices.Collect(maps.Keys(asked)), maxPartitions) {
			permits, err := findPermits(ctx, o, listings, logs, asked)
			if err != nil { // the cluster's health reports an unavailable coordinator
				o.Logger.Debug("expired records are kept until the next check", slog.Any("error", err))
				break
			}
			e.grant(permits)
		}
	}
	return nil
}

func (e *Expiry) grant(permits map[protocol.TopicIDPartition]permit) {
	e.mu.Lock()
	if e.permits == nil {
		e.permits = map[protocol.TopicIDPartition]permit{}
	}
	maps.Copy(e.permits, permits)
	e.mu.Unlock()
	for _, p := range permits {
		if p.hold.from > p.log.LogStartOffset() {
			p.log.CheckLocalRetention()
		}
	}
}

func findPermits(
	ctx context.Context, o Options, listings stateListings, logs []*log.Log, asked map[*log.Log]protocol.Offset,
) (map[protocol.TopicIDPartition]permit, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if err := o.Refresh(ctx); err != nil { // a broker that has been away may not know the queue
		return nil, err
	}
	img, permits := o.Image(), map[protocol.TopicIDPartition]permit{}
	for _, l := range logs {
		permits[partitionOf(l)] = permit{l, hold{from: asked[l]}, asked[l], time.Now()}
	}
	var keys []state.Key
	isQueue := func(group string) bool {
		return reader{name: group, configs: img.Config(config.Group, group)}.isQueue()
	}
	if slices.ContainsFunc(img.ConfigResources(config.Group), isQueue) {
		if err := listings.update(ctx, o, img); err != nil {
			return nil, err
		}
		for key := range listings.keys {
			_, wanted := permits[protocol.TopicIDPartition{ID: key.TopicID, Partition: key.Partition}]
			if wanted && isQueue(key.Group) && mayHold(o, img, key) {
				keys = append(keys, key)
			}
		}
		keys = append(keys, redriveKeys(o, img, listings, logs)...)
	}
	positions := o.Positions(ctx, keys)
	for i, key := range keys {
		id := protocol.TopicIDPartition{ID: key.TopicID, Partition: key.Partition}
		p := permits[id]
		h := unfinishedFrom(p.log, reader{key.Group, img.Config(config.Group, key.Group), positions[i]})
		if queue, isRedrive := strings.CutPrefix(key.Group, protocol.RedrivePrefix); isRedrive {
			h.from = max(h.from, inheritedLetters(img, queue, p.log))
		}
		if h.from < p.hold.from {
			p.hold = h
			permits[id] = p
		}
	}
	return permits, nil
}

// mayHold keeps a user who may only describe a topic from extending its retention. The jobs of a deleted user's
// queue wait for another user to take it over.
func mayHold(o Options, img *image.Image, key state.Key) bool {
	if owner, _ := img.QueueOwner(key.Group); image.IsDeleted(owner) {
		return true
	}
	topic := img.TopicByID(key.TopicID) // nil in the trash
	return topic == nil || o.MayFinish(img, key.Group, topic.Name) || o.HasConsumer(key.Group, topic.Name)
}

func unfinishedFrom(l *log.Log, r reader) hold {
	switch {
	case r.Err != nil:
		return hold{reason: sharestatus.KeptUnavailable}
	case r.Unfinished != protocol.NoOffset:
		return hold{l.OffsetOf(log.Hold{Offset: r.Unfinished, Epoch: r.WrittenIn}), sharestatus.KeptUnfinished, r.name}
	case r.isQueue() && config.Values{Override: r.configs}.String("share.auto.offset.reset") == "latest":
		return hold{from: log.NotHeld} // its jobs are yet to come
	}
	return hold{reason: sharestatus.KeptNotStarted, group: r.name}
}

func partitionOf(l *log.Log) protocol.TopicIDPartition {
	return protocol.TopicIDPartition{ID: l.TopicID(), Partition: l.TopicPartition().Partition}
}

// Wait returns what a partition has kept beyond retention.ms for a queue at its latest retention check, or zero.
func (e *Expiry) Wait(id protocol.TopicIDPartition) sharestatus.Retention {
	e.mu.Lock()
	defer e.mu.Unlock()
	if p := e.permits[id]; p.hold.group != "" && p.log.Err() == nil {
		if kept := p.asked - max(p.hold.from, p.log.LogStartOffset()); kept > 0 {
			return sharestatus.Retention{Reason: p.hold.reason, Group: p.hold.group, Offsets: int64(kept)}
		}
	}
	return sharestatus.Retention{}
}

// Checked returns the partitions that may have a Wait.
func (e *Expiry) Checked() []protocol.TopicIDPartition {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Keys(e.permits))
}
