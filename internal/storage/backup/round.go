package backup

// This file is the coordinator's side of one round.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/group/txn"
	"ottla/internal/base/async"
	"ottla/internal/base/marker"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/catalog"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// prepareTime leaves a new leader the time to load its logs.
	prepareTime = 30 * time.Second
	// assignmentsPerCall keeps a call below the relay's limit on a request.
	assignmentsPerCall = 4096
)

// internalPasses has the pass that cuts each internal topic. Those that it lacks are not copied.
var internalPasses = map[string]op{
	"__consumer_offsets": opPositions, "__share_group_state": opPositions, "__ottla_schemas": opSchemas,
}

// leader is the coordinator's end of a session. After any error the coordinator begins a new one.
type leader struct {
	session  int64
	open     bool
	assigned map[protocol.TopicIDPartition]assignment
	unsent   []assignment
	shards   int // see request.Shards
}

// round makes one step.
type round struct {
	*coordinator
	image *image.Image
	state archive.State

	flaw              error // the first reason why the step is not a moment
	copied, remaining int64

	behind    behindSince
	whyBehind error // for the first of them
}

func (r *round) void(why error) { r.flaw = cmp.Or(r.flaw, why) }

func (r *round) run(ctx context.Context, order copyOrder) archive.Step {
	r.assign()
	step := archive.Step{Changed: archive.Positions{}, Settings: r.settings(r.pass(ctx, opPrepare, prepareTime))}
	r.voidIfNewlyBehind()
	if r.flaw == nil {
		r.pass(ctx, opHold, holdLease)
	}
	for _, pass := range []op{opPositions, opRecords, opSchemas} {
		r.pass(ctx, pass, askTime)
	}
	step.Time = time.Now()

	var checking sync.WaitGroup
	var outdated error
	checking.Go(func() { // meanwhile, because the leaders should pin their views at once
		step.Image, outdated = r.currentImage(ctx)
		if outdated == nil {
			outdated = compareLayouts(r.image.Live(), step.Image.Live())
		}
	})
	results := r.callAll(ctx, request{Op: opCopy, Copy: order}, CallTime)
	checking.Wait()
	r.void(outdated)

	for id, result := range results {
		if err := r.absorb(&step, result); err != nil {
			r.drop(id, err)
		}
	}
	for p := range r.state.Positions {
		if r.passOf(p) == "" && !r.isBehind(p) {
			step.Removed = append(step.Removed, p)
		}
	}
	if r.remaining > 0 {
		r.void(errCopying)
	}
	r.voidIfNewlyBehind()
	step.IsMoment = r.flaw == nil
	if step.IsMoment {
		r.markBehind(&step)
	}
	if !step.IsMoment {
		step.Image = nil
	}
	return step
}

// assign works out the assignments to send to each broker in service.
func (r *round) assign() {
	img := r.image.Live()
	maps.DeleteFunc(r.leaders, func(id protocol.BrokerID, _ *leader) bool {
		return img.Broker(id) == nil || img.Broker(id).Fenced
	})
	for _, b := range img.Brokers() {
		if !b.Fenced && r.leaders[b.ID] == nil {
			r.leaders[b.ID] = &leader{session: rand.Int64(), assigned: map[protocol.TopicIDPartition]assignment{}}
		}
	}
	for id, l := range r.leaders {
		l.shards = 0
		for p := range l.assigned {
			if state := img.Partition(p.ID, p.Partition); state == nil || state.Leader != id || r.passOf(p) == "" {
				delete(l.assigned, p)
				l.unsent = append(l.unsent, assignment{Partition: p})
			}
		}
	}
	for t := range img.Topics() {
		if pass := r.passOf(protocol.TopicIDPartition{ID: t.ID}); pass != "" || t.Name == txn.Topic {
			r.assignTopic(t, pass)
		}
	}
	r.leaveMergesBehind()
}

// passOf returns the pass that cuts a partition, or "" if it is not copied.
func (r *round) passOf(p protocol.TopicIDPartition) op {
	img := r.image.Live()
	switch t := img.TopicByID(p.ID); {
	case img.Partition(p.ID, p.Partition) == nil, img.Restoring(p.ID), isExcluded(img, t):
		return ""
	case img.IsInternal(t.Name):
		return internalPasses[t.Name]
	}
	return opRecords
}

func isExcluded(img *image.Image, t *image.Topic) bool {
	return config.ExcludedFromBackup(img.Config(config.Topic, t.Name))
}

func (r *round) assignTopic(t *image.Topic, pass op) {
	for i := range t.Partitions {
		p, l := protocol.TopicIDPartition{ID: t.ID, Partition: int32(i)}, r.leaders[t.Partitions[i].Leader]
		a := assignment{Partition: p, Epoch: t.Partitions[i].LeaderEpoch, Pass: pass}
		if at := r.state.Positions[p]; !at.Broken {
			a.Stored = progress{at.Chain, at.Start, at.End, at.LastEpoch, at.Bytes, tierProgressOf(at.Entry)}
		}
		switch {
		case l == nil:
			r.leaveBehind(fmt.Errorf("%s-%d has no leader", t.Name, i), p)
		case t.Name == txn.Topic:
			l.shards++
		case l.assigned[p] != a:
			l.assigned[p] = a
			l.unsent = append(l.unsent, a)
		}
	}
}

