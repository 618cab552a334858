package queue

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ottla/group/share/state"
	"ottla/protocol"
)

var (
	modelSeeds = flag.Int("seeds", 160, "how many seeds the model test plays")
	modelSeed  = flag.Int("seed", 0, "the first seed of the model test")
)

// TestMachineAgreesWithANaiveQueue plays random histories with all features mixed: late and failed
// writes and scans, restarts from the stored state, changed settings, compaction, retention, and a
// second partition that competes for the budget. The limits are so small that records are evicted,
// keys are parked and spilled, and the spill filter overfills. Odd seeds add leases and purges.
func TestMachineAgreesWithANaiveQueue(t *testing.T) {
	seen := map[string]int{}
	for seed := *modelSeed; seed < *modelSeed+*modelSeeds; seed++ {
		w := newWorld(t, seed, seen)
		for range 500 {
			w.step()
			w.checkStructure()
		}
		w.drain()
	}
	t.Log(seen)
	for _, what := range []string{
		"cold", "parked", "spilled", "search", "best pick", "dead letter", "unblock", "failed write", "restart",
		"key run", "purge", "inherited lease", "late accept", "lease taken up again",
	} {
		if *modelSeeds >= 160 && seen[what] == 0 {
			t.Errorf("no history included: %s", what)
		}
	}
}

// naiveRecord is one offset of the log, with all that the naive queue knows about it.
type naiveRecord struct {
	Entry
	batch           protocol.Offset // the first offset of its batch
	aborted, absent bool

	holder    string
	lockUntil int64
	count     int16
	retryAt   int64
	write     uint64 // stores its acknowledgement
	ackType   int8
	ackRetry  int64

	confirmed  bool // a final acknowledgement was confirmed
	mayFinish  bool // there has been a reason to finish it without a dead letter
	mayArchive bool // there has been a reason to dead-letter it
	passed     bool // it has been expired or filtered out
	failed     bool // it failed while that blocks its key
	unblocked  bool
	unsure     bool // a write that was reported as failed may have been stored

	naiveLease
}

type world struct {
	t     *testing.T
	seed  int
	rand  *rand.Rand
	seen  map[string]int
	trace []string

	now      int64
	log      []*naiveRecord
	logStart protocol.Offset
	keys     int
	lossy    bool // the log is compacted and truncated
	settings Settings
	store    *store
	budget   *Budget
	rival    grant

	m       *Machine
	writes  []Write
	letters []state.Range
	scans   []Scan

	leaseWorld
}

var members = []string{"a", "b", "c"}

func newWorld(t *testing.T, seed int, seen map[string]int) *world {
	r := rand.New(rand.NewPCG(uint64(seed), 26))
	w := &world{t: t, seed: seed, rand: r, seen: seen, now: 1_000_000, store: newStore(protocol.NoOffset)}
	w.keys, w.lossy = []int{2, 8, 40, 1000}[r.IntN(4)], r.IntN(3) == 0
	w.budget = &Budget{
		total: int64(r.IntN(100)), minEntries: 8, maxEntries: 64,
		pageBits: uint(2 + r.IntN(4)), filterBytesPerEntry: []int{1, 200}[r.IntN(2)],
	}
	w.rival = grant{budget: w.budget}
	w.settings.DeliveryLimit = int16(2 + r.IntN(4))
	w.chooseSettings()
	w.restart()
	return w
}

func (w *world) logf(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf("%d: ", w.now)+fmt.Sprintf(format, args...))
}

func (w *world) fatalf(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("seed %d: %s\nsettings: %+v\n%s", w.seed, fmt.Sprintf(format, args...), w.settings,
		strings.Join(w.trace[max(0, len(w.trace)-40):], "\n"))
}

func (w *world) oneIn(n int) bool { return w.rand.IntN(n) == 0 }

func (w *world) sometimes(n int, ms int64) int64 {
	if w.oneIn(n) {
		return 1 + w.rand.Int64N(ms)
	}
	return 0
}

func (w *world) end() protocol.Offset { return protocol.Offset(len(w.log)) }

