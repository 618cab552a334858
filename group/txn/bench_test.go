package txn

import (
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/log/timeline"
	"ottla/protocol"
)

// bench drives one shard by hand: its log is a slice, its time stands still until it is moved, records are committed at once unless they are held, and partitions are told at once as well.
type bench struct {
	noTrash
	t        testing.TB
	c        *Coordinator
	shard    *Shard
	timeline *timeline.Timeline
	now      time.Time
	log      []runtime.Record
	parked   []parked
	queue    []func()
	working  bool
	hold     bool  // records are not committed
	silent   bool  // partitions are not told
	failing  error // what appends fail with
	ids      protocol.ProducerID
	endings  []*ending
	version  int16
	wrote    func(runtime.Record)
	told     func(*ending)
}

type parked struct {
	end     int // the length of the log that has to be committed
	effects runtime.Effects
}

// epoch is when benches begin.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func newBench(t testing.TB, s Settings) *bench {
	b := &bench{t: t, now: epoch, ids: 1000, version: 2, wrote: func(runtime.Record) {}, told: func(*ending) {}}
	b.c = &Coordinator{Options: Options{Settings: s, Cluster: b, Logger: slog.New(slog.DiscardHandler), Metrics: NewMetrics(nil)}, shards: b}
	b.load()
	return b
}

func (b *bench) Partitions(string) int32 { return 1 }

func (b *bench) Leader(protocol.TopicPartition) (protocol.BrokerID, bool) { return 1, true }

func (b *bench) WriteMarkers(protocol.BrokerID, *kmsg.WriteTxnMarkersRequest, func(*kmsg.WriteTxnMarkersResponse, error)) {
	b.t.Fatal("the bench tells partitions itself")
}

func (b *bench) NextProducerID(done func(protocol.ProducerID, error)) {
	b.ids++
	done(b.ids, nil)
}

func (b *bench) Version() int16 { return b.version }

// shell is that of the coordinator, but for markers.
func (b *bench) shell() shell {
	s := b.c.shell(0)
	s.begin = func(e *ending) {
		b.told(e)
		if b.endings = append(b.endings, e); !b.silent {
			b.tell()
		}
	}
	return s
}

// tell has all partitions told that have not been.
func (b *bench) tell() {
	all := b.endings
	b.endings = nil
	for _, e := range all {
		if !e.stopped.Load() {
			b.c.told(e)
		}
	}
}

// load makes the shard anew from what is committed: another broker has taken over, or this one has started again.
func (b *bench) load() {
	if b.shard != nil {
		b.log = b.log[:b.timeline.Committed()]
		lost := b.parked
		b.parked = nil
		b.shard.Close(kerr.NotCoordinator)
		for _, p := range lost {
			if p.effects.Failed != nil {
				p.effects.Failed(kerr.NotCoordinator)
			}
		}
	}
	b.shard, b.timeline = b.replay(b.shell())
	b.do(b.shard.Loaded(b.now))
	b.work()
}

func (b *bench) replay(sh shell) (*Shard, *timeline.Timeline) {
	t := timeline.New()
	s := newShard(b.c.Settings, sh, t)
	for at, r := range b.log {
		if err := s.Apply(protocol.Offset(at), r); err != nil {
			b.t.Fatal(err)
		}
	}
	t.Mark(int64(len(b.log)))
	return s, t
}

// work does what was asked for, one after the other.
func (b *bench) work() {
	if b.working {
		return
	}
	b.working = true
	for len(b.queue) > 0 {
		f := b.queue[0]
		b.queue = b.queue[1:]
		f()
		b.expire()
	}
	b.working = false
}

func (b *bench) Write(_ int32, decide func(*Shard, time.Time) runtime.Effects, _ func(error)) {
	b.queue = append(b.queue, func() { b.do(decide(b.shard, b.now)) })
	b.work()
}

func (b *bench) Read(_ int32, read func(*Shard, protocol.Offset, time.Time), _ func(error)) {
	read(b.shard, protocol.Offset(b.timeline.Committed()), b.now)
}

func (b *bench) ReadAll(read func(int32, *Shard, protocol.Offset, time.Time), done func(error)) {
	read(0, b.shard, protocol.Offset(b.timeline.Committed()), b.now)
	done(nil)
}

func (b *bench) do(e runtime.Effects) {
	if len(e.Records) == 0 {
		if e.Committed != nil {
			e.Committed()
		}
		return
	}
	next := len(b.log)
	for n, r := range e.Records {
		r = runtime.Record{Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)}
		if err := b.shard.Apply(protocol.Offset(next+n), r); err != nil {
			b.t.Fatal(err)
		}
	}
	if b.failing != nil {
		b.timeline.Revert(int64(next))
		e.Failed(b.failing)
		return
	}
	for _, r := range e.Records {
		b.log = append(b.log, r)
		b.wrote(r)
	}
	b.timeline.Mark(int64(len(b.log)))
	b.parked = append(b.parked, parked{len(b.log), e})
	if !b.hold {
		b.commit()
	}
}

// commit lets the high watermark reach the log's end.
func (b *bench) commit() {
	b.timeline.Forget(int64(len(b.log)))
	all := b.parked
	b.parked = nil
	for _, p := range all {
		p.effects.Committed()
	}
}

// expire does what is due.
func (b *bench) expire() {
	for range 10_000 {
		d := b.shard.Deadline()
		if d.IsZero() || d.After(b.now) || b.failing != nil {
			return
		}
		b.do(b.shard.Expire(b.now))
	}
	b.t.Fatal("the deadline does not move")
}

// advance moves time.
func (b *bench) advance(d time.Duration) {
	for until := b.now.Add(d); ; {
		next := b.shard.Deadline()
		if next.IsZero() || next.After(until) {
			b.now = until
			return
		}
		if next.After(b.now) {
			b.now = next
		}
		b.expire()
		b.work()
	}
}

// checkReplay compares the state with what its log gives to a new coordinator.
func (b *bench) checkReplay() {
	b.t.Helper()
	if s, _ := b.replay(shell{}); len(b.parked) == 0 && !reflect.DeepEqual(dump(s), dump(b.shard)) {
		b.t.Fatalf("live:\n%s\nreplayed:\n%s", dump(b.shard), dump(s))
	}
}

func dump(s *Shard) string {
	var all []string
	for id, t := range s.all.All() {
		_, open := s.open.Get(id)
		all = append(all, fmt.Sprintf("%s open=%v %+v", id, open, *t))
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}
