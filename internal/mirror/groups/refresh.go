package groups

import (
	"context"
	"maps"
	"slices"
	"time"

	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

const (
	// readTimeout bounds a probe, and each of a refresh's requests to the source.
	readTimeout = 3 * time.Second
	// Clients get the stored positions once the whole source has failed for sourceGrace, or their group for
	// groupGrace, which lets the source replace a dead coordinator.
	sourceGrace = 5 * time.Second
	groupGrace  = 30 * time.Second
	// A consumer's refresh is repeated for consumerHold. Its heartbeats wait behind the request, so no request is kept
	// for longer than maxWait.
	consumerHold = 2 * time.Second
	maxWait      = 8 * time.Second
	toolWait     = 500 * time.Millisecond
)

// outcome is the result of one refresh.
type outcome struct {
	failed  bool
	waiting []protocol.TopicPartition // their positions are not here yet
}

func (o outcome) serves(r position.Request) bool {
	if o.failed || len(o.waiting) == 0 {
		return !o.failed
	}
	waiting := map[protocol.TopicPartition]bool{}
	for _, tp := range o.waiting {
		waiting[tp] = true
	}
	return r.Partitions != nil &&
		!slices.ContainsFunc(r.Partitions, func(tp protocol.TopicPartition) bool { return waiting[tp] })
}

// refresh does not block, and calls done once.
func (f *Follower) refresh(r position.Request, done func(usable bool)) {
	f.mu.Lock()
	lagging := f.holding
	f.mu.Unlock()
	if f.outage.lasted(sourceGrace) || r.Asker == position.Tool && (lagging || f.outage.lasted(0)) {
		done(true)
	} else if !f.refreshes.admit(r.Asker, func(ctx context.Context) { done(f.awaitRefresh(ctx, r)) }) {
		done(false)
	}
}

func (f *Follower) awaitRefresh(ctx context.Context, r position.Request) (usable bool) {
	limit := maxWait
	switch r.Asker {
	case position.Tool:
		limit = toolWait
	case position.Consumer:
		defer func() { f.refreshes.answered(r.ID, usable) }()
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for began := time.Now(); ; {
		flight := f.refreshes.join(r, f.refreshNow)
		if flight == nil {
			return false
		}
		select {
		case <-flight.done:
		case <-ctx.Done():
			return false
		}
		usable = flight.outcome.serves(r) || f.outage.lasted(sourceGrace)
		if usable || r.Asker != position.Consumer || time.Since(began) >= consumerHold {
			return usable
		}
	}
}

// refreshNow copies the positions of one group. It names the partitions if it can, because a list of all offsets
// leaves out those whose first commit is pending.
func (f *Follower) refreshNow(ctx context.Context, req position.Request) outcome {
	if hasGroups, err := f.probe(ctx); err != nil || !hasGroups {
		return outcome{failed: err != nil}
	}
	id, starting, r := req.ID, req.Asker != position.Tool, &reading{at: time.Now()}
	limited, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	answer := f.source.positions(limited, []position.ID{id}, req.Partitions, starting)[id]
	if answer.err != nil {
		return f.unreadable(req, answer.err)
	}
	s := f.scope()
	theirs := s.translate(answer.positions)
	stripe := f.order.lock(id)
	stripe.claim(id, theirs, r.at)
	stripe.Unlock()
	g, err := f.localGroup(ctx, id)
	if err != nil {
		return f.unstorable(id, err)
	}
	if id.Share && len(theirs) > 0 && !g.Closed {
		if err := f.refreshConfigs(ctx, id.Name, s.topicsOf(theirs), s.isMirrored(theirs)); err != nil {
			return f.unreadable(req, err)
		}
	}
	waiting := s.undecided(answer, g)
	if r.changes = map[position.ID]position.Set{id: taken(g, theirs, starting)}; len(r.changes[id]) > 0 {
		limited, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		if err := f.verify(limited, s, r, nil); err != nil {
			return f.unreadable(req, err)
		}
		behind, err := f.storeOnceCopied(ctx, id, r, starting)
		if err != nil {
			return f.unstorable(id, err)
		}
		waiting = append(waiting, behind...)
	}
	f.refreshes.succeeded(id)
	return outcome{waiting: waiting}
}

// undecided returns the partitions whose position is pending in a transaction, or whose topic is not here yet.
func (s scope) undecided(answer fetched, g position.Group) []protocol.TopicPartition {
	pending := slices.DeleteFunc(answer.pending, func(tp protocol.TopicPartition) bool {
		return !s.follows(tp) && !s.expects(tp.Topic) || g.Stored[tp].Origin == position.Own
	})
	early := filter(answer.positions, func(tp protocol.TopicPartition, _ position.Position) bool {
		return s.expects(tp.Topic)
	})
	return slices.AppendSeq(pending, maps.Keys(early))
}

func (f *Follower) storeOnceCopied(
	ctx context.Context, id position.ID, r *reading, starting bool,
) (behind []protocol.TopicPartition, _ error) {
	wanted := offsets{}
	for tp, p := range r.changes[id] {
		wanted[tp] = p.Offset
	}
	copied, _ := f.awaitCopied(ctx, wanted, r)
	positions, behind := f.scope().limit(r.changes[id], copied)
	return behind, f.store(ctx, id, positions, starting)
}

// unreadable lets clients have the stored positions if the source is not going to tell its own.
func (f *Follower) unreadable(r position.Request, err error) outcome {
	return outcome{failed: r.Asker == position.Tool || !f.refreshes.givesUp(r.ID, err)}
}

// unstorable keeps clients waiting, because the stored positions may be wrong. The rounds report the cause.
func (f *Follower) unstorable(id position.ID, err error) outcome {
	f.link.Logger.Debug("cannot refresh a group's offsets", "group", protocol.Printable(id.Name), "error", err)
	return outcome{failed: true}
}