func (w *world) chooseSettings() {
	s := Settings{
		LockDurationMs: 3000, DeliveryLimit: w.settings.DeliveryLimit, MaxLocks: 3 + w.rand.IntN(20),
		Renew: true, ReadCommitted: true, DeadLetters: !w.oneIn(4),
	}
	if !w.oneIn(6) {
		s.DelayHeaders, s.DelayMs, s.DelayMaxMs = !w.oneIn(3), w.sometimes(5, 3000), w.sometimes(4, 20_000)
		s.TTLHeaders, s.TTLMs, s.DropExpired = w.oneIn(2), w.sometimes(6, 60_000), w.oneIn(3)
		s.Backoff, s.BackoffMs, s.BackoffMaxMs = BackoffMode(w.rand.IntN(3)), 700, 2000
		s.Priority, s.AgingMs = w.oneIn(2), w.sometimes(2, 2000)
		s.KeyOrder, s.BlockOnFailure = !w.oneIn(3), w.oneIn(2)
		s.Filter = []string{"", "", "3", "5"}[w.rand.IntN(4)]
	}
	if w.leasing() {
		s.LongHolds, s.LeasesAreLocks = true, w.oneIn(4)
	}
	w.settings = s
	w.logf("settings %+v", s)
	for _, r := range w.log {
		r.failed = r.failed && s.blocks()
	}
}

func (w *world) restart() {
	w.logf("restart")
	w.seen["restart"]++
	if w.m != nil {
		w.m.Close()
	}
	for _, write := range w.writes {
		if w.oneIn(2) {
			w.storeUpdate(write.Update)
		}
	}
	w.writes, w.letters, w.scans = nil, nil, nil
	for o, r := range w.log {
		stored := w.store.offsets[protocol.Offset(o)]
		r.holder, r.write, r.unsure, r.count, r.retryAt = "", 0, false, stored.DeliveryCount, stored.RetryAtMs
		if r.retryAt == Never {
			r.retryAt, r.failed = 0, w.settings.blocks()
		}
	}
	w.inheritLeases()
	w.m = New(w.store.read(w.end()), 0, w.settings, w.budget)
	w.m.SetLog(w.now, w.logStart, w.end())
}

func (w *world) step() {
	if w.leasing() && w.oneIn(3) {
		w.leaseStep()
		w.collect()
	}
	member := members[w.rand.IntN(len(members))]
	switch n := w.rand.IntN(200); {
	case n < 24:
		w.produce()
	case n < 50:
		w.fetch(Request{Member: member, MaxRecords: 1 + w.rand.IntN(8), BatchSize: 4, RecordLimit: w.oneIn(2)})
	case n < 80:
		w.acknowledge(member, []int8{Accept, Accept, Accept, Accept, Release, Release, Reject, Renew})
	case n < 110:
		w.completeWrite(w.oneIn(8))
	case n < 160:
		w.completeScan(w.oneIn(30))
	case n < 166:
		w.completeLetters()
	case n < 182:
		w.advance(w.now + w.rand.Int64N(1500))
	case n < 190:
		w.settle()
		w.checkBestPick(member)
	default:
		w.upset(member)
	}
	w.collect()
}

// upset makes one of the rarer things happen.
func (w *world) upset(member string) {
	switch n := w.rand.IntN(12); {
	case n == 0:
		w.restart()
	case n == 1:
		w.chooseSettings()
		w.m.Configure(w.now, w.settings)
	case n < 4:
		w.logf("%s leaves", member)
		w.m.ReleaseMember(w.now, member)
		for _, r := range w.log {
			if r.holder == member && r.write == 0 {
				r.holder = ""
			}
		}
	case n < 6:
		w.rival.adjust(w.oneIn(2))
	case n < 8:
		w.unblock(w.oneIn(2))
	case !w.lossy || len(w.log) == 0:
	case n < 11:
		r := w.log[w.rand.IntN(len(w.log))]
		w.logf("compaction removes %d", r.Offset)
		r.absent = true
	default:
		w.logStart = min(w.end(), max(w.logStart, w.store.start)+protocol.Offset(w.rand.IntN(12)))
		w.logf("log start %d", w.logStart)
		for _, r := range w.log[:w.logStart] {
			r.absent = true
		}
		w.m.SetLog(w.now, w.logStart, w.end())
	}
}

func (w *world) produce() {
	batch, aborted := w.end(), w.oneIn(12)
	for range 1 + w.rand.IntN(8) {
		e := Entry{Offset: w.end(), TimestampMs: w.now - w.rand.Int64N(50), Priority: uint8(w.rand.IntN(10)), Size: 10}
		if !w.oneIn(8) {
			e.Flags, e.Key = HasKey, uint64(w.rand.IntN(w.keys))
		}
		if d := w.sometimes(3, 40_000); d > 0 {
			e.Flags, e.DeliverAtMs = e.Flags|HasDeliverAt, w.now+d
		}
		if e.TTLMs = w.sometimes(4, 20_000); e.TTLMs > 0 {
			e.Flags |= HasTTL
		}
		w.log = append(w.log, &naiveRecord{Entry: e, batch: batch, aborted: aborted})
	}
	w.m.SetLog(w.now, w.logStart, w.end())
}

