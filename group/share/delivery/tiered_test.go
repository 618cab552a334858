package delivery

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/kind"
	"ottla/group/share/state"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/log/segment"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sharefetch"
)

// tieredLog has three records, all in tiered storage and each in a block of its own. A block takes
// loadTime to load.
type tieredLog struct {
	Log
	waiters purgatory.List

	mu       sync.Mutex
	loadTime time.Duration
	loads    map[protocol.Offset]chan struct{}
	failure  error
	reads    int
	pins     int
}

func (l *tieredLog) set(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

func (l *tieredLog) load(block protocol.Offset) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reads++; l.failure != nil {
		return l.failure
	}
	ready := l.loads[block]
	if ready == nil {
		ready = make(chan struct{})
		l.loads[block] = ready
		time.AfterFunc(l.loadTime, func() { close(ready) })
	}
	select {
	case <-ready:
		return nil
	default:
		return &log.PendingError{Ready: ready}
	}
}

func (l *tieredLog) Read(o log.ReadOptions, out *log.ReadResult) error {
	if *out = (log.ReadResult{Offsets: l.Offsets()}); o.From >= 3 {
		return nil
	}
	if err := l.load(o.From); err != nil {
		return err
	}
	b := batch.NewBuilder()
	b.BaseOffset = o.From
	b.Add(time.Now().UnixMilli(), nil, []byte("job"))
	raw := b.Build(nil)
	l.set(func() { l.pins++ })
	source := segment.NewMemoryHandle(raw, func() { l.set(func() { l.pins-- }) })
	out.Range = log.Range{Source: source, Size: len(raw), Next: o.From + 1}
	return nil
}

func (l *tieredLog) OffsetForTimestamp(int64, int8) (log.TimestampOffset, error) {
	return log.TimestampOffset{Offset: 1}, l.load(-1)
}

func (l *tieredLog) Offsets() log.Offsets {
	return log.Offsets{LocalStart: 3, HighWatermark: 3, LastStable: 3, LogEnd: 3}
}

func (l *tieredLog) Promised() protocol.Offset      { return 3 }
func (l *tieredLog) Waiters() *purgatory.List       { return &l.waiters }
func (l *tieredLog) StableWaiters() *purgatory.List { return &l.waiters }
func (l *tieredLog) CountFetched(int64, int64)      {}

// newGroup is the metadata and the stored state of a group that has never fetched.
type newGroup struct {
	kind.Cluster
	States
	configs map[string]string
}

func (newGroup) Versions() kind.Versions                       { return kind.Versions{Topics: 1, Configs: 1} }
func (newGroup) Feature(string) int16                          { return 1 }
func (g newGroup) Config(string) config.Values                 { return config.Values{Override: g.configs} }
func (newGroup) TopicByID(protocol.TopicID) (kind.Topic, bool) { return kind.Topic{Name: "t"}, true }

func (newGroup) Read(context.Context, state.Key, protocol.LeaderEpoch) (state.Stored, error) {
	return state.Stored{StartOffset: protocol.NoOffset, Finished: new(state.OffsetSet)}, nil
}

func (newGroup) Write(_ state.Key, _ state.Epochs, _ state.Update, done func(error)) { go done(nil) }

// tieredBench is one member that reads a tieredLog.
type tieredBench struct {
	*tieredLog
	t     *testing.T
	m     *Manager
	epoch int32
	// otherCopies is the part of Manager.copiedBytes that stands for the responses of other members.
	otherCopies int64
}

