package tier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/remote"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

var (
	topicID     = protocol.TopicID{7}
	errInjected = errors.New("injected failure")
)

// memoryCatalog is a catalog.Service without a log. Its hooks may block.
type memoryCatalog struct {
	mu            sync.Mutex
	entries       map[protocol.TopicIDPartition]catalog.Entry
	committed     []catalog.Request
	before, after func(context.Context, catalog.Request) error
}

func (c *memoryCatalog) Do(ctx context.Context, r catalog.Request) (catalog.Entry, error) {
	c.mu.Lock()
	before, after := c.before, c.after
	c.mu.Unlock()
	if before != nil {
		if err := before(ctx, r); err != nil {
			return catalog.Entry{}, err
		}
	}
	c.mu.Lock()
	e, err := c.entries[r.Partition].Apply(r)
	if err == nil {
		c.entries[r.Partition], c.committed = e, append(c.committed, r)
	}
	c.mu.Unlock()
	if err == nil && after != nil {
		err = after(ctx, r)
	}
	return e, err
}

func (c *memoryCatalog) hook(before, after func(context.Context, catalog.Request) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.before, c.after = before, after
}

func (c *memoryCatalog) fail() {
	c.hook(func(context.Context, catalog.Request) error { return errInjected }, nil)
}

func (c *memoryCatalog) requests(op catalog.Op) (list []catalog.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.committed {
		if r.Op == op {
			list = append(list, r)
		}
	}
	return list
}

// logLines collects a logger's output.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logLines) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), s)
}

// world is a manager with its store and catalog, in a synctest bubble.
type world struct {
	testing.TB
	m       *Manager
	bucket  *buckettest.Memory
	catalog *memoryCatalog
	logged  logLines
	disk    *vfs.Mem // of the scratch files
	faults  *vfs.Faulty

	activation atomic.Int32
}

func newWorld(t testing.TB, s Settings, start func(func())) *world {
	w := &world{TB: t, bucket: buckettest.NewMemory(), disk: vfs.NewMem()}
	w.faults = vfs.NewFaulty(w.disk)
	w.catalog = &memoryCatalog{entries: map[protocol.TopicIDPartition]catalog.Entry{}}
	w.m = New(Options{
		Bucket: w.bucket, Owner: prefix.Fixed(1), Catalog: w.catalog, Settings: func() Settings { return s },
		Cache: remote.NewCache(remote.Options{Bucket: w.bucket, Bytes: 64 << 20, Go: start}), Go: start,
		Activation: func(protocol.TopicID) (int32, protocol.Offset) { return w.activation.Load(), 0 },
		FS:         w.faults, ScratchDir: "scratch", Logger: slog.New(slog.NewTextHandler(&w.logged, nil)),
	})
	return w
}

// run runs a test with a running manager.
func run(t *testing.T, s Settings, test func(w *world)) {
	s.CompactionMapBytes = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, s, nil)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { w.m.o.Cache.Run(ctx) })
		running.Go(func() {
			if err := w.m.Run(ctx); err != nil {
				t.Error(err)
			}
		})
		test(w)
	})
}

// pass lets virtual time go by.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// flush flushes all partitions, which must succeed.
func (w *world) flush() []FlushResult {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), time.Hour)
	defer cancel()
	results := w.m.Flush(ctx, "")
	for _, r := range results {
		w.must(r.Err)
	}
	synctest.Wait()
	return results
}

// tieredConfig has no retention and Kafka's defaults for tiering.
func tieredConfig() log.Config {
	c := log.DefaultConfig()
	c.RetentionMs, c.SegmentBytes, c.SegmentIndexBytes = -1, 2000, 1024
	c.Tiering = log.Tiering{Enabled: true, LocalRetentionMs: -1, LocalRetentionBytes: -1, CopyLagBytes: -1}
	return c
}

// broker is one replica of a partition. It commits whatever it appends.
type broker struct {
	*world
	id    protocol.TopicIDPartition
	store *log.Store
	log   *log.Log
	epoch protocol.LeaderEpoch
	hold  atomic.Int64 // the position of the table
	// Of the latest leadership:
	leader *leader
	p      *Partition
}

