package handlers

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log"
	"ottla/log/segment"
	"ottla/protocol"
	"ottla/protocol/memnet"
)

// fakeStore is the tiered part of a fakePartition. Its loads run one after the other, each from the
// first read that needs it.
type fakeStore struct {
	records []byte // at position 7 of their block
	omitted []segment.Span
	loads   []time.Duration // that remain
	ready   chan struct{}   // of the load under way
	err     error           // of reads when no load remains
	reads   int
	pins    int
}

func (s *fakeStore) state() error {
	if s.reads++; len(s.loads) == 0 {
		return s.err
	}
	if s.ready == nil {
		s.ready = make(chan struct{})
		time.AfterFunc(s.loads[0], func() {
			with(func() {
				close(s.ready)
				s.ready, s.loads = nil, s.loads[1:]
			})
		})
	}
	return &log.PendingError{Ready: s.ready}
}

func (s *fakeStore) read(out *log.ReadResult) error {
	if err := s.state(); err != nil {
		return err
	}
	s.pins++
	block := append([]byte("earlier"), s.records...)
	source := segment.NewMemoryHandle(block, func() { with(func() { s.pins-- }) })
	out.Range, out.Omitted = log.Range{Source: source, Position: 7, Size: len(s.records)}, slices.Clone(s.omitted)
	return nil
}

// tier gives p the offsets 0 and 1, which are only in tiered storage.
func (p *fakePartition) tier(t *testing.T, loads ...time.Duration) {
	stored := p.fill(t, 1)
	with(func() { p.offsets.LocalStart, p.store = 2, fakeStore{records: stored, loads: loads} })
}

const ms = time.Millisecond

var errStoreDown = protocol.Errorf(kerr.KafkaStorageError, "the store is down")

// withTieredBroker runs a test under virtual time, and checks that it leaves no records pinned.
func withTieredBroker(t *testing.T, name string, test func(*testing.T, *broker, *client)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newBroker(t)
			c := b.dialOver(t, memnet.New())
			c.patience = time.Hour
			test(t, b, c)
			synctest.Wait()
			with(func() {
				if pins := b.p0.store.pins + b.p1.store.pins; pins != 0 {
					t.Errorf("%d ranges stay pinned", pins)
				}
			})
		})
	})
}

// askTimed is ask for a response that takes this much virtual time, give or take the purgatory's ticks.
func askTimed[Resp kmsg.Response](c *client, version int16, req kmsg.Request, want time.Duration) Resp {
	c.t.Helper()
	began := time.Now()
	resp := ask[Resp](c, version, req)
	if took := time.Since(began); took < want || took > want+20*ms {
		c.t.Errorf("the response took %v, want %v", took, want)
	}
	return resp
}