func (w *world) advance(to int64) {
	w.now = to
	if w.now >= w.m.Deadline() {
		w.m.Tick(w.now)
	}
}

// collect takes the machine's effects, as the delivery shell does after each event.
func (w *world) collect() {
	if s, ok := w.m.NextScan(w.now); ok {
		w.scans = append(w.scans, s)
	}
	for write, ok := w.m.TakeWrite(w.now); ok; write, ok = w.m.TakeWrite(w.now) {
		w.writes = append(w.writes, write)
	}
	w.letters = append(w.letters, w.m.TakeDeadLetters()...)
	w.noteReasons()
	if d := w.m.Deadline(); d <= w.now {
		w.m.Tick(w.now)
		w.collect()
	}
}

// batches reads up to n batches from the one that holds from.
func (w *world) batches(from protocol.Offset, n int) (batches []Batch) {
	for o := w.log[from].batch; o < w.end() && len(batches) < n; {
		b, present := Batch{First: o, Aborted: w.log[o].aborted}, false
		for ; o < w.end() && w.log[o].batch == b.First; o++ {
			b.Last, present = o, present || !w.log[o].absent
		}
		if present || o == w.end() {
			batches = append(batches, b)
		}
	}
	return batches
}

func (w *world) completeScan(fail bool) {
	if len(w.scans) == 0 {
		return
	}
	s := w.scans[0]
	if w.scans = w.scans[1:]; fail {
		w.m.ScanFailed(w.now, s)
		return
	}
	batches := w.batches(s.From, 1+w.rand.IntN(5))
	next := batches[len(batches)-1].Last + 1
	var entries []Entry
	for _, r := range w.log[batches[0].First:next] {
		if e := r.Entry; !r.absent && !r.aborted {
			if w.filtered(r) {
				e.Flags |= Filtered
			}
			entries = append(entries, e)
		}
	}
	w.logf("scan %d-%d", s.From, min(next, s.To)-1)
	w.m.Scanned(w.now, s, entries, next)
}

func (w *world) fetch(r Request) (got []Acquired) {
	if w.settings.Scans() {
		got = w.m.Pick(w.now, r, nil)
	} else if from, ok := w.m.NextOffset(); ok {
		got = w.m.Acquire(w.now, r, from, w.batches(from, 1+w.rand.IntN(4)), nil)
	}
	w.logf("%s gets %v", r.Member, got)
	w.checkDelivery(r, got)
	sent := !w.oneIn(15)
	if !sent {
		w.logf("which is not sent")
		w.m.Unacquire(w.now, r.Member, got)
	}
	for _, a := range got {
		for _, n := range w.log[a.First : a.Last+1] {
			if n.retryAt = 0; sent {
				n.holder, n.lockUntil, n.count = r.Member, w.now+w.settings.LockDurationMs, a.DeliveryCount
			}
		}
	}
	return got
}

func (w *world) holds(member string, r *naiveRecord) bool {
	return r.holder == member && r.write == 0 && w.now < r.lockUntil && r.Offset >= w.logStart &&
		!r.purged && !r.overtaken
}

// acknowledge acknowledges most of the member's records, with types drawn from a list.
func (w *world) acknowledge(member string, types []int8) {
	var acks []Ack
	for _, r := range w.log {
		if !w.holds(member, r) || len(types) > 1 && w.oneIn(4) {
			continue
		}
		t := types[w.rand.IntN(len(types))]
		if n := len(acks) - 1; n >= 0 && acks[n].Last == r.Offset-1 {
			acks[n].Last, acks[n].Types = r.Offset, append(acks[n].Types, t)
		} else {
			acks = append(acks, Ack{r.Offset, r.Offset, []int8{t}})
		}
	}
	w.logf("%s acknowledges %v", member, acks)
	id, err := w.m.Acknowledge(w.now, member, acks)
	if err != nil {
		w.fatalf("acknowledging held records: %v", err)
	}
	for _, a := range acks {
		for i, t := range a.Types {
			r := w.log[int(a.First)+i]
			if t == Renew {
				r.lockUntil = w.now + w.settings.LockDurationMs
				continue
			}
			r.write, r.ackType, r.ackRetry = id, t, w.backoffEnd(r.count)
			r.mayFinish, r.mayArchive = r.mayFinish || t == Accept, r.mayArchive || t == Reject
		}
	}
}

