package sim

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
	"ottla/internal/storage/catalog"
	"ottla/log/timeline"
	"ottla/protocol"
)

// This file hosts the production catalog.Machine on a model of one replicated partition. The model loses
// no committed record. A failover keeps any prefix of the uncommitted ones, and replays the log.

// catalogLog is the committed part of that partition.
type catalogLog struct {
	records   []catalogRecord
	end       protocol.Offset
	journaled protocol.Offset  // a restore would see the records below it
	committed *catalog.Machine // the checker's, which never replays
	leader    *catalogShard    // nil during an election
}

type catalogRecord struct {
	runtime.Record
	at protocol.Offset
}

// catalogShard is one leadership of the partition. It outlives its deposition for a while, and commits nothing then.
type catalogShard struct {
	host    *storage
	machine *catalog.Machine
	end     protocol.Offset
	pending []catalogWrite
	last    time.Duration // when the newest of them commits
}

type catalogWrite struct {
	records []runtime.Record
	done    func(error)
}

// catalogReply is the outcome of one attempt to send a request.
type catalogReply struct {
	entry catalog.Entry
	err   error
}

const (
	// catalogAttempts is how often a request is sent before it fails, and catalogPatience the wait for each.
	catalogAttempts = 4
	catalogPatience = 500 * time.Millisecond
)

func replayCatalog(s *simulation, records []catalogRecord) *catalog.Machine {
	m := catalog.NewMachine(timeline.New())
	for _, r := range records {
		s.fail(m.Apply(r.at, r.Record))
	}
	m.Replayed()
	return m
}

func describeEntry(l *ledger, m *catalog.Machine) catalog.Entry {
	p := protocol.TopicIDPartition{ID: l.topic.id, Partition: l.partition}
	_, e, err := m.Decide(catalog.Request{Op: catalog.Describe, Partition: p})
	if err != nil {
		l.failf("CatalogReplaysAreEqual: %w", err)
	}
	if len(e.Ranges) == 0 {
		e.Ranges = nil
	}
	return e
}

// watchCatalog replaces a leader whose process has ended, and lets the journal catch up.
func (t *tiers) watchCatalog() {
	s, c := t.s, &t.catalog
	if c.leader != nil && c.leader.host.ended() {
		t.deposeCatalog()
	}
	if n := s.someone(); c.leader == nil && n != nil && n.controller.image != nil {
		t.electCatalog(n.replicas.storage)
	}
	if end := c.end; end > c.journaled && (s.healed || s.now >= t.store.downUntil) {
		s.after(s.about(t.plan.journalLag), func() { c.journaled = max(c.journaled, end) })
	}
	s.after(s.about(100*time.Millisecond), t.watchCatalog)
}

func (t *tiers) deposeCatalog() {
	s, old := t.s, t.catalog.leader
	if old == nil {
		return
	}
	s.cover.CatalogFailovers++
	kept := s.dice.IntN(len(old.pending) + 1)
	s.say("%d loses the catalog; %d of %d writes commit", old.host.r.n.number, kept, len(old.pending))
	for i, w := range old.pending {
		if i < kept {
			t.commitCatalog(w.records)
		}
		w.done(kerr.NotCoordinator)
	}
	t.catalog.leader, old.pending = nil, nil
	s.after(s.about(time.Second), func() {
		if old.host.shard == old {
			old.host.shard = nil
		}
	})
}

func (t *tiers) electCatalog(host *storage) {
	s, c := t.s, &t.catalog
	if s.dice.IntN(2) == 0 {
		t.compactCatalog(s.dice.Float64() * 2)
	}
	s.say("%d leads the catalog, and replays %d of %d records", host.r.n.number, len(c.records), c.end)
	c.leader = &catalogShard{host: host, machine: replayCatalog(s, c.records), end: c.end}
	host.shard = c.leader
	for l := range t.ledgers() {
		if e := describeEntry(l, c.leader.machine); !reflect.DeepEqual(e, l.archive.entry) {
			l.failf("CatalogReplaysAreEqual: the entry was %+v, and its replay is %+v", l.archive.entry, e)
		}
	}
}

// compactCatalog removes, each with the probability p, the records that the cleaner may remove. The last
// one stays, as it does in a log's active segment.
func (t *tiers) compactCatalog(p float64) {
	c := &t.catalog
	latest, kept := map[string]protocol.Offset{}, map[string]bool{}
	for _, r := range c.records {
		latest[string(r.Key)] = r.at
	}
	c.records = slices.DeleteFunc(c.records, func(r catalogRecord) bool {
		key := string(r.Key)
		if r.at < c.end-1 && (r.at < latest[key] || r.Value == nil && !kept[key]) && t.s.chance(p) {
			t.s.cover.CatalogRecordsCompacted++
			return true
		}
		kept[key] = true
		return false
	})
}