func TestFetchFromTieredStorage(t *testing.T) {
	both := func(maxWaitMs int32) *kmsg.FetchRequest {
		req := fetchRequest(12, fetchOf("t", 0, 0), fetchOf("t", 1, 0))
		req.MaxWaitMillis = maxWaitMs
		return req
	}
	fetch := func(c *client, req *kmsg.FetchRequest, want time.Duration) (all []kmsg.FetchResponseTopicPartition) {
		c.t.Helper()
		for _, topic := range askTimed[*kmsg.FetchResponse](c, 12, req, want).Topics {
			all = append(all, topic.Partitions...)
		}
		return all
	}
	withTieredBroker(t, "loads in parallel and in steps", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, 100*ms, 100*ms)
		b.p1.tier(t, 50*ms, 100*ms)
		req := both(0)
		req.MinBytes = 0
		if got := fetch(c, req, 150*ms); len(got[0].RecordBatches) > 0 || len(got[1].RecordBatches) == 0 {
			t.Errorf("got %+v", got)
		}
		time.Sleep(60 * ms)
		req = both(5000)
		req.MinBytes = 1 << 20
		if got := fetch(c, req, 0); !bytes.Equal(got[0].RecordBatches, b.p0.store.records) {
			t.Errorf("got %+v", got)
		}
	})
	withTieredBroker(t, "is empty at the deadline", func(t *testing.T, b *broker, c *client) {
		with(func() { b.settings.Static["remote.fetch.max.wait.ms"] = "700" })
		b.p0.tier(t, time.Hour)
		for _, maxWaitMs := range []int32{0, 5000} {
			time.AfterFunc(100*ms, func() { b.p0.waiters.Advance(2, 1000) }) // appends do not help
			got := fetch(c, both(maxWaitMs), 700*ms)[0]
			if got.ErrorCode != 0 || len(got.RecordBatches) > 0 || got.HighWatermark != 2 || got.LogStartOffset != 0 {
				t.Errorf("got %+v", got)
			}
		}
		req := both(0)
		req.UnknownTags.Set(protocol.FetchCheckedTag, nil)
		if got := fetch(c, req, 700*ms)[0]; got.ErrorCode != kerr.OffsetNotAvailable.Code {
			t.Errorf("a checked fetch got %+v", got)
		}
	})
	withTieredBroker(t, "does not delay local records", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, time.Hour)
		time.AfterFunc(30*ms, func() { b.p1.fill(t, 1) })
		for _, want := range []time.Duration{30 * ms, 0} {
			if got := fetch(c, both(5000), want); got[0].ErrorCode != 0 || len(got[1].RecordBatches) == 0 {
				t.Errorf("got %+v", got)
			}
		}
	})
	withTieredBroker(t, "delays local records only for a slow consumer", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, 100*ms, 100*ms, 100*ms)
		b.p1.fill(t, 1)
		fetch(c, both(0), 0)
		time.Sleep(time.Minute)
		if got := fetch(c, both(0), 200*ms); len(got[0].RecordBatches) == 0 || len(got[1].RecordBatches) == 0 {
			t.Errorf("got %+v", got)
		}
		with(func() { b.p0.store.loads = []time.Duration{time.Hour} })
		for range 10 {
			fetch(c, both(0), 0)
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		fetch(c, both(5000), 0) // the same load hangs
	})
	withTieredBroker(t, "waits for a slow consumer's partitions in turn", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, slices.Repeat([]time.Duration{20 * time.Second}, 3)...)
		b.p1.tier(t, 20*time.Second, 20*time.Second, 3*time.Second)
		for _, want := range []time.Duration{500 * ms, overdueWait, 3 * time.Second} {
			fetch(c, both(0), want)
			time.Sleep(time.Minute)
		}
	})
	withTieredBroker(t, "does not delay the retry of an impatient client", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, time.Second, time.Hour)
		b.p1.fill(t, 1)
		fetch(c, both(0), 0)
		time.Sleep(time.Minute)
		c.send(12, both(0))
		time.Sleep(5 * time.Second)
		c.conn.Close()
		fetch(b.dialOver(t, memnet.New()), both(0), 0)
	})
	withTieredBroker(t, "does not spin if its loads bring nothing", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, make([]time.Duration, 100)...)
		b.p1.fill(t, 1)
		req := both(5000)
		req.MinBytes = 1 << 20
		fetch(c, req, 0)
		with(func() {
			if reads := b.p0.store.reads; reads != 1+maxFutilePasses {
				t.Errorf("%d reads", reads)
			}
		})
	})
	withTieredBroker(t, "reports a failure without spinning", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, 40*ms)
		with(func() { b.p0.store.err = errStoreDown })
		failsAfter := func(want time.Duration) {
			t.Helper()
			if got := fetch(c, both(5000), want)[0]; got.ErrorCode != kerr.KafkaStorageError.Code {
				t.Errorf("got %+v", got)
			}
		}
		failsAfter(40 * ms)
		// The cache forgets the failure during the wait.
		time.AfterFunc(100*ms, func() { with(func() { b.p0.store.loads = []time.Duration{time.Second} }) })
		failsAfter(500 * ms)
		time.Sleep(2 * time.Second)
		b.p1.fill(t, 1)
		failsAfter(0)
	})
	withTieredBroker(t, "borrows and then copies ranges, up to limits", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t)
		one := b.p0.store.records
		with(func() {
			b.p0.store.records = bytes.Repeat(one, 3)
			b.p0.store.omitted = []segment.Span{{From: int64(7 + len(one)), To: int64(7 + 2*len(one))}}
		})
		want := bytes.Repeat(one, 2)
		const allLoans = 16 << 20
		for _, used := range [][2]int64{{0, 0}, {allLoans, 0}, {allLoans, maxTieredCopies}} {
			lent, copied := used[0], used[1]
			b.tieredLoans.Store(lent)
			b.tieredCopies.Store(copied)
			if got := fetch(c, both(0), 0)[0]; !bytes.Equal(got.RecordBatches, want) {
				t.Errorf("got %+v", got)
			}
			if synctest.Wait(); b.tieredCopies.Load() != copied {
				t.Errorf("%d bytes are counted, want %d", b.tieredCopies.Load(), copied)
			}
			if b.tieredLoans.Load() != lent {
				t.Errorf("%d bytes are lent, want %d", b.tieredLoans.Load(), lent)
			}
		}
	})
	withTieredBroker(t, "lends few blocks to clients that do not read", func(t *testing.T, b *broker, _ *client) {
		b.p0.tier(t)
		with(func() { b.p0.store.records = make([]byte, 1<<20) })
		for range 6 {
			c := b.dialOver(t, memnet.New())
			defer c.conn.Close()
			c.send(12, both(0))
		}
		synctest.Wait()
		with(func() {
			if pins := b.p0.store.pins; pins != 4 || b.tieredCopies.Load() != 2<<20 {
				t.Errorf("%d ranges are pinned and %d bytes copied, want 4 and 2 MiB", pins, b.tieredCopies.Load())
			}
		})
	})
	withTieredBroker(t, "pins nothing beyond the limits", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t)
		b.p1.tier(t)
		one := b.p0.store.records
		with(func() { b.p0.store.records = bytes.Repeat(one, (1<<20)/len(one)) })
		b.tieredLoans.Store(16 << 20)
		b.tieredCopies.Store(maxTieredCopies)
		for range 6 {
			stalled := b.dialOver(t, memnet.New())
			defer stalled.conn.Close()
			for range 8 {
				stalled.send(12, both(0))
			}
		}
		synctest.Wait()
		with(func() {
			if pins := b.p0.store.pins + b.p1.store.pins; pins != 0 {
				t.Errorf("clients that do not read pin %d ranges", pins)
			}
		})
		got := fetch(c, both(0), 0)
		if !bytes.Equal(got[0].RecordBatches, bytes.Repeat(one, maxInline/len(one))) || len(got[1].RecordBatches) > 0 {
			t.Errorf("got %d and %d bytes", len(got[0].RecordBatches), len(got[1].RecordBatches))
		}
	})
	withTieredBroker(t, "ends with its connection", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, 100*ms)
		c.send(12, both(0))
		synctest.Wait()
		_ = c.conn.Close()
		time.Sleep(time.Second)
		with(func() {
			if b.p0.store.reads != 1 {
				t.Errorf("%d reads", b.p0.store.reads)
			}
		})
	})
	withTieredBroker(t, "unpins behind a long poll", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, 100*ms)
		poll := fetchRequest(12, fetchOf("t", 1, 0))
		poll.MaxWaitMillis = 60_000
		c.send(12, poll)
		c.send(12, both(0))
		time.Sleep(10 * time.Second) // withTieredBroker checks the pins
	})
}