// withTieredLog runs a test for a plain share group and for a queue.
func withTieredLog(t *testing.T, reset string, test func(*testing.T, *tieredBench)) {
	for name, priority := range map[string]string{"plain": "false", "queue": "true"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &tieredLog{loadTime: 3 * time.Second, loads: map[protocol.Offset]chan struct{}{}}
				g := newGroup{configs: map[string]string{
					"share.auto.offset.reset": reset, "ottla.share.priority.enable": priority,
					"share.record.lock.duration.ms": "60000",
				}}
				logs := []Log{l, &tieredLog{loads: map[protocol.Offset]chan struct{}{}}} // the second loads at once
				m := New(Options{
					Leader:  func(id protocol.TopicIDPartition) (Log, error) { return logs[id.Partition], nil },
					Cluster: func() kind.Cluster { return g }, States: g, Logger: slog.New(slog.DiscardHandler),
					MaxSessions: 1, MaxSessionPartitions: 1, MaxPartitions: 10, MaxEntries: 1 << 16,
				})
				test(t, &tieredBench{tieredLog: l, t: t, m: m})
				if err := m.Close(t.Context()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func (b *tieredBench) fetch(wait time.Duration) sharefetch.Result {
	req := fetchRequest("u", b.epoch, []int32{0}, nil)
	req.Check = func(protocol.TopicIDPartition) error { return nil }
	req.Fetch.MaxBytes, req.Fetch.MaxRecords, req.Fetch.BatchSize = 1<<20, 10, 10
	req.Fetch.Deadline = time.Now().Add(wait)
	b.epoch++
	done := make(chan struct{})
	pending := b.m.Submit(req, func() { close(done) })
	<-done
	resp := pending.Response()
	if resp.Err != nil {
		b.t.Fatal(resp.Err)
	}
	if len(resp.Partitions) == 0 {
		return sharefetch.Result{}
	}
	if copied := b.m.copiedBytes.Load() - b.otherCopies; copied != 0 {
		b.t.Errorf("%d bytes of copies are still counted", copied)
	}
	synctest.Wait()
	b.set(func() {
		if b.pins != 0 {
			b.t.Errorf("an unsent response pins %d blocks", b.pins)
		}
	})
	releaseChunks(resp.Partitions[0].Records)
	return resp.Partitions[0]
}

// expectFrom fetches until the log's end. No fetch may be empty, although loads outlast scanLoadWait.
func (b *tieredBench) expectFrom(next protocol.Offset) {
	b.t.Helper()
	for next < 3 {
		got := b.fetch(time.Minute)
		if got.Err != nil || len(got.Acquired) == 0 || len(got.Records) == 0 {
			b.t.Fatalf("at offset %d: %+v", next, got)
		}
		for _, a := range got.Acquired {
			if a.First != next || a.DeliveryCount != 1 {
				b.t.Fatalf("at offset %d: %+v", next, a)
			}
			next = a.Last + 1
		}
	}
}

func (b *tieredBench) partition() *partition { return b.m.find("g", protocol.TopicIDPartition{}) }

func TestPendingReadsDeliverEveryRecordOnce(t *testing.T) {
	withTieredLog(t, "earliest", func(t *testing.T, b *tieredBench) {
		b.expectFrom(0)
		b.set(func() {
			if b.reads > 40 {
				t.Errorf("%d reads", b.reads)
			}
		})
	})
}

func TestOnlyALateConsumerWaitsForASecondLoad(t *testing.T) {
	for pause, wantRecords := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		withTieredLog(t, "earliest", func(t *testing.T, b *tieredBench) {
			const loadTime = overdueAfter + time.Second
			b.fetch(0)
			time.Sleep(20 * time.Second) // a queue scans meanwhile
			b.partition().readSucceeded(0)
			b.set(func() { clear(b.loads); b.loadTime = loadTime })
			b.fetch(0)
			time.Sleep(loadTime + pause)
			b.set(func() { clear(b.loads) })
			if got := b.fetch(0); len(got.Acquired) > 0 != wantRecords {
				t.Errorf("%v after the first load, a fetch gets %+v", pause, got.Acquired)
			}
		})
	}
}

func TestALeaseThatWaitsForTheStoreInVainTurnsToTheNextPartition(t *testing.T) {
	withTieredLog(t, "earliest", func(t *testing.T, b *tieredBench) {
		expect := func(records int, partitions ...protocol.TopicIDPartition) {
			t.Helper()
			d := forAnHour(1)
			d.Partitions = partitions
			if got, err := b.m.Lease(t.Context(), d); len(got) != records || err != nil {
				t.Errorf("got %d records and %v, want %d", len(got), err, records)
			}
		}
		cold, warm := protocol.TopicIDPartition{}, protocol.TopicIDPartition{Partition: 1}
		expect(1, cold, warm)
		for range 2 { // the second time, cold is overdue
			time.Sleep(20 * time.Second)
			b.set(func() { clear(b.loads) })
			expect(1, cold, warm)
			time.Sleep(time.Millisecond)
			expect(0, cold)
		}
	})
}

func TestResponsesPinNoBlockWhenCopiesAreExhausted(t *testing.T) {
	withTieredLog(t, "earliest", func(t *testing.T, b *tieredBench) {
		b.fetch(0)
		time.Sleep(20 * time.Second) // a queue scans and loads all blocks meanwhile
		b.otherCopies = maxCopiedBytes + 1
		b.m.copiedBytes.Add(b.otherCopies)
		if got := b.fetch(time.Minute); len(got.Records) != 1 || got.Acquired[0].Last != 0 {
			t.Errorf("want one batch, got %+v", got)
		}
		b.expectFrom(1)
	})
}

func TestResetByDurationWaitsForTieredStorage(t *testing.T) {
	withTieredLog(t, "by_duration:PT1H", func(_ *testing.T, b *tieredBench) { b.expectFrom(1) })
}

func TestAFailedStoreCostsNoRecordAndNoDeliveryAttempt(t *testing.T) {
	for _, scanned := range []bool{false, true} {
		withTieredLog(t, "earliest", func(t *testing.T, b *tieredBench) {
			if scanned { // a queue scans without a fetch, and the cache then drops the blocks
				b.fetch(0)
				time.Sleep(20 * time.Second)
				p := b.partition()
				p.mu.Lock()
				if c := p.machine.Counts(time.Now().UnixMilli()); c.Ready != 3 || p.config.Scans() && c.Unscanned != 0 {
					t.Errorf("counts %+v", c)
				}
				p.mu.Unlock()
			}
			b.set(func() {
				clear(b.loads)
				b.failure, b.reads = protocol.Errorf(kerr.KafkaStorageError, "the store is down"), 0
			})
			for until := time.Now().Add(10 * time.Second); time.Now().Before(until); {
				if got := b.fetch(time.Second); len(got.Acquired) > 0 {
					t.Fatalf("got %+v", got)
				}
				b.set(func() {
					if b.reads > 50 {
						t.Fatal("the fetches spin")
					}
				})
			}
			if reason := b.partition().logError(); !strings.Contains(reason, "the store is down") {
				t.Errorf("the status says %q", reason)
			}
			b.set(func() { b.failure = nil })
			b.expectFrom(0)
			if reason := b.partition().logError(); reason != "" {
				t.Errorf("the status still says %q", reason)
			}
		})
	}
}

func (*tieredLog) Corruption() error { return nil }
func (*tieredLog) HasPointers() bool { return false }