func (w *world) broker(partition int32, c log.Config) *broker {
	w.Helper()
	quiet := slog.New(slog.DiscardHandler)
	store, err := log.OpenStore(log.StoreOptions{FS: vfs.NewMem(), Dirs: []string{"d"}, Logger: quiet})
	w.must(err)
	w.Cleanup(func() { w.must(store.Close()) })
	return w.brokerIn(store, partition, c)
}

func (w *world) brokerIn(store *log.Store, partition int32, c log.Config) *broker {
	w.Helper()
	var err error
	b := &broker{world: w, id: protocol.TopicIDPartition{ID: topicID, Partition: partition}, store: store}
	b.hold.Store(int64(log.NotHeld))
	b.log, err = store.Open(protocol.TopicPartition{Topic: "t", Partition: partition}, topicID, c, observer{b: b})
	w.must(err)
	return b
}

type observer struct {
	log.NopObserver
	b *broker
}

func (o observer) Hold(*log.Log) log.Hold {
	return log.Hold{Offset: protocol.Offset(o.b.hold.Load()), Epoch: protocol.NoLeaderEpoch}
}

func (o observer) Offline(_ *log.Log, err error) { o.b.Errorf("the log is offline: %v", err) }

func (b *broker) configure(change func(*log.Config)) {
	c := b.log.Config()
	change(&c)
	b.log.SetConfig(c)
}

func (b *broker) lead(epoch protocol.LeaderEpoch, held bool) *broker {
	b.epoch, b.leader = epoch, &leader{log: b.log, held: held}
	b.p = b.m.Lead(Leadership{Leader: b.leader, Partition: b.id, Epoch: epoch, Held: held})
	return b
}

func (b *broker) resign() {
	b.leader.change(func(l *leader) { l.over = true })
	b.p.Close()
}

func (b *broker) append(builder *batch.Builder) {
	b.Helper()
	var info log.AppendInfo
	b.must(b.log.Append(builder.Build(nil), log.AppendOptions{Epoch: b.epoch, Unverified: true}, &info))
}

// batchBytes is the size of the batches of produce.
const batchBytes = 170

// produce appends n batches of one record, whose value begins with its epoch and offset.
func (b *broker) produce(n int) {
	b.Helper()
	for range n {
		builder := batch.NewBuilder()
		builder.Add(time.Now().UnixMilli(), nil, fmt.Appendf(nil, "%-100s", value(b.epoch, b.log.LogEndOffset())))
		b.append(builder)
	}
}

func value(epoch protocol.LeaderEpoch, o protocol.Offset) string {
	return fmt.Sprintf("%d@%d", epoch, o)
}

func values(epoch protocol.LeaderEpoch, from, to protocol.Offset) (list []string) {
	for o := from; o < to; o++ {
		list = append(list, value(epoch, o))
	}
	return list
}

// put appends one batch with a record for each "key=value".
func (b *broker) put(pairs ...string) {
	b.Helper()
	builder := batch.NewBuilder()
	for _, pair := range pairs {
		key, _, _ := strings.Cut(pair, "=")
		builder.Add(time.Now().UnixMilli(), []byte(key), []byte(pair))
	}
	b.append(builder)
}

func (b *broker) transact(id protocol.ProducerID, sequence protocol.Sequence) {
	b.Helper()
	builder := batch.NewBuilder()
	builder.ProducerID, builder.ProducerEpoch, builder.BaseSequence, builder.Transactional = id, 0, sequence, true
	builder.Add(time.Now().UnixMilli(), nil, fmt.Appendf(nil, "%-100d", id))
	b.append(builder)
}

func (b *broker) endTransaction(id protocol.ProducerID, commit bool) {
	b.Helper()
	b.must(b.log.EndTransaction(log.TransactionEnd{ProducerID: id, Commit: commit}, b.epoch, new(log.AppendInfo)))
}

// dropLocal lets local retention delete all that it may.
func (b *broker) dropLocal() {
	b.Helper()
	before := b.log.Config()
	b.must(b.log.Flush())
	b.configure(func(c *log.Config) { c.Tiering.LocalRetentionBytes = 0 })
	b.store.Retain()
	b.log.SetConfig(before)
}

