package quorum

import (
	"slices"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

const (
	// warmUp is how long a broker must be in service before anything moves to it. For leaderships and balancing, it
	// doubles each time that the broker fails after that wait and within shortStay.
	warmUp    = 5 * time.Second
	shortStay = time.Minute
	// Internal topics move only when no broker has left for coordinatorDelay. A new coordinator does not know which
	// groups were rebalancing, so a rolling restart should move each coordinator only once for each node.
	coordinatorDelay = 5 * time.Minute
	patience         = time.Minute // the default of Options.Patience

	// A review costs a microsecond for each partition, so the pause before it grows with their number.
	placementPause    = time.Second
	pausePerPartition = 50 * time.Microsecond

	preferredPerStep = 10   // preferred leader elections; 1 % of all partitions is added
	urgentPerStep    = 1000 // leaderships taken from brokers that should not lead
	maxCopies        = 10   // replicas being copied at a time
)

// placementState is the state of automatic leader and replica placement. Every member keeps it, in case it is elected.
type placementState struct {
	at    time.Time // of the next review; zero if nothing has changed
	stays map[protocol.BrokerID]*stay
	gone  time.Time // when a broker last went out of service
	// Since when the replicas, and the preferred leaders, have been uneven; zero if they were not at the last review.
	crowded, unequal time.Time
	begun            bool            // a round of balancing is in progress
	arrivals         decide.Arrivals // what that round has moved
	deferred         deferral        // as of the last review
}

// forgetBalancing drops what an earlier leadership has seen, which may be long ago.
func (a *placementState) forgetBalancing() {
	a.crowded, a.unequal, a.begun, a.deferred = time.Time{}, time.Time{}, false, deferral{}
}

// deferral is the time until which uneven load is left alone.
type deferral struct {
	until  time.Time
	paused bool // by ottla.balance.not.before.ms
	pinned bool // by manual reassignments. With neither, the load has not been uneven for long enough.
}

// stay is a broker's last time in service.
type stay struct {
	here   bool
	epoch  protocol.BrokerEpoch
	since  time.Time
	warmUp time.Duration
	// replayed says that this node learned of the stay while it caught up, so it may be older than since.
	replayed bool
}

// end records that the broker has left service. Only a failure that wastes what was moved to the broker
// lengthens its next wait. A clean shutdown hands everything over, and nothing moves during the wait.
func (s *stay) end(now time.Time, clean bool, base time.Duration) {
	s.here = false
	switch lasted := now.Sub(s.since); {
	case lasted >= shortStay:
		s.warmUp = base
	case lasted >= s.warmUp && !clean && !s.replayed:
		s.warmUp *= 2
	}
}

// warmUpLeft returns the time until a broker takes the replicas that are needed for safety or by a
// decommission, and the time until it takes leaderships and replicas for balancing too.
func (q *Machine) warmUpLeft(id protocol.BrokerID) (first, all time.Duration) {
	s, b := q.placement.stays[id], q.speculative.Broker(id)
	if s == nil || !s.here || b == nil || b.Epoch != s.epoch {
		return q.o.Rest, q.o.Rest
	}
	lasted := q.now.Sub(s.since)
	return max(q.o.Rest-lasted, 0), max(s.warmUp-lasted, 0)
}

// takesReplicas reports whether growth, rebuilds and decommissions may use a broker. They do not wait
// longer for one that keeps failing: a copy on it is better than none.
func (q *Machine) takesReplicas(id protocol.BrokerID) bool {
	first, _ := q.warmUpLeft(id)
	return first == 0 && q.hasSpace(id) && q.speculative.Unfit(id) == nil
}

// warmedUp reports whether a broker may get leaderships, and replicas for balancing.
func (q *Machine) warmedUp(id protocol.BrokerID) bool {
	_, all := q.warmUpLeft(id)
	return all == 0 && q.hasSpace(id)
}

// notePlacement records the brokers that came or went, and schedules a review. A nil delta may have changed anything.
func (q *Machine) notePlacement(d *image.Delta) {
	if !q.o.AutoManage || (d != nil && len(d.Topics) == 0 && len(d.Brokers) == 0 && len(d.Configs) == 0) {
		return
	}
	a := &q.placement
	if a.stays == nil {
		a.stays = map[protocol.BrokerID]*stay{}
	}
	for _, b := range q.committed.Brokers() {
		s := a.stays[b.ID]
		if s == nil {
			s = &stay{warmUp: q.o.Rest}
			a.stays[b.ID] = s
		}
		// The active controller's own broker may restart without ever being fenced.
		if s.here && (!b.Active() || b.Epoch != s.epoch) {
			s.end(q.now, b.InControlledShutdown, q.o.Rest)
			a.gone = q.now
		}
		if b.Active() && !s.here {
			s.here, s.epoch, s.since, s.replayed = true, b.Epoch, q.now, !q.catchUp.done
		}
	}
	q.schedulePlacement()
}

func (q *Machine) schedulePlacement() {
	if a := &q.placement; q.o.AutoManage && (len(q.committed.Brokers()) > 1 || decide.HasLostNodes(q.committed)) {
		a.reviewBy(q.now.Add(placementPause + time.Duration(q.committed.PartitionCount())*pausePerPartition))
	}
}

// placementDue returns the time of the next review, or zero.
func (q *Machine) placementDue() time.Time {
	if !q.mayDecide() {
		return time.Time{}
	}
	return q.placement.at
}

// reviewPlacement takes the next steps of automatic placement. In this order it moves leaders off brokers that should
// not lead, elects preferred leaders, adds missing replicas, rebuilds, decommissions and balances.
func (q *Machine) reviewPlacement() {
	a := &q.placement
	if at := q.placementDue(); at.IsZero() || q.now.Before(at) || q.overBudget() {
		return
	}
	if !q.mayPropose() {
		a.at = q.now.Add(placementPause)
		return
	}
	a.at, a.deferred = time.Time{}, deferral{}
	for _, s := range a.stays {
		for _, ready := range []time.Time{s.since.Add(q.o.Rest), s.since.Add(s.warmUp)} {
			if s.here && ready.After(q.now) {
				a.reviewBy(ready)
			}
		}
	}
	coordinatorsAt := a.gone.Add(coordinatorDelay)
	if coordinatorsAt.After(q.now) {
		a.reviewBy(coordinatorsAt)
	}
	settings := q.settings(q.speculative)
	q.proposeStep(decide.ReplaceLost(q.env(), q.speculative, maxCopies, q.takesReplicas))
	q.proposeStep(decide.MoveLeadersAndShrinkISRs(q.env(), q.speculative, urgentPerStep, q.hasSpace))
	if settings.Bool("auto.leader.rebalance.enable") {
		most := preferredPerStep + q.speculative.PartitionCount()/100
		q.proposeStep(decide.ElectPreferred(q.env(), q.speculative, most, q.warmedUp, !coordinatorsAt.After(q.now)))
	}
	if q.overBudget() {
		return // the step has scheduled the next check
	}
	q.chargeWalk()
	gone := q.overdueBrokers()
	if q.proposeStep(decide.Grow(q.env(), q.speculative, maxCopies, q.takesReplicas)) || len(q.speculative.Brokers()) < 2 {
		return
	}
	if q.o.Liveness != nil {
		q.o.Liveness.Forget(q.speculative)
	}
	spread := decide.SpreadOf(q.env(), q.speculative, q.takesReplicas)
	if q.rebuild(spread, gone) {
		return
	}
	emptying := q.proposeStep(decide.Decommission(q.env(), q.speculative, spread, maxCopies))
	if emptying || !settings.Bool("ottla.balance.enable") {
		return
	}
	if q.speculative.HasUnfit() {
		return // the others carry its load, so they are not to be given copies as well
	}
	flapping := func(b *image.Broker) bool { return q.takesReplicas(b.ID) && !q.warmedUp(b.ID) }
	if slices.ContainsFunc(q.speculative.Brokers(), flapping) {
		spread = decide.SpreadOf(q.env(), q.speculative, q.warmedUp)
	}
	if coordinatorsAt.After(q.now) {
		spread.KeepCoordinators()
	}
	spread.KeepPinned(q.speculative, image.PinnedForGood-1)
	if at := time.UnixMilli(settings.Int("ottla.balance.not.before.ms")); q.now.Before(at) {
		if replicas, leaders := spread.Uneven(false); replicas || leaders {
			a.deferred = deferral{until: at, paused: true}
		}
		a.reviewBy(at)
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
	a := &q.placement
	a.reviewBy(end)
	if !a.crowded.IsZero() || !a.unequal.IsZero() {
		return
	}
	if replicas, leaders := spread.Uneven(false); replicas || leaders {
		a.deferred = deferral{until: end, pinned: true}
	}
}

// hasSpace is false if a broker's heartbeats report a full disk.
func (q *Machine) hasSpace(id protocol.BrokerID) bool {
	return q.o.Liveness == nil || q.o.Liveness.HasSpace(id)
}

// balance evens out load that has been uneven for some time: first the replicas, then the preferred leaders.
func (q *Machine) balance(spread *decide.Spread) {
	a := &q.placement
	if !a.begun {
		a.arrivals = decide.Arrivals{}
	}
	spread.KeepArrivals(a.arrivals)
	replicas, leaders := spread.Uneven(a.begun)
	// A partition that is being copied cannot be moved, so the round may have more to do afterwards.
	a.begun = q.lasts(&a.crowded, replicas || a.begun && spread.Copying())
	leaders = q.lasts(&a.unequal, leaders)
	if !(a.begun && q.proposeStep(decide.Balance(q.env(), q.speculative, spread, maxCopies))) && leaders {
		q.proposeStep(decide.Lead(q.env(), q.speculative, spread, preferredPerStep))
	}
}

// lasts reports whether a condition has held for Options.Patience. If not yet, it schedules a review for then.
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
		q.placement.reviewBy(begins)
		q.placement.deferred = deferral{until: begins}
		return false
	}
	return true
}

// reviewBy schedules a review at that time or earlier.
func (a *placementState) reviewBy(at time.Time) {
	if a.at.IsZero() || at.Before(a.at) {
		a.at = at
	}
}

// proposeStep proposes the records, and reports whether there are any.
func (q *Machine) proposeStep(rs []*record.Record) bool {
	if len(rs) == 0 {
		return false
	}
	q.placement.at = q.now.Add(placementPause)
	if err := q.propose(pending{}, rs); err != nil {
		q.o.Logger.Warn("failed to propose automatic leader or replica changes", "error", err)
	}
	return true
}
