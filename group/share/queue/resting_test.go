package queue

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"ottla/internal/meta/lease"
	"ottla/protocol"
)

// crowd is a small partition in which most records always fail. It checks the order of keys and the backoffs.
type crowd struct {
	*partition
	members    bool
	maxSpans   int
	good       map[protocol.Offset]bool
	accepted   map[protocol.Offset]bool
	deliveries map[protocol.Offset]int
	notBefore  map[protocol.Offset]int64
}

const crowdEntries = 128 // so that 32 records may be pinned

func newCrowd(t *testing.T, members bool, change func(*Settings)) *crowd {
	c := &crowd{
		members: members, good: map[protocol.Offset]bool{}, accepted: map[protocol.Offset]bool{},
		deliveries: map[protocol.Offset]int{}, maxSpans: crowdEntries / 2,
	}
	c.partition = newUnlimitedPartition(t, func(s *Settings) {
		s.LongHolds, s.Rests, s.MaxLocks = true, true, 8
		change(s)
	})
	c.restart()
	return c
}

func (c *crowd) restart() {
	budget := &Budget{minEntries: crowdEntries, maxEntries: crowdEntries, pageBits: 6, filterBytesPerEntry: 200}
	c.Machine = New(c.store.read(c.logEnd()), 0, c.settings, budget)
	c.notBefore = map[protocol.Offset]int64{}
	c.work()
}

func (c *crowd) add(good bool, e Entry) protocol.Offset {
	o := c.logEnd()
	c.good[o] = good
	c.produce(e)
	return o
}

// deliver lets a worker take up to four records, and accept the good ones.
func (c *crowd) deliver() {
	c.wait(10)
	if c.members {
		for _, a := range c.Pick(c.now, Request{Member: "a", MaxRecords: 4}, nil) {
			for o := a.First; o <= a.Last; o++ {
				c.ack("a", o, o, map[bool]int8{true: Accept, false: Release}[c.delivered(o)])
			}
		}
	} else {
		records, err := c.lease(4, time.Minute)
		expectEqual(c.t, "error", err, nil)
		failed := map[uint64]bool{}
		for _, r := range records {
			// A worker gives up the rest of a key run after a failure.
			key, action := c.entries[r.Offset].Key, lease.Accept
			if failed[key] && c.settings.KeyOrder || !c.delivered(r.Offset) {
				failed[key], action = true, lease.Release
			}
			c.expectChange(r, action, nil)
		}
	}
	if n := c.spans.count; n > c.maxSpans || len(c.scheduler.nodes) > 2*c.maxSpans {
		c.t.Fatalf("%d spans and %d nodes", n, len(c.scheduler.nodes))
	}
}

// delivered checks a delivery, and reports whether it succeeds.
func (c *crowd) delivered(o protocol.Offset) bool {
	if c.accepted[o] || c.now < c.notBefore[o] {
		c.t.Fatalf("offset %d is delivered after its acceptance or in its backoff", o)
	}
	for _, e := range c.entries[:o] {
		if c.settings.KeyOrder && e.Key == c.entries[o].Key && !c.accepted[e.Offset] {
			c.t.Fatalf("offset %d overtakes %d", o, e.Offset)
		}
	}
	c.deliveries[o]++
	c.accepted[o], c.notBefore[o] = c.good[o], c.now+c.settings.BackoffMs
	return c.good[o]
}

func (c *crowd) expectAccepted(o protocol.Offset, rounds int) {
	c.t.Helper()
	for ; !c.accepted[o]; rounds-- {
		if rounds == 0 {
			c.t.Fatalf("offset %d is not delivered: %+v", o, c.Counts(c.now))
		}
		c.deliver()
	}
}

func (c *crowd) storedRanges() (n int) {
	for o := range c.store.offsets {
		if !c.store.finished(o) {
			n++
		}
	}
	return n
}

func forEachCrowd(t *testing.T, test func(*testing.T, bool, func(*Settings))) {
	for name, change := range map[string]func(*Settings){
		"plain":     func(s *Settings) { s.TTLMs = math.MaxInt32 },
		"backoff":   func(s *Settings) { s.Backoff, s.BackoffMs = BackoffFixed, 700 },
		"priority":  func(s *Settings) { s.Priority = true },
		"key order": func(s *Settings) { s.KeyOrder = true },
		"all": func(s *Settings) {
			s.KeyOrder, s.Priority, s.Backoff, s.BackoffMs, s.TTLMs = true, true, BackoffFixed, 700, math.MaxInt32
		},
	} {
		for _, members := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " members=", members), func(t *testing.T) { test(t, members, change) })
		}
	}
}

