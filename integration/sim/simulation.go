package sim

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime/debug"
	"time"
)

// Options of a run.
type Options struct {
	// Events is how many there are at least before everything heals.
	Events int
	// Replicated has records written, replicated and read. It wants a synctest bubble, without other goroutines.
	Replicated bool
	// Tiered adds tiered storage to a replicated run.
	Tiered bool
	// Diskless adds diskless topics to a tiered run.
	Diskless bool
	// SickShare is the share of seeds, from 0 to 1, whose replicated run has sick nodes. A tiered run has none.
	SickShare float64
	// FetchAhead lets followers fetch before they have flushed.
	FetchAhead bool
	// DefaultMinISR has the topics set no min.insync.replicas.
	DefaultMinISR bool
	// Watch, if not nil, is told every event.
	Watch io.Writer
}

// Result is what became of a run.
type Result struct {
	Hash     uint64 // of the trace
	Coverage Coverage
	Plan     string
	Err      error  // what was violated; nil: nothing
	Tail     string // the end of the trace
}

const (
	// minCrashes, and an election, belong to every run.
	minCrashes = 3
	// crashEvery is how many events there are between crashes that are made up for.
	crashEvery = 250
	// maxVirtual is when that has happened.
	maxVirtual = 10 * time.Minute
)

// simulation is one run. Nothing in it may depend on anything but the seed: no clock, no goroutine, no order of a map.
type simulation struct {
	plan   plan
	dice   *rand.Rand // of what happens
	queue  queue
	now    time.Duration
	trace  trace
	cover  Coverage
	nodes  []*node
	net    network
	judge  judge
	client client
	data   *data         // nil: there is nothing but the quorum
	tiers  *tiers        // nil: no topic is tiered
	calm   time.Duration // when a node was started last, or a leader elected
	healed bool          // no fault begins any more
	err    error

	diskless *diskless // nil: no topic is diskless
	sickness *sickness // nil: no node falls sick

	fetchAhead bool // see Options
}

// Run plays a seed. testing/cryptotest.SetGlobalRandom has been called with it: raft and the ids draw from crypto/rand.
func Run(seed uint64, o Options) (r Result) {
	s := &simulation{dice: rand.New(rand.NewPCG(seed, 1)), trace: newTrace(o.Watch), fetchAhead: o.FetchAhead}
	s.cover.Seeds = 1
	s.plan = newPlan(rand.New(rand.NewPCG(seed, 2)))
	if o.Replicated {
		s.plan.replicate(rand.New(rand.NewPCG(seed, 3)))
	}
	if o.Tiered {
		s.plan.tier(rand.New(rand.NewPCG(seed, tierStream)))
	}
	if o.Diskless {
		s.plan.makeDiskless(rand.New(rand.NewPCG(seed, disklessStream)))
	}
	if o.DefaultMinISR {
		s.plan.leaveMinISRUnset()
	}
	s.plan.drawHealing(rand.New(rand.NewPCG(seed, 4)))
	if o.Replicated && !o.Tiered {
		s.plan.sicken(rand.New(rand.NewPCG(seed, sickStream)), o.SickShare)
	}
	s.net, s.judge, s.client = newNetwork(s), newJudge(s), newClient(s)
	defer func() {
		if p := recover(); p != nil {
			s.fail(fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
		}
		r = Result{Hash: s.trace.hash, Coverage: s.cover, Plan: fmt.Sprintf("%+v", s.plan), Err: s.err, Tail: s.trace.tail()}
	}()
	defer func() { s.tiers.stopJobs() }()
	s.playForming(rand.New(rand.NewPCG(seed, formingStream)))
	s.begin()
	for !s.enough(o.Events) && s.err == nil {
		s.step()
		s.crashWhoShould(o.Events)
	}
	if s.err == nil {
		s.sickness.trial()
	}
	if s.err == nil {
		s.heal()
	}
	return r
}

// begin founds the cluster and plans the first of everything.
func (s *simulation) begin() {
	s.data = newData(s)
	s.tiers = newTiers(s)
	s.diskless = newDiskless(s)
	s.sickness = newSickness(s)
	for range s.plan.nodes {
		s.addNode()
	}
	s.startFaults()
	s.client.start()
	if s.data != nil {
		s.data.start()
	}
	s.tiers.start()
	s.diskless.start()
	s.sickness.start()
}

// enough tells whether what belongs to every run has happened. A run without it shows nothing, and fails.
func (s *simulation) enough(events int) bool {
	c := &s.cover
	hasBasics := c.Events >= events && c.Crashes >= minCrashes && c.Elections > 0
	if hasBasics && s.data.enough() && s.tiers.enough() && s.sickness.enough() {
		return true
	}
	if s.now > maxVirtual {
		s.fail(fmt.Errorf("a run that shows nothing: %d events, %d crashes and %d elections in %v", c.Events, c.Crashes, c.Elections, s.now))
	}
	return false
}

// crashWhoShould makes up for crashes that are missing when there were events enough. A busy cluster would have tens of thousands until they come by themselves.
func (s *simulation) crashWhoShould(events int) {
	over := s.cover.Events - events
	isDue := over >= 0 && over%crashEvery == 0 && s.cover.Crashes < minCrashes
	if isDue && s.tiers.enough() && s.sickness.enough() {
		s.crashOne()
	}
}

// at plans something. Nothing happens in the past.
func (s *simulation) at(when time.Duration, run func()) { s.queue.push(max(when, s.now), run) }

func (s *simulation) after(d time.Duration, run func()) { s.at(s.now+d, run) }

// step lets the next event happen.
func (s *simulation) step() {
	if len(s.queue.heap) == 0 {
		s.fail(errors.New("nothing is going to happen any more"))
		return
	}
	e := s.queue.pop()
	s.now = e.at
	s.data.clock()
	s.cover.Events++
	e.run()
}

func (s *simulation) say(format string, args ...any) { s.trace.say(s.now, format, args...) }

// fail notes the first thing that is wrong.
func (s *simulation) fail(err error) {
	if s.err == nil && err != nil {
		s.err = err
		s.say("VIOLATED %v", err)
	}
}

// chance throws a die. Without a probability none is thrown.
func (s *simulation) chance(p float64) bool { return p > 0 && s.dice.Float64() < p }

// about is a time of the given mean.
func (s *simulation) about(mean time.Duration) time.Duration {
	return min(time.Duration(s.dice.ExpFloat64()*float64(mean)), 20*mean)
}

// often lets something happen again and again, until all heals. A mean of zero is never.
func (s *simulation) often(mean time.Duration, run func()) {
	if mean == 0 {
		return
	}
	s.after(s.about(mean), func() {
		if s.healed {
			return
		}
		run()
		s.often(mean, run)
	})
}