func (w *world) completeWrite(fail bool) {
	if len(w.writes) == 0 {
		return
	}
	i := w.rand.IntN(len(w.writes))
	write := w.writes[i]
	w.writes = slices.Delete(w.writes, i, i+1)
	stored := !fail || w.oneIn(4)
	w.logf("write %v: failed %t, stored %t", write.Update, fail, stored)
	if stored {
		w.storeUpdate(write.Update)
	}
	for _, r := range w.log {
		if r.write != write.ID {
			continue
		}
		if r.write = 0; fail {
			r.unsure = r.unsure || stored
			continue
		}
		r.holder = ""
		if r.ackType == Release && r.count < w.settings.DeliveryLimit {
			r.retryAt = r.ackRetry
		} else if r.confirmed = true; !w.store.over(r.Offset) {
			if w.store.offsets[r.Offset].RetryAtMs != Never || r.ackType == Accept {
				w.fatalf("offset %d is confirmed but not stored", r.Offset)
			}
			r.confirmed, r.failed = false, true
		}
	}
	var err error
	if fail {
		err = errors.New("no coordinator")
		w.seen["failed write"]++
	}
	w.m.Written(w.now, write, err)
	for _, done := range w.awaited[write.ID] {
		done(err == nil)
	}
}

func (w *world) completeLetters() {
	for _, l := range w.letters {
		w.seen["dead letter"]++
		for _, r := range w.log[l.First : l.Last+1] {
			if !r.mayArchive || !w.store.over(r.Offset) {
				w.fatalf("dead letter for offset %d: has a reason %t, is stored %t",
					r.Offset, r.mayArchive, w.store.over(r.Offset))
			}
			r.mayFinish = true
		}
	}
	if len(w.letters) > 0 {
		w.m.DeadLettered(w.now, w.letters)
	}
	w.letters = nil
}

// unblock resolves the first failed record, and reports whether there was one.
func (w *world) unblock(retry bool) bool {
	for _, r := range w.log[min(w.m.start, w.end()):] {
		if w.m.Explain(w.now, r.Offset, nil).Reason != ReasonFailed {
			continue
		}
		w.logf("unblock %d, retry %t", r.Offset, retry)
		w.seen["unblock"]++
		if _, err := w.m.Unblock(w.now, r.Offset, retry); err != nil {
			w.fatalf("Unblock: %v", err)
		}
		if retry {
			r.confirmed = r.confirmed && !r.unsure // the store may hold an earlier attempt
			r.failed, r.unblocked, r.unsure, r.retryAt = false, true, true, 0
		}
		return true
	}
	return false
}

// settle completes all work without a failure, and lets the time pass that the machine waits between
// retries and between reads for expired records. Work that never ends is a livelock.
func (w *world) settle() {
	for i := 0; ; i++ {
		if i == 20_000 {
			w.fatalf("the machine does not come to rest")
		}
		w.collect()
		s := w.m.scheduler
		switch {
		case len(w.writes)+len(w.scans)+len(w.letters) > 0:
			w.completeWrite(false)
			w.completeScan(false)
			w.completeLetters()
		case w.m.outbox.flushAt != Never, s != nil && (w.now < s.retryAt ||
			slices.ContainsFunc(s.cold.pages, func(p *page) bool { return p.minExpiry <= w.now })):
			w.advance(w.m.Deadline())
		default:
			return
		}
	}
}

// drain accepts all that is left, waking only when the machine says so, and checks that nothing is.
func (w *world) drain() {
	for range 5000 {
		w.settle()
		for _, member := range members {
			w.acknowledge(member, []int8{Accept})
		}
		w.settle()
		switch deadline := w.m.Deadline(); {
		case w.m.Deliverable():
			w.checkBestPick("a")
			w.fetch(Request{Member: "a", MaxRecords: 8, BatchSize: 8})
		case w.unblock(false):
		case w.m.Counts(w.now).Lag == 0:
			if w.store.start != w.end() {
				w.fatalf("the stored start offset is %d of %d", w.store.start, w.end())
			}
			if w.m.Close(); w.budget.granted.Load() != w.rival.entries || w.budget.leases.Load() != 0 {
				w.fatalf("the budget was not returned")
			}
			return
		case deadline == Never:
			w.fatalf("records are stuck: %+v", w.m.Counts(w.now))
		default:
			if r, sure := w.best(deadline - 1); sure && r != nil && !w.expiresBy(deadline-1) {
				w.fatalf("offset %d is deliverable before the deadline %d", r.Offset, deadline)
			}
			w.advance(deadline)
		}
	}
	w.fatalf("the queue does not drain: %+v", w.m.Counts(w.now))
}
