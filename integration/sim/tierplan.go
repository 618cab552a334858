package sim

import (
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tierPlan is what a tiered run does besides all that a replicated run does. A duration that names an
// event is the mean time between two of them, and 0 is never.
type tierPlan struct {
	length time.Duration // of the time with faults, at least; 0: the run is not tiered

	objectBytes, cacheBytes     int64
	uploadInterval, deleteDelay time.Duration
	sweep, collect, retain      time.Duration
	startAfter, journalLag      time.Duration // mean delays of a job's start, and of the journal

	storeLatency             time.Duration
	storeErrors, storeStalls float64
	stallFor, lateBy         time.Duration
	outages, outageFor       time.Duration

	failovers                              time.Duration // of the catalog, besides those after crashes
	catalogLost, catalogLate, catalogTwice float64

	rewinds, deleteRecords, switches time.Duration
	offFor                           time.Duration
	unclean, isolations              time.Duration
}

// tieredTopicPlan is a topic of a tiered run. A limit of 0 is none.
type tieredTopicPlan struct {
	startsOff, diskless        bool
	keys                       int // 0: it is not compacted
	localRetention, retention  time.Duration
	localBytes, retentionBytes int64
	deleteRetention            time.Duration
	deletedAt                  time.Duration // 0: never
}

// tierStream is the random stream from which a seed draws its tierPlan.
const tierStream = 7

// tier turns the plan of a replicated run into that of a tiered one.
func (p *plan) tier(rng *rand.Rand) {
	r := swarm{rng}
	const ms, second = time.Millisecond, time.Second
	t := tierPlan{
		length:      r.duration(5*second, 14*second),
		objectBytes: int64(r.between(200, 20_000)), cacheBytes: int64(r.between(2000, 1<<20)),
		uploadInterval: r.duration(20*ms, second), deleteDelay: r.maybe(10*ms, second),
		sweep: r.duration(200*ms, 3*second), collect: r.duration(100*ms, second), retain: r.duration(200*ms, 2*second),
		startAfter: r.duration(10*time.Microsecond, 10*ms), journalLag: r.duration(10*ms, second),

		storeLatency: r.duration(200*time.Microsecond, 20*ms),
		storeErrors:  r.chance(0.01, 0.3), storeStalls: r.chance(0.005, 0.1),
		stallFor: r.duration(100*ms, 2*second), lateBy: r.duration(50*ms, 2*second),
		outages: r.maybe(2*second, 20*second), outageFor: r.duration(200*ms, 3*second),

		failovers:   r.maybe(500*ms, 10*second),
		catalogLost: r.chance(0.005, 0.2), catalogLate: r.chance(0.005, 0.2), catalogTwice: r.chance(0.01, 0.3),

		rewinds: r.duration(500*ms, 5*second), deleteRecords: r.maybe(second, 10*second),
	}
	if r.IntN(3) == 0 {
		t.switches, t.offFor = r.duration(700*ms, 8*second), r.duration(10*ms, 2*second)
	}
	if r.on() {
		t.unclean, t.isolations = r.duration(30*ms, 300*ms), r.maybe(second, 5*second)
	}
	p.tiers = t

	d := &p.data
	d.segmentBytes, d.pause = int64(r.between(300, 4000)), r.duration(30*ms, 300*ms)
	d.checkpoint, d.lag = r.duration(200*ms, 2*second), r.duration(700*ms, 3*second)
	d.topics, d.producers, d.rots = nil, 1+r.IntN(3), 0
	p.requests, p.crashes = r.duration(second, 5*second), r.duration(2*second, 10*second)
	if t.isolations > 0 { // short, so that several leaders follow each other in one run
		d.lag, p.session, d.patience = 700*ms, r.duration(300*ms, 600*ms), r.duration(100*ms, 400*ms)
	}
	for n := range 1 + r.IntN(2) {
		topic := topicPlan{partitions: 1, minInSync: 1 + r.IntN(2), memory: r.IntN(4) == 0}
		if n == 0 && r.IntN(4) == 0 {
			topic.partitions = 2
		}
		if t.isolations > 0 {
			topic.minInSync = 1 // or an isolated leader would commit nothing
		}
		topic.tiered = r.tieredTopic()
		if n > 0 && r.IntN(3) == 0 {
			topic.tiered.deletedAt = r.duration(3*second, t.length)
		}
		d.topics = append(d.topics, topic)
	}
}

func (r swarm) tieredTopic() tieredTopicPlan {
	const ms, second = time.Millisecond, time.Second
	t := tieredTopicPlan{startsOff: r.IntN(5) == 0}
	if r.on() {
		t.localRetention = r.duration(50*ms, 2*second)
	} else {
		t.localBytes = int64(r.between(1, 3000))
	}
	switch r.IntN(6) {
	case 0, 1:
		t.keys, t.deleteRetention = int(r.between(3, 60)), r.duration(10*ms, 3*second)
		t.startsOff = r.on() // so that the replicas compact their own logs first
	case 2:
		t.retention = r.duration(2*second, 10*second)
	case 3:
		t.retentionBytes = int64(r.between(3000, 15_000))
	}
	return t
}

// configs returns the topic's settings; none if the run is not tiered.
func (t *tieredTopicPlan) configs() []kmsg.CreateTopicsRequestTopicConfig {
	if *t == (tieredTopicPlan{}) {
		return nil
	}
	limit := func(name string, value, none int64) kmsg.CreateTopicsRequestTopicConfig {
		if value == 0 {
			value = none
		}
		return property(name, strconv.FormatInt(value, 10))
	}
	configs := []kmsg.CreateTopicsRequestTopicConfig{
		property("remote.storage.enable", strconv.FormatBool(!t.startsOff)),
		property("remote.log.delete.on.disable", "true"),
		limit("retention.ms", t.retention.Milliseconds(), -1), limit("retention.bytes", t.retentionBytes, -1),
		limit("local.retention.ms", t.localRetention.Milliseconds(), -2), limit("local.retention.bytes", t.localBytes, -2),
	}
	if t.diskless {
		configs = append(configs, property("diskless.enable", "true"))
	}
	if t.keys > 0 {
		configs = append(configs, property("cleanup.policy", "compact"), property("min.cleanable.dirty.ratio", "0.1"),
			limit("delete.retention.ms", t.deleteRetention.Milliseconds(), 0))
	}
	return configs
}

// key returns the key of a record of a compacted topic, and whether the record is a tombstone. Both follow
// from the value, so the checker knows them of records that it has only been told of.
func (t *tieredTopicPlan) key(v value) (key byte, tombstone bool) {
	h := uint64(v) * 0x9e3779b97f4a7c15
	h = (h ^ h>>29) * 0xbf58476d1ce4e5b9
	return byte(h >> 32 % uint64(t.keys)), h>>62 == 0
}
