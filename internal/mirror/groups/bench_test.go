package groups

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/position"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/protocol"
)

var (
	in, out  = protocol.TopicPartition{Topic: "in"}, protocol.TopicPartition{Topic: "out"}
	inID     = protocol.TopicID{1}
	theGroup = position.ID{Name: "g"}
)

// bench is a running follower with all that it talks to. The source has theGroup at offset 10 of in. Both partitions
// end at 100, and are copied.
type bench struct {
	position.Store // for the methods of share groups, which it has none of

	t        *testing.T
	follower *Follower

	sync.Mutex
	img                         *image.Image
	theirs, sourceEnds, ourEnds offsets
	pending                     []protocol.TopicPartition
	gone                        map[string]bool
	down, groupErr              error
	sourceStart                 protocol.Offset
	stableReads                 int
	ours                        position.Group
}

func withBench(t *testing.T, test func(b *bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{
			t: t, img: image.Empty(), theirs: offsets{in: 10},
			sourceEnds: offsets{in: 100, out: 100}, ourEnds: offsets{in: 100, out: 100},
			ours: position.Group{Stored: map[protocol.TopicPartition]position.Stored{}},
		}
		m := &state.Mirror{Name: "m", ID: protocol.ID{1}, Phase: state.Mirroring}
		b.apply(image.MirrorRecords(m, nil)...)
		for n, name := range []string{in.Topic, out.Topic, offsetsTopic} {
			id := protocol.TopicID{byte(n + 1)}
			b.apply(record.Of(&record.Topic{Name: name, Id: id[:]}), record.Of(&record.Partition{
				TopicId: id[:], Replicas: []int32{1}, Isr: []int32{1}, Leader: 1, Directories: make([]byte, 16),
			}))
			if name != offsetsTopic {
				b.apply(image.MirrorTopicRecords(&state.Topic{Mirror: "m", Name: name, ID: id, Phase: m.Phase})...)
			}
		}
		l := &link.Link{Mirror: m, Broker: 1, Logger: slog.New(slog.DiscardHandler), Progress: b.progress}
		b.follower = New(l, &Coordinator{Store: b, Image: b.image})
		b.follower.source = b
		b.expectRefresh(position.Consumer, in, false) // the follower does not run yet
		go b.follower.Run(t.Context())
		b.expectAfter(0, 10)
		test(b)
	})
}

func (b *bench) lock() (unlock func()) {
	b.Lock()
	return b.Unlock
}

func (b *bench) change(do func()) {
	defer b.lock()()
	do()
}

func (b *bench) apply(records ...*record.Record) {
	defer b.lock()()
	b.img, _ = b.img.Apply(1, 1, records)
}

func (b *bench) promote(topic string, end protocol.Offset, forced bool) {
	b.apply(image.MirrorTopicRecords(&state.Topic{
		Mirror: "m", Name: topic, ID: b.image().Topic(topic).ID, Phase: state.Promoted, Forced: forced,
		Ends: []state.End{{Offset: end}},
	})...)
}

func (b *bench) expectAfter(d time.Duration, want protocol.Offset) {
	b.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	defer b.lock()()
	if got := b.ours.Stored[in].Offset; got != want {
		b.t.Fatalf("offset %d is stored, want %d", got, want)
	}
}

func (b *bench) expectRefresh(asker position.Asker, tp protocol.TopicPartition, want bool) {
	b.t.Helper()
	usable := make(chan bool, 1)
	r := position.Request{ID: theGroup, Asker: asker, Partitions: []protocol.TopicPartition{tp}}
	b.follower.local.Refresh(r, func(ok bool) { usable <- ok })
	if got := <-usable; got != want {
		b.t.Errorf("the stored offsets are usable: %t, want %t", got, want)
	}
}

func (b *bench) image() *image.Image {
	defer b.lock()()
	return b.img
}

func (b *bench) progress(context.Context, ...string) progress {
	defer b.lock()()
	all := progress{}
	for tp, end := range b.ourEnds {
		all[tp] = api.Partition{Committed: end, SourceStart: b.sourceStart, LagMs: api.Unknown}
	}
	return all
}

func (b *bench) Group(context.Context, position.ID) (position.Group, error) {
	defer b.lock()()
	g := b.ours
	g.Stored = maps.Clone(g.Stored)
	return g, nil
}

func (b *bench) Copy(_ context.Context, _ position.ID, positions position.Set, starting bool) error {
	defer b.lock()()
	for tp, p := range taken(b.ours, positions, starting) {
		b.ours.Stored[tp] = position.Stored{Position: p}
	}
	return nil
}

func (b *bench) probe(context.Context) (bool, error) {
	defer b.lock()()
	return true, b.down
}

func (b *bench) list(context.Context) (map[position.ID]listed, error) {
	return map[position.ID]listed{theGroup: {opaque: true}}, nil
}

func (b *bench) positions(
	_ context.Context, _ []position.ID, _ []protocol.TopicPartition, stable bool,
) map[position.ID]fetched {
	defer b.lock()()
	f := fetched{positions: position.Set{}, err: b.groupErr}
	if stable {
		b.stableReads++
		f.pending = slices.Clone(b.pending)
	}
	for tp, offset := range b.theirs {
		f.positions[tp] = position.Position{Offset: offset}
	}
	return map[position.ID]fetched{theGroup: f}
}

func (b *bench) ends(context.Context, []*state.Topic) (offsets, map[string]bool, error) {
	defer b.lock()()
	return maps.Clone(b.sourceEnds), b.gone, nil
}

func (b *bench) configs(context.Context, []string) map[string]described { return nil }