func TestFailingRecordsStarveNeitherNewOnesNorEachOther(t *testing.T) {
	forEachCrowd(t, func(t *testing.T, members bool, change func(*Settings)) {
		const failing = 400
		c, keys := newCrowd(t, members, change), uint64(failing)
		blocked := map[protocol.Offset]bool{}
		addGood := func() protocol.Offset {
			keys++
			return c.add(true, Entry{Flags: HasKey, Key: keys})
		}
		for key := range uint64(failing) {
			c.add(false, Entry{Flags: HasKey, Key: key, Priority: 9})
			if c.settings.KeyOrder && key%4 == 0 {
				blocked[c.add(true, Entry{Flags: HasKey, Key: key})] = true
			}
		}
		end := c.logEnd()
		c.expectAccepted(addGood(), failing)
		c.expectAccepted(addGood(), 3)
		expectEqual(t, "hold", c.Counts(c.now).Hold, NoHold)

		clear(c.deliveries)
		for range 2 * failing {
			addGood()
			addGood()
			c.deliver()
		}
		for o := range end {
			if c.deliveries[o] == 0 && !blocked[o] {
				t.Fatalf("offset %d is not retried", o)
			}
		}
		c.expectAccepted(c.logEnd()-1, failing)
		if c.wait(time.Second.Milliseconds()); c.storedRanges() > crowdEntries/2 {
			t.Fatalf("%d records have stored state", c.storedRanges())
		}

		c.restart()
		if c.settings.Priority || c.settings.KeyOrder { // some of the failing records count as new ones
			c.expectAccepted(addGood(), failing)
		}
		c.expectAccepted(addGood(), 10)
	})
}

func TestRestingLosesNoRecordAndKeepsTheOrderOfKeys(t *testing.T) {
	forEachCrowd(t, func(t *testing.T, members bool, change func(*Settings)) {
		for seed := range uint64(4) {
			c, r := newCrowd(t, members, change), rand.New(rand.NewPCG(seed, 1))
			for range 600 {
				c.add(r.IntN(3) == 0, Entry{Flags: HasKey, Key: r.Uint64N(200), Priority: uint8(r.IntN(3))})
				if r.IntN(2) == 0 {
					c.deliver()
				}
				if r.IntN(200) == 0 {
					c.restart()
				}
			}
			if seed%2 == 1 { // the operator sets a delivery limit
				settings := c.settings
				settings.DeliveryLimit, settings.NoDeliveryLimit, settings.Rests = 1000, false, false
				c.Configure(c.now, settings)
				clear(c.notBefore)
				c.work()
			}
			for o := range c.good {
				c.good[o] = true
			}
			for o := range c.logEnd() {
				c.expectAccepted(o, 2000)
			}
			expectEqual(t, "lag", c.Counts(c.now).Lag, 0)
		}
	})
}

func TestADeliveryLimitLetsNoRestingKeysFillTheMemory(t *testing.T) {
	const keys = 4 * crowdEntries
	c := newCrowd(t, false, func(s *Settings) { s.KeyOrder = true })
	for key := range uint64(keys) {
		c.add(false, Entry{Flags: HasKey, Key: key})
		c.deliver()
	}
	settings := c.settings
	settings.DeliveryLimit, settings.NoDeliveryLimit, settings.Rests = 1000, false, false
	c.Configure(c.now, settings)
	c.maxSpans = 2 * crowdEntries
	for key := range uint64(keys) {
		c.add(false, Entry{Flags: HasKey, Key: key})
		c.deliver()
	}
}

