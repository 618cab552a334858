package sim

import (
	"math/rand/v2"
	"time"
)

// sickStream is the random stream of a sickPlan, so that the other seeds play what they would without it.
const sickStream = 83

// sickPlan is what a sick run adds to a replicated one.
type sickPlan struct {
	storm     time.Duration // how long episodes and the other faults run together, at least; 0: the run is not sick
	sequences int           // how many episodes may be under way at a time
	gap       time.Duration // mean time between two episodes of a sequence
	carryOver bool          // the trial takes an episode of the storm, if one is left, and does not begin its own
}

// sicken makes a share of the replicated plans sick ones.
func (p *plan) sicken(rng *rand.Rand, share float64) {
	r := swarm{rng}
	if r.Float64() >= share {
		return
	}
	const ms, second = time.Millisecond, time.Second
	p.sick = sickPlan{
		storm: r.duration(12*second, 30*second), sequences: 1 + r.IntN(2), gap: r.duration(500*ms, 4*second),
		carryOver: r.IntN(3) == 0,
	}

	// A process must live for a whole window to be judged, so the other faults are rarer.
	d := &p.data
	for _, mean := range []*time.Duration{
		&p.crashes, &p.stops, &p.cuts, &p.pauses, &p.slow, &p.diskErrors, &p.diskFull, &p.wipes, &p.relocations,
		&p.outages, &d.elections,
	} {
		*mean *= 4
	}
	p.changes = r.duration(3*second, 30*second)

	// A healthy node is clearly quicker than a sick one.
	p.drop, p.late = min(p.drop, 0.05), min(p.late, 0.05)
	d.syncFor = min(d.syncFor, 5*ms)

	// The product's defaults. A short lag time would remove a sick follower before it could step aside.
	p.session, d.lag = 2*second, 30*second

	// The run is long in virtual time, so less happens in each second.
	d.pause, d.checkpoint = r.duration(200*ms, 500*ms), max(d.checkpoint, 2*second)
	p.requests = max(p.requests, second)

	if r.IntN(6) == 0 {
		d.topics[0].minInSync = 3
	}
}