func (r *round) pass(ctx context.Context, pass op, limit time.Duration) map[protocol.BrokerID]response {
	return r.callAll(ctx, request{Op: pass}, limit)
}

// callAll returns when all brokers have answered or failed. Those that fail leave the round.
func (r *round) callAll(ctx context.Context, req request, limit time.Duration) map[protocol.BrokerID]response {
	ids := slices.Sorted(maps.Keys(r.leaders))
	answers, failures := make([]response, len(ids)), make([]error, len(ids))
	async.Each(ids, func(i int, id protocol.BrokerID) { answers[i], failures[i] = r.callLeader(ctx, id, req, limit) })
	results := map[protocol.BrokerID]response{}
	for i, id := range ids {
		if failures[i] != nil {
			r.drop(id, failures[i])
			continue
		}
		if problem := answers[i].Problem; problem != "" {
			r.void(fmt.Errorf("broker %d: %s", id, problem))
		}
		if behind := answers[i].Behind; len(behind) > 0 {
			r.leaveBehind(fmt.Errorf("broker %d: %s", id, answers[i].BehindCause), behind...)
		}
		results[id] = answers[i]
	}
	return results
}

func (r *round) callLeader(
	ctx context.Context, id protocol.BrokerID, req request, limit time.Duration,
) (response, error) {
	l := r.leaders[id]
	for !l.open || len(l.unsent) > 0 {
		n := min(len(l.unsent), assignmentsPerCall)
		assign := request{Op: opAssign, Session: l.session, Opens: !l.open, Assigned: l.unsent[:n]}
		if _, err := r.call(ctx, id, assign, askTime); err != nil {
			return response{}, err
		}
		l.open, l.unsent = true, l.unsent[n:]
	}
	req.Session, req.Shards = l.session, l.shards
	req.AllowsBehind = r.allowsBehind()
	return r.call(ctx, id, req, limit)
}

func (r *round) drop(id protocol.BrokerID, err error) {
	delete(r.leaders, id)
	r.void(fmt.Errorf("broker %d: %w", id, err))
}

// settings returns the safeguards of the registered brokers. One that is down keeps its last ones.
func (r *round) settings(prepared map[protocol.BrokerID]response) archive.Settings {
	all := archive.Settings{}
	for _, b := range r.image.Brokers() {
		if answer, ok := prepared[b.ID]; ok {
			all[b.ID] = answer.Safeguards
		} else if last, ok := r.state.Settings[b.ID]; ok {
			all[b.ID] = last
		}
	}
	return all
}

// absorb adds all of a leader's result to a step, or nothing.
func (r *round) absorb(step *archive.Step, result response) error {
	changed := archive.Positions{}
	for _, c := range result.Changed {
		s := c.Stored
		at := archive.Position{Chain: s.Chain, Start: s.Start, End: s.End, LastEpoch: s.LastEpoch, Bytes: s.Bytes}
		if c.Entry != nil {
			entry, err := catalog.ParseEntry(c.Entry)
			if err != nil {
				return err
			}
			at.Entry = &entry
		} else if s.Tier.Listed {
			at.Entry = r.state.Positions[c.Partition].Entry
		}
		changed[c.Partition] = at
	}
	maps.Copy(step.Changed, changed)
	step.Packs = append(step.Packs, result.Packs...)
	r.copied += result.Copied
	r.remaining += result.Remaining
	return nil
}

// compareLayouts returns nil if two images have the same partitions, of the same kinds and in the same leader epochs.
func compareLayouts(before, after *image.Image) error {
	for t := range before.Topics() {
		if after.TopicByID(t.ID) == nil {
			return errors.New("a topic was deleted during the round")
		}
	}
	sameEpoch := func(a, b image.Partition) bool { return a.LeaderEpoch == b.LeaderEpoch && a.Leader == b.Leader }
	for t := range after.Topics() {
		switch old := before.TopicByID(t.ID); {
		case old == nil, before.Restoring(t.ID) != after.Restoring(t.ID):
			return errors.New("a topic was created during the round")
		case old != t && !slices.EqualFunc(old.Partitions, t.Partitions, sameEpoch):
			return fmt.Errorf("the leaders of %s changed during the round", t.Name)
		case config.Tiered(before.Config(config.Topic, t.Name)) != config.Tiered(after.Config(config.Topic, t.Name)):
			return fmt.Errorf("tiering of %s was switched during the round", t.Name)
		case isExcluded(before, old) != isExcluded(after, t):
			return fmt.Errorf("%s of %s was switched during the round", marker.BackupExclude, t.Name)
		}
	}
	return nil
}
