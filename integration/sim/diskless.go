package sim

import (
	"math/rand/v2"
	"strconv"
	"time"

	"ottla/controller/image"
	"ottla/protocol/config"
)

// disklessPlan is what a diskless run does besides all that a tiered run does. Durations are as in tierPlan.
type disklessPlan struct {
	linger, sweep time.Duration // 0: the run is not diskless

	objectBytes, memoryBytes, cacheBytes, spoolBytes int64
	spoolRuns                                        int

	window               int // the most batches that a producer has in flight
	callsLost, callsLate float64
	switches             time.Duration
	// From stallAt on, the store withholds its answers to PUTs of shared objects for maxCallDelay. 0: never.
	stallAt time.Duration
}

// disklessStream is the random stream from which a seed draws its disklessPlan.
const disklessStream = 8

// makeDiskless turns the plan of a tiered run into that of a diskless one.
func (p *plan) makeDiskless(rng *rand.Rand) {
	r := swarm{rng}
	const ms, second = time.Millisecond, time.Second
	p.diskless = disklessPlan{
		linger: r.duration(5*ms, 200*ms), sweep: r.duration(100*ms, 600*ms),
		objectBytes: int64(r.between(200, 4000)), memoryBytes: int64(r.between(4000, 1<<20)),
		cacheBytes: int64(r.between(3000, 200_000)), spoolRuns: int(r.between(8, 1000)),
		window: 2 + r.IntN(4), callsLost: r.chance(0.005, 0.1), callsLate: r.chance(0.005, 0.1),
		spoolBytes: int64(r.between(2000, 1<<20)), switches: r.maybe(300*ms, 4*second),
	}
	if r.IntN(6) == 0 {
		p.diskless.stallAt = r.duration(2*second, 4*second)
	}
	p.tiers.switches = 0 // a topic with pointers stays tiered
	p.tiers.length, p.data.pause = r.duration(4*second, 8*second), r.duration(100*ms, 600*ms)
	p.data.patience += p.diskless.linger
	// The sweep needs every replica and the quorum at once, so faults are brief, and in most runs fewer.
	p.downFor, p.data.lag, p.requests = min(p.downFor, 400*ms), min(p.data.lag, second), 20*second
	p.cutFor, p.pauseFor = min(p.cutFor, second), min(p.pauseFor, second)
	if r.IntN(4) > 0 {
		p.drop, p.double, p.badStarts, p.jumps, p.slow, p.diskErrors, p.diskFull = 0, 0, 0, 0, 0, 0, 0
	}
	for i := range p.data.topics {
		t := &p.data.topics[i].tiered
		t.diskless = !t.startsOff && r.IntN(4) > 0
	}
}

// diskless is what a diskless run has besides a tiered one.
type diskless struct {
	s        *simulation
	plan     *disklessPlan
	settings config.Values

	connections uint64
	submitted   []*produce    // all that was given to a writer
	quietUntil  time.Duration // producers send nothing before
}

func newDiskless(s *simulation) *diskless {
	p := &s.plan.diskless
	if p.sweep == 0 {
		return nil
	}
	millis := func(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
	return &diskless{s: s, plan: p, settings: config.Values{Static: map[string]string{
		"ottla.diskless.linger.ms":         millis(p.linger),
		"ottla.diskless.object.bytes":      strconv.FormatInt(p.objectBytes, 10),
		"ottla.diskless.sweep.interval.ms": millis(p.sweep),
		"ottla.storage.delete.delay.ms":    millis(s.plan.tiers.deleteDelay),
	}}}
}

// start begins the work of the operator, who switches diskless.enable.
func (d *diskless) start() {
	if d == nil {
		return
	}
	s, t := d.s, d.s.tiers
	d.applyRemedies()
	s.often(d.plan.switches, func() {
		topic := t.anyLedger().topic
		d.switchTopic(topic, !topic.isDiskless)
	})
	s.often(500*time.Millisecond, func() {
		if topic := t.anyLedger().topic; !d.enough() && !topic.isDiskless && s.now > t.plan.length/3 {
			d.switchTopic(topic, true)
		}
	})
}

func (d *diskless) switchTopic(t *topic, on bool) {
	if !d.s.healed {
		d.s.tiers.ask(setConfigs(t, config.DisklessEnable, strconv.FormatBool(on)))
	}
}

// interrupt sometimes switches a topic off for a moment, just when a producer begins to send several batches.
func (d *diskless) interrupt(t *topic) {
	if d.plan.switches > 0 && t.isDiskless && d.s.dice.IntN(3) == 0 {
		d.switchTopic(t, false)
		d.s.after(d.s.about(300*time.Millisecond), func() { d.switchTopic(t, true) })
	}
}

// enough tells whether what belongs to every diskless run has happened.
func (d *diskless) enough() bool { return d == nil || d.s.cover.PointersAcked > 0 }

// imageChanged follows the topics through a committed entry of the metadata log.
func (d *diskless) imageChanged(img *image.Image) {
	if d == nil {
		return
	}
	d.s.cover.StorageEpochs = int(img.StorageEpoch())
	for _, topic := range d.s.data.topics {
		on := topic.disklessIn(img)
		if topic.deleted || on == topic.isDiskless {
			continue
		}
		d.s.say("%s is diskless from offset %d on: %v", topic.name, img.Offset(), on)
		if topic.isDiskless = on; !on {
			d.s.cover.DisklessOff++
		} else if topic.logs[0].acks > 0 {
			d.s.cover.DisklessOn++
		}
	}
}

func (t *topic) disklessIn(img *image.Image) bool {
	return img != nil && config.Diskless(img.Config(config.Topic, t.name))
}

// pauseProducers keeps all producers quiet until the sweep can have deleted what is written, and returns that time.
func (d *diskless) pauseProducers() time.Duration {
	d.quietUntil = d.s.now + 2*time.Second + 4*d.plan.sweep + d.s.plan.tiers.deleteDelay
	return d.quietUntil
}
