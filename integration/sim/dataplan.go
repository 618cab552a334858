package sim

import (
	"math/rand/v2"
	"time"
)

// dataPlan is what a replicated run does beside the quorum.
type dataPlan struct {
	replicas     int // 0: there is nothing but the quorum
	topics       []topicPlan
	segmentBytes int64
	producers    int // of each partition

	lag        time.Duration // replica.lag.time.max.ms
	syncFor    time.Duration // mean time that a flush takes
	silence    time.Duration // after which a follower gives up a connection
	checkpoint time.Duration
	pause      time.Duration // of a producer between two batches
	patience   time.Duration // of a client with one request
	elections  time.Duration // mean time between two in which preferred replicas lead again
	reassigns  time.Duration // mean time between two reassignments
	drains     time.Duration // the same of nodes that are to lead or have nothing, or to take part again
	rots       time.Duration // mean time between two replicas that are damaged
	scrub      time.Duration // mean time between two looks for that
	lost, late float64       // how many requests of clients do not come, or come late
}

type topicPlan struct {
	partitions, minInSync int
	memory                bool // its records count before they are on a disk
	tiered                tieredTopicPlan
}

func (t *topicPlan) durability() string {
	if t.memory {
		return "memory"
	}
	return "durable"
}

// replicate makes a plan of the quorum one of a replicated run: all nodes are there from the start, and metadata changes less.
func (p *plan) replicate(rng *rand.Rand) {
	r := swarm{rng}
	const ms, second = time.Millisecond, time.Second
	p.nodes, p.spare, p.wipes, p.joins = []int{3, 3, 3, 3, 4, 5}[r.IntN(6)], 0, 0, 0
	p.governed, p.retires, p.silent, p.oldFormat = true, false, false, false
	p.requests = r.duration(100*ms, 5*second)
	p.session = r.duration(300*ms, 2*second)
	p.crashes, p.downFor = r.duration(second, 5*second), r.duration(20*ms, second) // there have to be brokers enough, most of the time
	p.delay, p.jitter = r.duration(50*time.Microsecond, 5*ms), r.duration(50*time.Microsecond, 10*ms)
	d := dataPlan{
		replicas: 3, segmentBytes: int64(r.between(1500, 50_000)), producers: 1 + r.IntN(2),
		lag: r.duration(700*ms, 10*second), syncFor: r.duration(100*time.Microsecond, 30*ms), silence: r.duration(300*ms, 5*second),
		checkpoint: r.duration(200*ms, 5*second), pause: r.duration(3*ms, 200*ms), patience: r.duration(100*ms, 3*second),
		elections: r.maybe(100*ms, 5*second), lost: r.chance(0.001, 0.1), late: r.chance(0.001, 0.1),
	}
	for range 1 + r.IntN(2) {
		d.topics = append(d.topics, topicPlan{partitions: 1 + r.IntN(2), minInSync: 1 + r.IntN(2), memory: r.IntN(4) == 0})
	}
	d.reassigns, d.drains = r.maybe(2*second, 20*second), r.maybe(5*second, 60*second) // each begins with copies, which take a while where much fails
	d.rots, d.scrub = r.maybe(300*ms, 5*second), r.duration(50*ms, 2*second)
	p.data = d
}