func TestListOffsetsInTieredStorage(t *testing.T) {
	list := func(c *client, version int16, timestamp int64, want time.Duration) []kmsg.ListOffsetsResponseTopic {
		c.t.Helper()
		req := listRequest("t", 0, timestamp)
		req.Topics, req.TimeoutMillis = append(req.Topics, listRequest("t", 1, timestamp).Topics...), 2000
		return askTimed[*kmsg.ListOffsetsResponse](c, version, req, want).Topics
	}
	withTieredBroker(t, "waits for all partitions at once", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, 700*ms, 700*ms)
		b.p1.tier(t, time.Second)
		// By the time of the response, the cache has dropped what partition 1 had loaded.
		time.AfterFunc(1200*ms, func() { with(func() { b.p1.store.loads = []time.Duration{time.Hour} }) })
		for _, topic := range list(c, 10, 500, 1400*ms) {
			if got := topic.Partitions[0]; got.ErrorCode != 0 || got.Offset != 7 {
				t.Errorf("got %+v", got)
			}
		}
	})
	withTieredBroker(t, "waits no longer than usual for a commit", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, 100*ms)
		with(func() { b.p0.promised = 100 })
		if got := list(c, 9, 500, promiseTimeout)[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != 7 {
			t.Errorf("got %+v", got)
		}
	})
	withTieredBroker(t, "times out", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, time.Hour)
		for version, timeout := range map[int16]time.Duration{9: 30 * time.Second, 10: 2 * time.Second} {
			got := list(c, version, maxTimestamp, timeout)
			if got[0].Partitions[0].ErrorCode != kerr.RequestTimedOut.Code || got[1].Partitions[0].Offset != 7 {
				t.Errorf("got %+v", got)
			}
		}
		if got := list(c, 10, earliestLocalTimestamp, 0)[0].Partitions[0]; got.Offset != 2 {
			t.Errorf("got %+v", got)
		}
	})
	withTieredBroker(t, "reports a failure", func(t *testing.T, b *broker, c *client) {
		b.p0.tier(t, 100*ms)
		with(func() { b.p0.store.err = errStoreDown })
		if got := list(c, 10, 500, 100*ms)[0].Partitions[0]; got.ErrorCode != kerr.KafkaStorageError.Code {
			t.Errorf("got %+v", got)
		}
	})
}
