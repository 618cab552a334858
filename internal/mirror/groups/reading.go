package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/position"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

const (
	// copyWait bounds the wait for records that are about to be copied.
	copyWait = time.Second
	// storeTimeout bounds a call of this broker's group coordinator.
	storeTimeout = 5 * time.Second
)

// reading is the positions of the source, from one moment, that differ from those here.
type reading struct {
	at      time.Time
	changes map[position.ID]position.Set
	before  map[position.ID]position.Group // what this cluster had; only in a round
	ends    offsets                        // the source's, read after the positions
}

type progress = map[protocol.TopicPartition]api.Partition

func (f *Follower) localGroup(ctx context.Context, id position.ID) (position.Group, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	g, err := f.local.Store.Group(ctx, id)
	if err != nil {
		return g, fmt.Errorf("read its offsets in this cluster: %w", err)
	}
	return g, nil
}

// translate returns the positions in followed partitions, as this cluster would store them. Beyond the end of a
// promoted copy the two clusters have different records.
func (s scope) translate(theirs position.Set) position.Set {
	ours := position.Set{}
	for tp, p := range theirs {
		if !s.follows(tp) {
			continue
		}
		t := s.topic(tp.Topic)
		if p.TopicID = t.ID; !t.Mirrored() {
			p = atMost(p, t.Ends[tp.Partition].Offset)
		}
		ours[tp] = p
	}
	return ours
}

// atMost lowers a position to a limit. It then loses its metadata, which described another offset.
func atMost(p position.Position, limit protocol.Offset) position.Position {
	if p.Offset > limit {
		p.Offset, p.Metadata = limit, ""
	}
	return p
}

func filter(all position.Set, keep func(protocol.TopicPartition, position.Position) bool) position.Set {
	kept := position.Set{}
	for tp, p := range all {
		if keep(tp, p) {
			kept[tp] = p
		}
	}
	return kept
}

// verify reads the source's ends of the changed topics and of others, and drops the positions in replaced topics.
// It lowers a position beyond the source's own end, for which a consumer would wait for ever.
func (f *Follower) verify(ctx context.Context, s scope, r *reading, others []*state.Topic) error {
	topics := map[string]*state.Topic{}
	for _, t := range others {
		topics[t.Name] = t
	}
	for _, changes := range r.changes {
		for tp := range changes {
			topics[tp.Topic] = s.topic(tp.Topic)
		}
	}
	ends, gone, err := f.source.ends(ctx, slices.Collect(maps.Values(topics)))
	if err != nil {
		return fmt.Errorf("read the source's end offsets: %w", err)
	}
	r.ends = ends
	for _, changes := range r.changes {
		for tp, p := range changes {
			t := topics[tp.Topic]
			switch end, known := ends[tp]; {
			case gone[tp.Topic], known && !t.Mirrored() && end < t.Ends[tp.Partition].Offset:
				delete(changes, tp)
			case known:
				changes[tp] = atMost(p, end)
			}
		}
	}
	return nil
}

// awaitCopied reports whether the records below the offsets are committed here. It waits briefly if they soon will be.
func (f *Follower) awaitCopied(ctx context.Context, wanted offsets, r *reading) (copied progress, reached bool) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	topics := r.topics()
	backoff := retry.Backoff{First: 20 * time.Millisecond}
	for began := time.Now(); ; {
		s := f.scope()
		if slices.ContainsFunc(topics, func(name string) bool { return s.topic(name).Mirrored() }) {
			copied = f.link.Progress(ctx, topics...)
		}
		reached, near := true, true
		for tp, offset := range wanted {
			if p, ok := copied[tp]; s.follows(tp) && s.topic(tp.Topic).Mirrored() && p.Committed < offset {
				reached, near = false, near && ok && p.LagMs != api.Unknown && p.LagMs <= copyWait.Milliseconds()
			}
		}
		if reached || !near || time.Since(began) >= copyWait || ctx.Err() != nil {
			return copied, reached
		}
		backoff.Wait(ctx)
	}
}

// urgent returns the changes that must not wait for the source's ends, because the group could otherwise skip records:
// a step back, and one from no position or a deleted record, where auto.offset.reset would apply.
func (r *reading) urgent(copied progress) map[position.ID]position.Set {
	part := map[position.ID]position.Set{}
	for id, changes := range r.changes {
		part[id] = filter(changes, func(tp protocol.TopicPartition, p position.Position) bool {
			old, exists := r.before[id].Stored[tp]
			return !exists || p.Offset < old.Offset || old.Offset < max(copied[tp].SourceStart, 0)
		})
	}
	return part
}

// lower takes back what a reset at the source has undone since the reading.
func (r *reading) lower(id position.ID, later position.Set) {
	for tp, p := range r.changes[id] {
		if now, ok := later[tp]; ok && now.Offset < p.Offset {
			r.changes[id][tp] = now
		}
	}
}

func (r *reading) topics() []string {
	names := map[string]bool{}
	for tp := range r.ends {
		names[tp.Topic] = true
	}
	for _, changes := range r.changes {
		for tp := range changes {
			names[tp.Topic] = true
		}
	}
	return slices.Collect(maps.Keys(names))
}

// limit lowers positions to what is committed here. behind has the partitions for which that is not the last word.
func (s scope) limit(changes position.Set, copied progress) (limited position.Set, behind []protocol.TopicPartition) {
	limited = s.translate(changes)
	for tp, p := range limited {
		switch here, known := copied[tp]; {
		case p.TopicID != changes[tp].TopicID, (!known || here.Committed < 0) && s.topic(tp.Topic).Mirrored():
			delete(limited, tp)
			behind = append(behind, tp)
		case s.topic(tp.Topic).Mirrored() && p.Offset > here.Committed:
			limited[tp] = atMost(p, here.Committed)
			behind = append(behind, tp)
		}
	}
	return limited, behind
}

func (f *Follower) store(ctx context.Context, id position.ID, positions position.Set, starting bool) error {
	if len(positions) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := f.local.Store.Copy(ctx, id, positions, starting); err != nil {
		return fmt.Errorf("store its offsets in this cluster: %w", err)
	}
	return nil
}

// order keeps a round from storing positions over those of a later reading. It is striped by group.
type order [64]orderStripe

type orderStripe struct {
	// held is a semaphore. A round holds it from claim until the positions are stored, which can take seconds.
	held   chan struct{}
	readAt map[groupPartition]time.Time
}

func (s *orderStripe) Lock()   { s.held <- struct{}{} }
func (s *orderStripe) Unlock() { <-s.held }

func newOrder() *order {
	o := new(order)
	for n := range o {
		o[n].held = make(chan struct{}, 1)
	}
	return o
}

type groupPartition struct {
	position.ID
	protocol.TopicPartition
}

func (o *order) lock(id position.ID) *orderStripe {
	stripe := &o[protocol.Shard(id.Name, len(o))]
	stripe.Lock()
	return stripe
}

// claim returns the positions that no later reading has claimed.
func (o *orderStripe) claim(id position.ID, positions position.Set, at time.Time) position.Set {
	if o.readAt == nil {
		o.readAt = map[groupPartition]time.Time{}
	}
	latest := position.Set{}
	for tp, p := range positions {
		if key := (groupPartition{id, tp}); !o.readAt[key].After(at) {
			o.readAt[key], latest[tp] = at, p
		}
	}
	return latest
}

// forget drops all claims. It is called when no round has a reading.
func (o *order) forget() {
	for n := range o {
		o[n].Lock()
		o[n].readAt = nil
		o[n].Unlock()
	}
}
