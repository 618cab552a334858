package quorum

import (
	"maps"
	"slices"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/base/marker"
	"ottla/internal/meta/drain"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// rebuildGrace is how long a new active controller waits before it rebuilds anything, unless the
	// timeout is shorter. Brokers could not report back while there was no active controller.
	rebuildGrace = 30 * time.Second
	// longestRebuildWait keeps a huge ottla.rebuild.after.ms from overflowing a time.Duration.
	longestRebuildWait = 100 * 365 * 24 * time.Hour
	// reassignmentLevel is the metadata level that reassignments need.
	reassignmentLevel = 4
	// rebuildRecheck is the pause between two looks at an overdue broker whose replicas cannot move yet.
	rebuildRecheck = 10 * time.Second
)

// rebuilding holds the timers for the replicas of brokers that are down. It is in memory only. Every
// member keeps downSince, so that a change of the active controller does not start the wait again;
// a member that has restarted counts from its start, which can only delay a rebuild.
type rebuilding struct {
	downSince map[protocol.BrokerID]time.Time
	// The rest belongs to one leadership.
	ledSince time.Time
	paused   bool      // many brokers were down at the last review
	resumed  time.Time // when that ended; the others get a full timeout to follow
	logged   map[protocol.BrokerID]protocol.RebuildState
}

// noteOutages starts and stops the timers of the brokers that an applied entry has changed.
func (q *Machine) noteOutages(d *image.Delta) {
	for _, c := range d.Brokers {
		switch {
		case c.New == nil && c.Old == nil:
		case c.New == nil:
			q.rebuilding.noteDown(c.Old.ID, q.now)
			if q.isDecommissioned(c.Old.ID) { // it will not return, but may have replicas in the trash
				q.rebuilding.downSince[c.Old.ID] = q.now.Add(-longestRebuildWait)
			}
		case c.New.StoresNothing():
			q.rebuilding.noteDown(c.New.ID, q.now)
		default:
			delete(q.rebuilding.downSince, c.New.ID)
		}
	}
}

func (q *Machine) isDecommissioned(id protocol.BrokerID) bool {
	settings := config.Values{DynamicDefault: q.committed.Config(config.Broker, "")}
	return slices.Contains(drain.Decommissioned(settings), id)
}

func (r *rebuilding) noteDown(id protocol.BrokerID, now time.Time) {
	if r.downSince == nil {
		r.downSince = map[protocol.BrokerID]time.Time{}
	}
	if _, known := r.downSince[id]; !known {
		r.downSince[id] = now
	}
}

// countFrom starts all timers again after a snapshot, in whose entries a broker may have been back.
// now is zero while the machine opens; the timers then start at the first review.
func (r *rebuilding) countFrom(now time.Time, img *image.Image) {
	clear(r.downSince)
	for _, b := range img.Brokers() {
		if b.StoresNothing() && !now.IsZero() {
			r.noteDown(b.ID, now)
		}
	}
}

// restart begins or ends a leadership.
func (r *rebuilding) restart(now time.Time) {
	*r = rebuilding{downSince: r.downSince, ledSince: now}
}

// wait is the time until a broker's replicas are rebuilt; zero or less if that is due.
func (r *rebuilding) wait(id protocol.BrokerID, timeout time.Duration, now time.Time) time.Duration {
	since, known := r.downSince[id]
	if !known || r.paused {
		return timeout
	}
	if r.resumed.After(since) {
		since = r.resumed
	}
	return max(timeout-now.Sub(since), min(timeout, rebuildGrace)-now.Sub(r.ledSince))
}

// rebuildStates says what is to be done about each outage.
func (q *Machine) rebuildStates(outages []decide.Outage, many bool) (states []protocol.Rebuild) {
	settings := q.settings(q.speculative)
	timeoutMs := min(settings.Int("ottla.rebuild.after.ms"), longestRebuildWait.Milliseconds())
	for _, o := range outages {
		r := protocol.Rebuild{Broker: o.Broker, State: protocol.RebuildRunning}
		wait := q.rebuilding.wait(o.Broker, time.Duration(timeoutMs)*time.Millisecond, q.now)
		switch {
		case timeoutMs < 0 || q.speculative.MetadataLevel() < reassignmentLevel:
			r.State = protocol.RebuildOff
		case o.Drained:
			r.State = protocol.RebuildDrained
		case o.Sourced == 0:
			r.State = protocol.RebuildNoSource
		case o.Movable == 0:
			r.State = protocol.RebuildNoTarget
		case many:
			r.State = protocol.RebuildManyDown
		case wait > 0:
			r.State, r.Wait = protocol.RebuildWaiting, wait
		case o.Starting:
			r.State, r.Wait = protocol.RebuildWaiting, placementPause
		}
		states = append(states, r)
	}
	return states
}

