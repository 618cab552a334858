package promotion

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"ottla/controller/image"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

const seeds = 2000

var legalTransitions = []string{
	"forced → promoted", "forwarding → forced", "forwarding → mirroring", "forwarding → promoting",
	"mirroring → forced", "mirroring → forwarding", "mirroring → promoting", "promoting → forced",
	"promoting → forwarding", "promoting → mirroring", "promoting → promoted",
}

func TestNoHistoryOfStatesLosesARecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := map[string]int{}
		for seed := range uint64(seeds) {
			if err := newWorld(seed, seen).play(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		if !slices.Equal(slices.Sorted(maps.Keys(seen)), legalTransitions) {
			t.Errorf("transitions taken: %v, want each of %v", seen, legalTransitions)
		}
	})
}

func TestTheModelFindsEachMissingSafeguard(t *testing.T) {
	for _, bug := range []string{"freeze", "epochs", "commit", "transactions", "acknowledge"} {
		synctest.Test(t, func(t *testing.T) {
			for seed := range uint64(10 * seeds) {
				w := newWorld(seed, map[string]int{})
				if w.bug = bug; w.play() != nil {
					t.Logf("%s: seed %d: %v", bug, seed, w.violation)
					return
				}
			}
			t.Errorf("no seed finds the bug %q", bug)
		})
	}
}

// play runs commands under faults. Then the faults end, and a promotion must succeed.
func (w *world) play() error {
	for range 6 {
		for range 10 {
			w.elapse()
		}
		w.command()
	}
	w.calm, w.sourceDown, w.foreignProducer = true, false, false
	for _, p := range w.partitions {
		p.source = append(p.source, entry{id: w.newID(), ends: true})
	}
	for range 4 { // the first tries may meet delayed changes and the forwards of old leaders
		w.settle()
		d := driver{w, 0}
		d.finish()
		d.move(state.Transition{To: state.Promoting})
		d.finish()
	}
	w.settle()
	for _, p := range w.partitions {
		w.checkPromoted(p)
	}
	return w.violation
}

func (w *world) settle() {
	for b := range w.applied {
		w.applied[b] = len(w.images) - 1
	}
	for _, p := range w.partitions {
		for _, l := range p.leaders {
			for l.Forwarding() {
				l.deliver()
			}
		}
		p.leaders[len(p.leaders)-1].commit()
	}
}

func (w *world) command() {
	w.depth++
	defer func() { w.depth-- }()
	d := driver{w, w.rand.IntN(brokers)}
	to := pick(w, []state.Phase{state.Mirroring, state.Forwarding, state.Forwarding, state.Promoting, state.Promoting})
	d.move(state.Transition{To: to, Force: to == state.Promoting && w.fault(8)})
	if !w.fault(5) { // or the broker crashes
		d.finish()
	}
}

// move tries a transition whatever the topics' phase, so the controller has to refuse many.
func (d driver) move(tr state.Transition) {
	var c state.Change
	for _, t := range d.Image().MirrorTopics("old") {
		if (t.Mirrored() || d.fault(4)) && !d.fault(6) {
			tr.Topic, tr.Version = t.ID, t.Version
			c.Transitions = append(c.Transitions, tr)
		}
	}
	if len(c.Transitions) > 0 {
		_ = d.Submit(context.Background(), c) // checkTransitions judges what was accepted
	}
}

func (d driver) finish() {
	for _, topics := range Attempts(d.Image().MirrorTopics("old")) {
		refused, err := Finish(context.Background(), d, topics)
		for _, t := range topics {
			now := d.truth().MirroredTopic(t.ID)
			d.require(err != nil || len(refused) > 0 || !now.Mirrored(), "Finish succeeded, but %s is %s", t.Name, now.Phase)
			d.require(err != nil || t.Forced || now.Version != t.Version, "Finish left the producers of %s held", t.Name)
		}
	}
}

func (w *world) elapse() {
	for range w.rand.IntN(8) {
		w.step()
	}
}

func (w *world) step() {
	p := pick(w, w.partitions)
	switch {
	case w.fault(80):
		w.elect(p)
	case w.fault(300):
		w.sourceDown = w.fault(3)
	case w.fault(60):
		w.foreignProducer = w.fault(2)
	case w.foreignProducer && w.fault(10):
		open := transactionOpen(p.source)
		p.source = append(p.source, entry{id: w.newID(), opens: !open && w.fault(6), ends: open})
	case w.depth == 1 && w.fault(400):
		w.command()
	case len(w.delayed) > 0 && w.rand.IntN(50) == 0:
		_ = w.decide(w.delayed[0]) // its sender has given up
		w.delayed = w.delayed[1:]
	case w.rand.IntN(5) == 0:
		b := w.rand.IntN(brokers)
		w.applied[b] += w.rand.IntN(len(w.images) - w.applied[b])
	case w.rand.IntN(10) == 0:
		pick(w, p.leaders).deliver()
	default:
		for _, l := range p.leaders {
			if l.active() {
				pick(w, []func(){l.produce, l.deliver, l.copy, l.commit})()
			}
		}
	}
}

func stateOf(t *state.Topic) string {
	if t.Forced && t.Mirrored() {
		return "forced"
	}
	return string(t.Phase)
}

func (w *world) checkTransitions(before *image.Image) {
	for _, p := range w.partitions {
		old, now := before.MirroredTopic(p.topic), w.truth().MirroredTopic(p.topic)
		if old.Version == now.Version {
			continue
		}
		name := fmt.Sprint(stateOf(old), " → ", stateOf(now))
		w.seen[name]++
		w.require(slices.Contains(legalTransitions, name), "%s: illegal transition %s", p, name)
		switch {
		case now.Phase == state.Promoting:
			p.heldAt = len(p.source)
		case old.Phase == state.Promoting && now.Mirrored():
			w.require(now.Phase == old.Previous, "%s was %s, and went back to %s", p, old.Previous, now.Phase)
		}
	}
}

func (w *world) checkPromoted(p *partition) {
	t := w.truth().MirroredTopic(p.topic)
	if w.require(!t.Mirrored(), "%s is still %s", p, t.Phase); t.Mirrored() {
		return
	}
	end, reported := copiedEnd(p.committed), t.Ends[p.Partition].Offset
	w.require(protocol.Offset(end) == reported, "the copy of %s ends at %d, and not at %d", p, end, reported)
	w.require(slices.Equal(p.committed[:end], p.source[:end]), "%s differs from the source", p)
	w.require(t.Forced || end >= p.heldAt, "%s has %d of the source's %d records", p, end, p.heldAt)
	w.require(!transactionOpen(p.committed), "%s has a transaction that nothing will end", p)
	for id, offset := range p.acknowledged {
		w.require(offset < len(p.committed) && p.committed[offset].id == id, "%s has lost an acknowledged record", p)
	}
	ids := map[int]bool{}
	for _, e := range p.committed {
		w.require(!ids[e.id], "%s has record %d twice", p, e.id)
		ids[e.id] = true
	}
}