func (b *broker) entry() catalog.Entry {
	b.catalog.mu.Lock()
	defer b.catalog.mu.Unlock()
	return b.catalog.entries[b.id]
}

func (b *broker) wantEntry(start, end protocol.Offset) {
	b.Helper()
	if e := b.entry(); e.Start != start || e.End != end {
		b.Fatalf("the entry has offsets [%d, %d), want [%d, %d); status: %+v", e.Start, e.End, start, end, b.status())
	}
}

func (b *broker) status() PartitionStatus {
	for _, s := range b.m.Status() {
		if s.Partition == b.id {
			return s
		}
	}
	return PartitionStatus{}
}

func (b *broker) wantWait(wait Wait, overdue bool) PartitionStatus {
	b.Helper()
	s := b.status()
	if s.Wait != wait || s.Overdue != overdue {
		b.Fatalf("status %+v, want wait %q and overdue %v", s, wait, overdue)
	}
	return s
}

// settled repeats a call until it is not pending.
func settled(call func() error) error {
	for {
		err := call()
		pending, ok := errors.AsType[*log.PendingError](err)
		if !ok {
			return err
		}
		<-pending.Ready
	}
}

// fetch reads from tiered storage once, for a read_committed consumer.
func (b *broker) fetch(from protocol.Offset) (r log.ReadResult, err error) {
	o := log.ReadOptions{From: from, MaxBytes: 1 << 20, AtLeastOne: true, Isolation: 1, Checked: true}
	err = settled(func() error { return b.p.Read(o, b.log.LogEndOffset(), &r) })
	return r, err
}

// wantTiered reads the bucket from the entry's start to its end.
func (b *broker) wantTiered(want []string) {
	b.Helper()
	var got []string
	e := b.entry()
	for from := e.Start; from < e.End; {
		r, err := b.fetch(from)
		b.must(err)
		raw, err := r.AppendBatches(nil)
		b.must(err)
		for h := (batch.Header{}); len(raw) > 0; raw = raw[h.Size():] {
			b.must(batch.ParseHeader(raw, &h))
			var (
				reader batch.Reader
				record batch.Record
			)
			b.must(reader.Reset(raw[:h.Size()], 1<<20))
			for range h.Count {
				_, err := reader.Next(&record)
				b.must(err)
				got = append(got, strings.TrimSpace(string(record.Value)))
			}
			reader.Close()
		}
		from = r.Range.Next
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		b.Fatalf("the bucket has\n%v, want\n%v", got, want)
	}
}

// leader is a Leader whose high watermark is its log end offset.
type leader struct {
	log *log.Log

	mu         sync.Mutex
	held, over bool
	restart    *log.Restart
	markers    []log.TransactionEnd
	calls      int // of Offsets
}

func (l *leader) change(f func(*leader)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l)
}

func (l *leader) Log() *log.Log { return l.log }

func (l *leader) Offsets() (log.Offsets, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls++
	switch {
	case l.over:
		return log.Offsets{}, kerr.NotLeaderForPartition
	case l.held:
		return log.Offsets{}, kerr.LeaderNotAvailable
	}
	o := log.Offsets{LogStart: l.log.LogStartOffset(), LogEnd: l.log.LogEndOffset()}
	o.LocalStart = l.log.LocalStartOffset()
	o.HighWatermark = o.LogEnd
	o.LastStable = max(l.log.LastStable(o.HighWatermark), o.LogStart)
	return o, nil
}

func (l *leader) Confirm(restart *log.Restart, markers []log.TransactionEnd) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.held {
		return errors.New("the leadership is not held")
	}
	if restart != nil {
		if err := l.log.RestartAt(*restart); err != nil {
			return err
		}
	}
	for _, m := range markers {
		if err := l.log.EndTransaction(m, l.log.LatestEpoch(), new(log.AppendInfo)); err != nil {
			return err
		}
	}
	l.held, l.restart, l.markers = false, restart, markers
	return nil
}

func (l *leader) Announce(s log.TierState) error { return l.log.SetTierState(s) }

func (l *leader) AdvanceLogStart(to protocol.Offset) error { return l.log.AdvanceLogStart(to) }
