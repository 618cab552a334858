package quorum

import (
	"slices"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// How partitions are arranged: in steps, and never for brokers that have only just come.
const (
	// rest is how long a broker has to be in service before anything is moved to it. For leaderships and
	// balancing it doubles each time that the broker fails after that wait and within shortStay.
	rest      = 5 * time.Second
	shortStay = time.Minute
	// calm is how long no broker has to have gone before leaderships of internal topics are given back as well, and their replicas moved for load. With each a coordinator moves, and the new one
	// does not know which groups were rebalancing, nor who has just left them: while nodes are restarted one after the other, once a node is enough.
	calm = 5 * time.Minute
	// arrangeEvery is the pause between two steps. One gives back so many leaderships, and a hundredth of all partitions more; so many replicas are copied at a time.
	arrangeEvery = time.Second
	// looking is added to the pause before a look for each partition that there is. It costs a microsecond for each: while thousands of topics are made one by one, that every second would be much of the leader's time.
	looking      = 50 * time.Microsecond
	leadersAStep = 10
	copies       = 10
	// relieved is how many leaderships are taken at a time from brokers that have no room, or are to stop: it is more than are given back, as nobody can write there, or somebody waits.
	relieved = 1000
	// patience is how long load has to be uneven before anything moves for that alone, unless the options say otherwise.
	patience = time.Minute
)

// arrangement is what the leader needs to know for it. Members that do not lead keep it as well, for when they do.
type arrangement struct {
	at    time.Time // of the next look; zero: nothing has changed since the last one
	stays map[protocol.BrokerID]*stay
	gone  time.Time // when a broker last went out of service
	// crowded is since when some brokers have too many replicas, unequal since when some are the preferred leaders of too many partitions; zero: it was not so at the last look.
	crowded, unequal time.Time
	begun            bool // to move replicas for that
	// arrivals is what the current round of balancing has moved. A round lasts as long as begun is true.
	arrivals decide.Arrivals
	deferred deferral // as of the last look
}

// deferral is the time until which uneven load is left alone.
type deferral struct {
	until  time.Time
	paused bool // by ottla.balance.not.before.ms
	pinned bool // by manual reassignments. With neither, the load has not been uneven for long enough.
}

// stay is a broker's last time in service.
type stay struct {
	here  bool
	epoch protocol.BrokerEpoch
	since time.Time
	rest  time.Duration
	// replayed says that this node learned of the stay while it caught up, so it may be older than since.
	replayed bool
}

// end records that the broker has left service. Only a failure that wastes what was moved to the broker
// lengthens its next wait. A clean shutdown hands everything over, and nothing moves during the wait.
func (s *stay) end(now time.Time, clean bool, base time.Duration) {
	s.here = false
	switch lasted := now.Sub(s.since); {
	case lasted >= shortStay:
		s.rest = base
	case lasted >= s.rest && !clean && !s.replayed:
		s.rest *= 2
	}
}

// restLeft returns the time until a broker takes the replicas that are needed for safety or by a
// decommission, and the time until it takes leaderships and replicas for balancing too.
func (q *Machine) restLeft(id protocol.BrokerID) (first, all time.Duration) {
	s, b := q.arrangement.stays[id], q.speculative.Broker(id)
	if s == nil || !s.here || b == nil || b.Epoch != s.epoch {
		return q.o.Rest, q.o.Rest
	}
	lasted := q.now.Sub(s.since)
	return max(q.o.Rest-lasted, 0), max(s.rest-lasted, 0)
}

// takesReplicas reports whether growth, rebuilds and decommissions may use a broker. They do not wait
// longer for one that keeps failing: a copy on it is better than none.
func (q *Machine) takesReplicas(id protocol.BrokerID) bool {
	first, _ := q.restLeft(id)
	return first == 0 && q.roomy(id) && q.speculative.Unfit(id) == nil
}

// rested reports whether a broker may get leaderships, and replicas for balancing.
func (q *Machine) rested(id protocol.BrokerID) bool {
	_, all := q.restLeft(id)
	return all == 0 && q.roomy(id)
}

// noteArranged takes note of brokers that came or went, and has a look taken soon if there may be something to see. Without a delta anything may have changed.
func (q *Machine) noteArranged(d *image.Delta) {
	if !q.o.Govern || d != nil && len(d.Topics) == 0 && len(d.Brokers) == 0 && len(d.Configs) == 0 {
		return
	}
	a := &q.arrangement
	if a.stays == nil {
		a.stays = map[protocol.BrokerID]*stay{}
	}
	for _, b := range q.committed.Brokers() {
		s := a.stays[b.ID]
		if s == nil {
			s = &stay{rest: q.o.Rest}
			a.stays[b.ID] = s
		}
		if s.here && (!b.Active() || b.Epoch != s.epoch) { // no image need show the leader's own broker out of service between two processes
			s.end(q.now, b.InControlledShutdown, q.o.Rest)
			a.gone = q.now
		}
		if b.Active() && !s.here {
			s.here, s.epoch, s.since, s.replayed = true, b.Epoch, q.now, !q.catchUp.done
		}
	}
	q.arrangeSoon()
}

// arrangeSoon has a look taken.
func (q *Machine) arrangeSoon() {
	if a := &q.arrangement; q.o.Govern && (len(q.committed.Brokers()) > 1 || decide.HasLostNodes(q.committed)) {
		a.lookAt(q.now.Add(arrangeEvery + time.Duration(q.committed.PartitionCount())*looking))
	}
}

// arrangeAt is when the next look is due; zero for never.
func (q *Machine) arrangeAt() time.Time {
	if !q.mayDecide() {
		return time.Time{}
	}
	return q.arrangement.at
}

// arrange takes leaderships from brokers that are to have none or have no room, gives others back to preferred replicas, and partitions the replicas that they lack; empties brokers that are to have nothing; and spreads load.
// What comes first keeps the rest waiting.
func (q *Machine) arrange() {
	a := &q.arrangement
	if at := q.arrangeAt(); at.IsZero() || q.now.Before(at) || q.tired() {
		return
	}
	if !q.mayPropose() {
		a.at = q.now.Add(arrangeEvery)
		return
	}
	a.at, a.deferred = time.Time{}, deferral{}
	for _, s := range a.stays {
		for _, ready := range []time.Time{s.since.Add(q.o.Rest), s.since.Add(s.rest)} {
			if s.here && ready.After(q.now) {
				a.lookAt(ready)
			}
		}
	}
	settled := a.gone.Add(calm)
	if settled.After(q.now) {
		a.lookAt(settled)
	}
	settings := config.Values{Static: q.o.Static, DynamicDefault: q.speculative.Config(config.Broker, "")}
	q.rearrange(decide.ReplaceLost(q.env(), q.speculative, copies, q.takesReplicas))
	q.rearrange(decide.MoveLeaders(q.env(), q.speculative, relieved, q.roomy))
	if settings.Bool("auto.leader.rebalance.enable") {
		most := leadersAStep + q.speculative.PartitionCount()/100
		q.rearrange(decide.ElectPreferred(q.env(), q.speculative, most, q.rested, !settled.After(q.now)))
	}
	if q.tired() {
		return // the step has scheduled the next check
	}
	q.chargeWalk()
	gone := q.overdueBrokers()
	if q.rearrange(decide.Grow(q.env(), q.speculative, copies, q.takesReplicas)) || len(q.speculative.Brokers()) < 2 {
		return
	}
	if q.o.Liveness != nil {
		q.o.Liveness.Forget(q.speculative)
	}
	spread := decide.SpreadOf(q.env(), q.speculative, q.takesReplicas)
	if q.rebuild(spread, gone) {
		return
	}
	if q.rearrange(decide.Decommission(q.env(), q.speculative, spread, copies)) || !settings.Bool("ottla.balance.enable") {
		return
	}
	if q.speculative.HasUnfit() {
		return // the others carry its load, so they are not to be given copies as well
	}
	flapping := func(b *image.Broker) bool { return q.takesReplicas(b.ID) && !q.rested(b.ID) }
	if slices.ContainsFunc(q.speculative.Brokers(), flapping) {
		spread = decide.SpreadOf(q.env(), q.speculative, q.rested)
	}
	if settled.After(q.now) {
		spread.KeepCoordinators()
	}
	spread.KeepPinned(q.speculative, image.PinnedForGood-1)
	if at := time.UnixMilli(settings.Int("ottla.balance.not.before.ms")); q.now.Before(at) {
		if replicas, leaders := spread.Uneven(false); replicas || leaders {
			a.deferred = deferral{until: at, paused: true}
		}
		a.lookAt(at)
		return
	}
	q.balanceUnpinned(spread)
}

// balanceUnpinned balances the topics that no recent reassignment pins, and notes if the rest has to wait.
func (q *Machine) balanceUnpinned(spread *decide.Spread) {
	unpinned := *spread
	unpinned.Held = slices.Clone(spread.Held)
	end := unpinned.KeepPinned(q.speculative, q.now.UnixMilli())
	q.balance(&unpinned)
	if end.IsZero() {
		return
	}
	a := &q.arrangement
	a.lookAt(end)
	if !a.crowded.IsZero() || !a.unequal.IsZero() {
		return
	}
	if replicas, leaders := spread.Uneven(false); replicas || leaders {
		a.deferred = deferral{until: end, pinned: true}
	}
}

// roomy tells whether a broker takes what clients send, as far as is known.
func (q *Machine) roomy(id protocol.BrokerID) bool {
	return q.o.Liveness == nil || q.o.Liveness.Roomy(id)
}

// balance spreads load that has been uneven for some time: replicas first, and then who leads.
func (q *Machine) balance(spread *decide.Spread) {
	a := &q.arrangement
	if !a.begun {
		a.arrivals = decide.Arrivals{}
	}
	spread.KeepArrivals(a.arrivals)
	replicas, leaders := spread.Uneven(a.begun)
	// A partition that is being copied cannot be moved, so the round may have more to do afterwards.
	a.begun = q.lasts(&a.crowded, replicas || a.begun && spread.Copying())
	leaders = q.lasts(&a.unequal, leaders)
	if !(a.begun && q.rearrange(decide.Balance(q.env(), q.speculative, spread, copies))) && leaders {
		q.rearrange(decide.Lead(q.env(), q.speculative, spread, leadersAStep))
	}
}

// lasts tells whether something has been so for long enough to do something about it; if it has not yet, there is a look when it will have.
func (q *Machine) lasts(since *time.Time, is bool) bool {
	switch {
	case !is:
		*since = time.Time{}
		return false
	case since.IsZero():
		*since = q.now
	}
	begins := since.Add(q.o.Patience)
	if q.now.Before(begins) {
		q.arrangement.lookAt(begins)
		q.arrangement.deferred = deferral{until: begins}
		return false
	}
	return true
}

// lookAt has a look taken at that time, or before.
func (a *arrangement) lookAt(at time.Time) {
	if a.at.IsZero() || at.Before(a.at) {
		a.at = at
	}
}

// rearrange proposes a step; false if there is none.
func (q *Machine) rearrange(rs []*record.Record) bool {
	if len(rs) == 0 {
		return false
	}
	q.arrangement.at = q.now.Add(arrangeEvery)
	if err := q.propose(pending{}, rs); err != nil {
		q.o.Logger.Warn("failed to propose automatic leader or replica changes", "error", err)
	}
	return true
}
