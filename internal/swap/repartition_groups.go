package swap

// This file carries the positions of groups and queues from the source of a repartition to its copy.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/group"
	"ottla/group/share/state"
	"ottla/internal/base/async"
	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

const (
	groupsAtOnce = 32
	// rejoinTime is how long the swap waits for removed members: a third of the clients' session timeout, within
	// which a living one sends a heartbeat.
	rejoinTime = 15 * time.Second
)

// place is where a group goes on in the copy.
type place struct {
	group.Reader
	offsets  []protocol.Offset // nil if it has no position in the source, and needs none
	caughtUp bool
	err      error
}

func (r *repartition) readers(ctx context.Context) (readers []group.Reader, _ error) {
	responses, err := r.callCoordinators(ctx, request{Op: opReaders})
	for _, resp := range responses {
		readers = append(readers, resp.Readers...)
	}
	return readers, err
}

// placeGroups translates the position of each reader of the source. The copy must be whole.
func (r *repartition) placeGroups(ctx context.Context) (places []place, _ error) {
	readers, err := r.readers(ctx)
	for some := range slices.Chunk(readers, groupsAtOnce) {
		places = append(places, async.Map(some, func(reader group.Reader) place { return r.placeOf(ctx, reader) })...)
	}
	for _, p := range places {
		err = cmp.Or(err, p.err)
	}
	return places, err
}

func (r *repartition) placeOf(ctx context.Context, reader group.Reader) place {
	p := place{Reader: reader, caughtUp: true}
	if p.Share {
		p.Offsets = map[int32]protocol.Offset{}
		for n, at := range r.s.shares.Positions(ctx, shareKeys(reader, r.swap.Sources[0].ID, len(r.feeds))) {
			p.err = cmp.Or(p.err, at.Err)
			if at.Unfinished != protocol.NoOffset {
				p.Offsets[int32(n)] = at.Unfinished
			}
		}
	}
	if len(p.Offsets) == 0 && (p.Share || p.Members == 0) {
		return p
	}
	read := make([]protocol.Offset, len(r.feeds))
	for n, f := range r.feeds {
		read[n] = max(p.Offsets[int32(n)], f.Start) // without an offset it may have read nothing
		if !p.Share && read[n] >= r.dealer.visibleEnds[n] {
			read[n] = f.End
		}
	}
	p.offsets, p.caughtUp = r.dealer.translate(read)
	return p
}

func shareKeys(reader group.Reader, topic protocol.TopicID, partitions int) (keys []state.Key) {
	for n := range int32(partitions) {
		keys = append(keys, state.Key{Group: string(reader.Group), TopicID: topic, Partition: n})
	}
	return keys
}

func refusalOfBehind(behind []place) topicrestore.Refusal {
	const mostNames = 10
	refusal := topicrestore.Refusal{
		Reason: phrase.Quantity(len(behind), "group") + " could get records again, for not having caught up.",
	}
	for _, p := range behind {
		refusal.Behind = append(refusal.Behind, fmt.Sprintf("%.255s", p.Group))
	}
	slices.Sort(refusal.Behind)
	refusal.Behind = refusal.Behind[:min(len(behind), mostNames)]
	return refusal
}

// carryGroups gives each group its position in the copy. The coordinators take no more commits for the source.
func (r *repartition) carryGroups(ctx context.Context) error {
	places, err := r.placeGroups(ctx)
	if err != nil {
		return err
	}
	if r.members == nil {
		r.members = map[string]int{}
		for _, p := range places {
			if !p.Share {
				r.members[string(p.Group)] = p.Members
			}
		}
	}
	for some := range slices.Chunk(places, groupsAtOnce) {
		if err := cmp.Or(async.Map(some, func(p place) error { return r.carry(ctx, p) })...); err != nil {
			return fmt.Errorf("cannot give a group its offsets in the copy: %w", err)
		}
	}
	return nil
}

func (r *repartition) carry(ctx context.Context, p place) error {
	if p.offsets == nil {
		return nil
	}
	shards := r.img.Topic(group.Topic).Partitions
	coordinator := shards[protocol.Shard(string(p.Group), len(shards))].Leader
	req := request{Op: opPlace, Swap: r.id, Phase: r.swap.Phase, Group: p.Group}
	if !p.Share {
		req.Offsets, req.AtStart = p.offsets, len(p.Offsets) == 0
	}
	if _, err := r.s.call(ctx, coordinator, req); err != nil || !p.Share {
		return err
	}
	return r.s.shares.Place(ctx, shareKeys(p.Reader, r.id.Topic, len(p.offsets)), p.offsets)
}

// awaitMembers returns when the removed members have rejoined, or have had time to. Until a member learns of its
// removal, it would read the copy at its offsets in the source.
func (r *repartition) awaitMembers(ctx context.Context) error {
	began := time.Now()
	for {
		readers, err := r.readers(ctx)
		if err != nil {
			return err
		}
		present := map[string]int{}
		for _, reader := range readers {
			present[string(reader.Group)] = reader.Members
		}
		isWaitedFor := false
		for id, before := range r.members {
			isWaitedFor = isWaitedFor || present[id] < before
		}
		if !isWaitedFor || time.Since(began) > rejoinTime || !retry.Sleep(ctx, pollTime) {
			return ctx.Err()
		}
	}
}