// describeRebuilds returns the state of each broker that is down and has replicas.
func (q *Machine) describeRebuilds() []protocol.Rebuild {
	if !q.o.AutoManage || len(q.rebuilding.downSince) == 0 {
		return nil // spares a healthy cluster the pass over all partitions
	}
	return q.rebuildStates(decide.Outages(q.env(), q.speculative, q.now))
}

// overdueBrokers updates the timers, logs what has changed, and returns the brokers whose replicas
// are to be rebuilt now. It schedules a review for the others.
func (q *Machine) overdueBrokers() (gone []protocol.BrokerID) {
	r := &q.rebuilding
	outages, many := decide.Outages(q.env(), q.speculative, q.now)
	if r.paused && !many {
		r.resumed = q.now
	}
	r.paused = many
	down := map[protocol.BrokerID]bool{}
	for _, o := range outages {
		down[o.Broker] = true
		// A fencing that is only proposed starts no timer: if it were never committed, nothing would stop it.
		if b := q.committed.Broker(o.Broker); b == nil || b.Fenced {
			r.noteDown(o.Broker, q.now)
		}
	}
	maps.DeleteFunc(r.downSince, func(id protocol.BrokerID, _ time.Time) bool {
		return !down[id] && q.speculative.Broker(id) == nil
	})
	states := q.rebuildStates(outages, many)
	q.logRebuilds(outages, states)
	for _, s := range states {
		switch s.State {
		case protocol.RebuildWaiting:
			q.placement.reviewBy(q.now.Add(s.Wait))
		case protocol.RebuildRunning:
			gone = append(gone, s.Broker)
			q.placement.reviewBy(q.now.Add(rebuildRecheck))
		}
	}
	return gone
}

// rebuild proposes the next reassignments away from brokers that are gone; false if there are none.
func (q *Machine) rebuild(spread *decide.Spread, gone []protocol.BrokerID) bool {
	return len(gone) > 0 && q.proposeStep(decide.Rebuild(q.env(), q.speculative, spread, gone, maxCopies))
}

var rebuildMessages = map[protocol.RebuildState]string{
	protocol.RebuildWaiting: "broker is down: its replicas will be rebuilt on other brokers unless it returns",
	protocol.RebuildRunning: "broker has not returned: rebuilding its replicas on other brokers",
	protocol.RebuildOff:     "broker is down: its replicas are not rebuilt, because rebuilding is turned off",
	protocol.RebuildDrained: "broker is down: its replicas are not rebuilt, because it is drained",
	protocol.RebuildManyDown: "broker is down: its replicas are not rebuilt while many brokers are down; " +
		"if it is gone for good, run `ottla cluster decommission`",
	protocol.RebuildNoTarget: "broker is down: its replicas cannot be rebuilt, because no other broker can take " +
		"them; restart it or add a node",
	protocol.RebuildNoSource: "broker is down: its replicas cannot be rebuilt, because their partitions have no " +
		"in-sync replica to copy from; restart it",
}

func (q *Machine) logRebuilds(outages []decide.Outage, states []protocol.Rebuild) {
	before := q.rebuilding.logged
	q.rebuilding.logged = map[protocol.BrokerID]protocol.RebuildState{}
	for n, s := range states {
		if outages[n].Starting && before[s.Broker] == 0 {
			continue // every broker is fenced for a moment when it starts
		}
		if q.rebuilding.logged[s.Broker] = s.State; before[s.Broker] == s.State {
			continue
		}
		fields := []any{"broker", s.Broker, "replicas", outages[n].Replicas}
		if decide.IsLost(q.speculative, s.Broker) {
			q.o.Logger.Warn("node was lost with the old cluster: start an empty node with --join to take its place",
				fields...)
			continue
		}
		if s.State == protocol.RebuildWaiting {
			fields = append(fields, "in", s.Wait.Round(time.Second))
		}
		q.o.Logger.WarnContext(marker.Absence, rebuildMessages[s.State], fields...)
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		if _, still := q.rebuilding.logged[id]; !still && before[id] == protocol.RebuildRunning {
			q.o.Logger.Info("rebuild has ended: the broker has no replicas left, is back, or is being decommissioned",
				"broker", id)
		}
	}
}
