package groups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/meta/mirror/position"
	"ottla/protocol"
)

const (
	groupsPerRequest = 200
	// requestTimeout bounds each of a round's requests to the source.
	requestTimeout = 10 * time.Second
	// maxHold is how long a reading waits for the source's ends. After that, one slow topic would cost all groups more
	// in repeated records than the wait can save.
	maxHold = time.Minute
)

// round copies all groups once. If it is thorough, it also reads the configs that are not due.
func (f *Follower) round(ctx context.Context, thorough bool) error {
	if f.scope().isIdle() {
		f.held = nil // the groups stay in the report, which tells how old their offsets are
		return nil
	}
	f.releaseHeld(ctx)
	if _, err := f.probe(ctx); err != nil {
		return err
	}
	ids, incomplete := f.listGroups(ctx)
	s, r := f.scope(), &reading{at: time.Now(), changes: map[position.ID]position.Set{}}
	r.before = map[position.ID]position.Group{}
	for some := range slices.Chunk(ids, groupsPerRequest) {
		f.read(ctx, s, some, r)
		f.followConfigs(ctx, some, thorough)
	}
	err := f.apply(ctx, s, r)
	for _, id := range ids {
		f.known[id].failing.note(r.at, f.known[id].err)
	}
	return cmp.Or(err, incomplete)
}

// listGroups returns the selected groups that this broker coordinates, and makes them the known ones.
func (f *Follower) listGroups(ctx context.Context) ([]position.ID, error) {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	groups, incomplete := f.source.list(limited)
	maps.DeleteFunc(groups, func(id position.ID, _ listed) bool { return !f.link.Selection.Group(id.Name) })
	if len(groups) > 0 && f.local.Image().Topic(offsetsTopic) == nil {
		if err := f.local.CreateTopic(ctx); err != nil {
			return nil, fmt.Errorf("create %s: %w", offsetsTopic, err)
		}
	}
	s, known := f.scope(), map[position.ID]*status{}
	if incomplete != nil {
		maps.Copy(known, f.known)
	}
	var ids []position.ID
	for id, l := range groups {
		if BrokerOf(s.img, id.Name) == f.link.Broker {
			ids, known[id] = append(ids, id), cmp.Or(f.known[id], &status{})
			known[id].listed = l
		}
	}
	f.known = known
	return ids, incomplete
}

// read adds the changes of some groups to r. It does not require stable offsets, which a busy transactional
// application might never have.
func (f *Follower) read(ctx context.Context, s scope, ids []position.ID, r *reading) {
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answers := f.source.positions(limited, ids, nil, false)
	var mu sync.Mutex
	inParallel(ids, func(id position.ID) {
		st, theirs := f.known[id], s.translate(answers[id].positions)
		if f.held != nil {
			f.held.lower(id, theirs)
		}
		var g position.Group
		if st.err = explain(answers[id].err, "Describe"); st.err == nil && len(theirs) > 0 {
			g, st.err = f.localGroup(ctx, id)
		}
		if st.err != nil {
			return
		}
		changes := taken(g, theirs, false)
		st.observe(s, r.at, answers[id].positions, g)
		if st.behind = len(changes) > 0; !st.behind {
			if len(theirs) > 0 { // else its topics are forced or stopped
				st.copiedAt = r.at
			}
			return
		}
		mu.Lock()
		defer mu.Unlock()
		r.changes[id], r.before[id] = changes, g
	})
}

func taken(g position.Group, positions position.Set, starting bool) position.Set {
	return filter(positions, func(tp protocol.TopicPartition, p position.Position) bool {
		return g.Takes(tp, p, starting)
	})
}

// apply stores a reading, or its urgent part. It keeps the oldest reading that has to wait, because a mirror with a
// steady lag never reaches the ends of the latest.
func (f *Follower) apply(ctx context.Context, s scope, r *reading) error {
	if len(r.changes) == 0 {
		f.held = nil
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := f.verify(limited, s, r, s.copying()); err != nil {
		return err
	}
	copied, reached := f.awaitCopied(ctx, r.ends, r)
	if reached || f.held != nil && time.Since(f.held.at) >= maxHold {
		f.held = nil
		f.storeAll(ctx, r, r.changes, copied)
		return nil
	}
	f.held = cmp.Or(f.held, r)
	f.storeAll(ctx, r, r.urgent(copied), copied)
	return nil
}

// releaseHeld stores the reading that waits, if its ends have been copied. That needs no answer from the source.
func (f *Follower) releaseHeld(ctx context.Context) {
	if f.held != nil {
		copied, reached := f.awaitCopied(ctx, f.held.ends, f.held)
		if !reached {
			return
		}
		f.storeAll(ctx, f.held, f.held.changes, copied)
		f.held = nil
	}
	f.order.forget()
}

// storeAll stores some or all changes of a reading.
func (f *Follower) storeAll(ctx context.Context, r *reading, some map[position.ID]position.Set, copied progress) {
	inParallel(slices.Collect(maps.Keys(r.changes)), func(id position.ID) {
		st := f.known[id]
		if st == nil {
			return
		}
		stripe := f.order.lock(id)
		defer stripe.Unlock()
		positions, behind := f.scope().limit(some[id], copied)
		st.err = f.store(ctx, id, stripe.claim(id, positions, r.at), false)
		st.behind = len(behind) > 0 || len(some[id]) < len(r.changes[id])
		if st.err == nil && !st.behind && r.at.After(st.copiedAt) {
			st.copiedAt = r.at
		}
	})
}

// inParallel lets the groups' writes share flushes.
func inParallel(ids []position.ID, do func(position.ID)) {
	for some := range slices.Chunk(ids, groupsPerRequest) {
		async.Each(some, func(_ int, id position.ID) { do(id) })
	}
}