// upset does something that an operator or a fault may do while records rest.
func (c *crowd) upset(r *rand.Rand) {
	settings := c.settings
	switch r.IntN(7) {
	case 0:
		c.restart()
	case 1: // retention
		end := min(c.start+protocol.Offset(r.IntN(20)), c.logEnd())
		for ; c.logStart < end; c.logStart++ {
			c.accepted[c.logStart] = true
		}
	case 2: // a redrive, or a partial purge
		from := protocol.Offset(r.Int64N(int64(c.logEnd())))
		to := min(from+5, c.logEnd())
		_, err := c.Finish(c.now, from, to)
		expectEqual(c.t, "error", err, nil)
		for o := from; o < to; o++ {
			c.accepted[o] = true
		}
	case 3: // the notes of resting records arrive after later writes
		c.now += lazyWriteMs
		late, taken := c.TakeWrite(c.now)
		if taken && len(late.changes) == 0 {
			c.deliver()
			c.deliver()
		}
		if taken {
			c.store.apply(late.Update)
			c.Written(c.now, late, errNoCoordinator)
			c.wait(retryMs)
		}
	case 4: // a delivery limit comes or goes
		settings.Rests, settings.NoDeliveryLimit = !settings.Rests, !settings.Rests
		clear(c.notBefore)
	case 5:
		settings.Priority, c.notBefore = !settings.Priority, map[protocol.Offset]int64{}
	case 6:
		c.members = !c.members
	}
	c.Configure(c.now, settings)
	c.work()
}

func TestRestingRecordsAreFinishedOnceWhateverHappens(t *testing.T) {
	forEachCrowd(t, func(t *testing.T, members bool, change func(*Settings)) {
		for seed := range uint64(5) {
			c, r := newCrowd(t, members, change), rand.New(rand.NewPCG(seed, 2))
			c.maxSpans = crowdEntries // a late write brings back the states that a restart then loads
			for range 500 {
				c.add(r.IntN(3) == 0, Entry{Flags: HasKey, Key: r.Uint64N(150), Priority: uint8(r.IntN(3))})
				if c.deliver(); r.IntN(15) == 0 {
					c.upset(r)
				}
				// Retention until finished and mirrors rely on the stored start offset.
				for o := range c.store.start {
					if !c.accepted[o] {
						t.Fatalf("seed %d: the stored start offset %d has passed %d", seed, c.store.start, o)
					}
				}
			}
			for o := range c.good {
				c.good[o] = true
			}
			for o := range c.logEnd() {
				c.expectAccepted(o, 2000)
			}
			c.wait(1000)
			expectEqual(t, "stored start offset", c.store.start, c.logEnd())
		}
	})
}

func TestRestingRecordsExpireAndCanBeAcceptedLate(t *testing.T) {
	c := newCrowd(t, false, func(s *Settings) { s.TTLMs = 100_000 })
	c.append(100)
	var records []lease.Record
	for range 100 {
		got, err := c.lease(1, time.Second)
		expectEqual(t, "error", err, nil)
		records = append(records, got...)
	}
	c.wait(1000)
	for _, r := range records[:50] {
		c.expectChange(r, lease.Accept, nil)
	}
	expectEqual(t, "lag", c.Counts(c.now).Lag, 50)
	c.wait(101_000)
	expectEqual(t, "stored start offset", c.store.start, 100)
}

func TestLimitsThatHoldRecordsBackAreReported(t *testing.T) {
	c := newCrowd(t, true, func(s *Settings) {
		s.Rests, s.NoDeliveryLimit, s.DeliveryLimit, s.Backoff, s.BackoffMs = false, false, 5, BackoffFixed, 60_000
	})
	c.append(100)
	expectEqual(t, "hold", c.Counts(c.now).Hold, NoHold)
	for range 10 {
		c.deliver()
	}
	expectEqual(t, "hold", c.Counts(c.now).Hold, HoldRetry)

	c = newCrowd(t, false, longHolds)
	c.append(crowdEntries + 1)
	for range crowdEntries {
		_, err := c.lease(1, time.Hour)
		expectEqual(t, "error", err, nil)
	}
	expectEqual(t, "hold", c.Counts(c.now).Hold, HoldLeases)

	p := newPartition(t, func(s *Settings) { s.MaxLocks, s.LockDurationMs = 10, 2*stuckMs })
	p.append(10, 10)
	p.expect("a", "0-9")
	p.ack("a", 1, 9, Accept)
	expectEqual(t, "hold", p.Counts(p.now).Hold, NoHold)
	p.wait(stuckMs)
	expectEqual(t, "hold", p.Counts(p.now).Hold, HoldWindow)
}