func (t *tiers) commitCatalog(records []runtime.Record) {
	if len(records) == 0 {
		return
	}
	c := &t.catalog
	for _, r := range records {
		t.s.fail(c.committed.Apply(c.end, r))
		c.records = append(c.records, catalogRecord{r, c.end})
		c.end++
	}
	for l := range t.ledgers() {
		l.archive.entryChanged(describeEntry(l, c.committed))
	}
}

// catalogDelay is the time that a message to or from the catalog takes, or a commit.
func (t *tiers) catalogDelay() time.Duration {
	d := t.s.net.latency()
	if !t.s.healed && t.s.chance(t.plan.catalogLate) {
		d += t.s.about(t.plan.lateBy)
	}
	return d
}

// write applies a decision's records, and calls done once they and all earlier ones are committed.
func (sh *catalogShard) write(records []runtime.Record, done func(error)) {
	s, t := sh.host.s, sh.host.s.tiers
	for _, r := range records {
		s.fail(sh.machine.Apply(sh.end, r))
		sh.end++
	}
	if t.catalog.leader != sh {
		s.after(t.catalogDelay(), func() { done(kerr.NotCoordinator) })
		return
	}
	sh.pending = append(sh.pending, catalogWrite{records, done})
	if sh.last = max(sh.last, s.now); len(records) > 0 {
		sh.last = max(sh.last, s.now+t.catalogDelay())
	}
	s.at(sh.last, func() {
		if t.catalog.leader == sh {
			w := sh.pending[0]
			sh.pending = sh.pending[1:]
			t.commitCatalog(w.records)
			w.done(nil)
		}
	})
}

// Led implements catalog.Host.
func (st *storage) Led() []int32 {
	if st.shard == nil {
		return nil
	}
	return []int32{0}
}

// Write implements catalog.Host.
func (st *storage) Write(_ context.Context, _ int32, decide func(*catalog.Machine) []runtime.Record) error {
	sh := st.shard
	if sh == nil {
		return kerr.NotCoordinator
	}
	return await(st, func(done func(error)) { sh.write(decide(sh.machine), done) })
}

// Do implements catalog.Service. Like catalog.Client, it sends a request again if there is no answer.
func (st *storage) Do(ctx context.Context, r catalog.Request) (catalog.Entry, error) {
	s, t := st.s, st.s.tiers
	r.Old, r.Ranges = slices.Clone(r.Old), slices.Clone(r.Ranges)
	for range catalogAttempts {
		if err := ctx.Err(); err != nil {
			return catalog.Entry{}, err
		}
		reply := await(st, func(done func(catalogReply)) {
			s.after(catalogPatience, func() { done(catalogReply{err: kerr.RequestTimedOut}) })
			t.carry(func() { t.serve(r, func(reply catalogReply) { t.carry(func() { done(reply) }) }) })
		})
		if errors.Is(reply.err, kerr.NotCoordinator) {
			st.sleep(s.about(100 * time.Millisecond))
		} else if !errors.Is(reply.err, kerr.RequestTimedOut) {
			return reply.entry, reply.err
		}
	}
	return catalog.Entry{}, kerr.CoordinatorNotAvailable
}

// carry delivers a message to or from the catalog: never, once or twice.
func (t *tiers) carry(arrive func()) {
	s := t.s
	if !s.healed && s.chance(t.plan.catalogLost) {
		s.cover.CatalogMessagesLost++
		return
	}
	s.after(t.catalogDelay(), arrive)
	if !s.healed && s.chance(t.plan.catalogTwice) {
		s.cover.CatalogMessagesDoubled++
		s.after(s.about(t.plan.lateBy), arrive)
	}
}

// serve decides a request on the catalog's leader.
func (t *tiers) serve(r catalog.Request, reply func(catalogReply)) {
	sh := t.catalog.leader
	if sh == nil || sh.host.ended() {
		reply(catalogReply{err: kerr.NotCoordinator})
		return
	}
	if sh.host.r.n.busy(func() { t.serve(r, reply) }) {
		return
	}
	l := t.s.data.ledger(r.Partition.ID, int(r.Partition.Partition))
	records, e, refusal := sh.machine.Decide(r)
	t.s.say("the catalog decides operation %d for %s (claim %d, epoch %d, offset %d, floor %d, %d objects for %d): %v",
		r.Op, l, r.Claim, r.LeaderEpoch, r.Offset, r.Floor, len(r.Ranges), len(r.Old), refusal)
	l.archive.requestDecided(r, describeEntry(l, sh.machine), refusal)
	e.Ranges = slices.Clone(e.Ranges)
	sh.write(records, func(err error) {
		if err != nil {
			reply(catalogReply{err: err})
		} else {
			reply(catalogReply{e, refusal})
		}
	})
}
