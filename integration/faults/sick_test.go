//go:build faults

package faults

import (
	"cmp"
	"os"
	"slices"
	"time"

	model "ottla/integration/volume"
)

// staleTime is how long a node without metadata refuses clients before it asks to be fenced.
const staleTime = 10 * time.Second

// sickness is one way in which a node of three is sick, and what must come of it.
type sickness struct {
	id, name string
	needs    need // besides modelled volumes and hosts; may be nil
	inject   func(e *episode)
	causes   []string         // for which the node may step aside
	isStale  bool             // the node gets no metadata, and so asks to be fenced after staleTime
	then     func(e *episode) // goes on when the node has stepped aside; may be nil
	once     bool             // there is no second case in which the sick node is the active controller
}

// slowRequest is the latency of a slow volume. It is also that of the cases in which every load must go on through
// the sick node: on a much slower one, a transaction takes longer than transactionTimeout.
const slowRequest = 200 * time.Millisecond

func sicknesses() []sickness {
	const roundTrip = 100 * time.Millisecond
	slowDisk := func(latency time.Duration) func(*episode) {
		return func(e *episode) { e.slowDisk(e.sick, latency) }
	}
	slow := []string{"disk_slow"}
	// At a second for each request, an fsync that waits for the journal takes the four seconds of a stall.
	verySlow := []string{"disk_slow", "disk_stalled"}
	return []sickness{
		{id: "sick-200ms", name: "syncs take 200 ms", inject: slowDisk(slowRequest), causes: slow},
		{id: "sick-1s", name: "syncs take 1 s", inject: slowDisk(time.Second), causes: verySlow},
		{id: "sick-cpu", name: "it gets 3 % of a core", needs: cpuCgroups, causes: []string{"cpu_starved"},
			inject: func(e *episode) { e.starve(e.sick, 3) }},
		{id: "sick-hung", name: "its disk hangs", causes: []string{"disk_stalled"}, isStale: true,
			inject: func(e *episode) { e.hangDisk(e.sick) }},
		{id: "sick-unreachable", name: "its peers cannot reach it", needs: routingRules, causes: []string{"unreachable"},
			isStale: true, inject: func(e *episode) { e.firewall(e.sick) }},
		{id: "sick-link", name: "its link to one broker is cut", causes: []string{"link_cut"},
			inject: (*episode).cutOneLink},
		{id: "sick-delay", name: "its network adds 100 ms", needs: taps, causes: []string{"network_slow"},
			inject: func(e *episode) { e.delay(e.sick, roundTrip) }},
		{id: "sick-delay-200ms", name: "its network adds 100 ms, and syncs take 200 ms", needs: taps,
			causes: []string{"disk_slow", "network_slow"},
			inject: func(e *episode) {
				e.delay(e.sick, roundTrip)
				e.slowDisk(e.sick, slowRequest)
			}},
		{id: "sick-crash", name: "syncs take 200 ms, it steps aside, and the active controller crashes",
			inject: slowDisk(slowRequest), causes: slow, then: (*episode).takeBackAfterCrash},
		{id: "sick-early-crash", name: "syncs take 200 ms, and the active controller crashes before it steps aside",
			inject: (*episode).slowDownAndCrash, causes: slow, once: true},
		{id: "sick-election", name: "syncs take 1 s, and it is needed for an election",
			inject: slowDisk(time.Second), causes: verySlow, then: (*episode).electAfterCrash, once: true},
		{id: "sick-returns", name: "syncs take 200 ms for a while, and it returns by itself",
			inject: slowDisk(slowRequest), causes: slow, then: (*episode).awaitReturn, once: true},
	}
}

func sickCases() (cases []fault) {
	for _, s := range sicknesses() {
		needs := []need{loops, fuse, hosts}
		if s.needs != nil {
			needs = append(needs, s.needs)
		}
		add := func(id, who string, isActive bool) {
			cases = append(cases, fault{id: id, name: who + " is sick: " + s.name, needs: needs, runs: 1,
				run: func(r *rig) {
					for range r.runs {
						newEpisode(r, s, isActive).play()
					}
				}})
		}
		add(s.id, "a broker", false)
		if !s.once {
			add(s.id+"-active", "the active controller", true)
		}
	}
	return cases
}

// episode is a new cluster under load, in which one node falls sick.
type episode struct {
	*cluster
	sickness sickness

	records *load // its producer 0 is idempotent
	bank    *accounts
	queue   *shareLoad

	sick    *node
	peer    *node // the other end of a cut link, which may step aside in place of sick; else nil
	witness *node // stays well, and answers the episode's questions
	crashed *node // nil until the episode kills a node

	// mayBeFenced is set if the active controller is sick. The fault then holds up heartbeats too: a successor hears
	// of that node only when it has learned of the new term, and the far end of a cut link is not heard at all.
	mayBeFenced bool

	began     time.Time // of the fault
	judgeISRs func()
}

func newEpisode(r *rig, s sickness, isActive bool) *episode {
	c := r.clusterOnModelledVolumes(3, model.Baseline, slices.Concat(quickAborts, shareSettings)...)
	e := &episode{cluster: c, sickness: s, mayBeFenced: isActive}
	r.Cleanup(e.showLogs)
	e.records = c.loadCopies(6, durableModes[:2], c.nodes)
	e.bank = c.accounts(1, 1)
	e.queue = c.shareLoadWithLock(2, 5*time.Second) // longer than a write through the sick node
	e.queue.brokersFailed = true

	e.sick = c.active()
	if !isActive {
		e.sick = c.any(c.except(e.sick))
	}
	e.witness = c.any(c.except(e.sick))
	e.witness.awaitPartitions("full ISRs", isFullyInSync)
	e.requireBothRoles()
	return e
}

// requireBothRoles makes sure that the sick node leads some partitions of each load, and follows others.
func (e *episode) requireBothRoles() {
	all, err := e.witness.partitions()
	e.must(err, "metadata")
	for _, topic := range []string{e.records.topic, e.bank.bank, e.queue.topic} {
		var leads, follows bool
		for _, p := range all {
			if p.topic == topic {
				leads = leads || p.Leader == e.sick.number
				follows = follows || p.Leader != e.sick.number
			}
		}
		if !leads || !follows {
			e.Fatalf("node %d must lead and follow in %s: leads %t, follows %t", e.sick.number, topic, leads, follows)
		}
	}
}

func (e *episode) play() {
	elapse(time.Second) // the first records have waited for connections and coordinators
	before := time.Now()
	elapse(latencyWindow)
	usual := paceFrom(e.records.acksSince(0, before), 0)
	e.measured("usual_p99_ms", usual.p99)

	e.began = time.Now()
	e.sickness.inject(e)
	e.judgeISRs = e.witness.watchISRs()
	health := e.witness.watchHealth(500 * time.Millisecond)
	e.awaitStepAside()
	if e.crashed == nil {
		e.awaitRelief()
	}
	e.awaitWrites("during the fault")
	e.measured("health_ms", health.awaitNamed(e.sick).Sub(e.began))
	if e.crashed == nil {
		e.measureRecovery(usual)
	}
	e.prolong()
	e.judgeEvents()
	if e.sickness.then != nil {
		e.sickness.then(e)
	}
	e.judgeISRs()

	e.heal()
	e.endSteppingAside()
	e.witness.awaitPartitions("full ISRs", isFullyInSync)
	if e.crashed != nil {
		e.bank.stable = e.watchStable(e.bank.bank, e.bank.made)
	}
	e.queue.judge()
	e.end()
}

// cutOneLink leaves the sick node its link to the active controller, unless it has that role itself.
func (e *episode) cutOneLink() {
	e.peer = e.any(e.except(e.sick, e.active()))
	e.witness = e.except(e.sick, e.peer)[0]
	e.isolate(e.sick, e.peer)
}

// awaitStepAside waits until the witness has logged that the sick node has stepped aside or is fenced.
func (e *episode) awaitStepAside() {
	var first brokerEvent
	err := poll("a broker steps aside", func() bool {
		elapse(50 * time.Millisecond)
		events := slices.DeleteFunc(e.witness.brokerEvents(), e.isOfCrash)
		if len(events) > 0 {
			first = events[0]
		}
		return len(events) > 0
	})
	e.must(err, "node %d is sick", e.sick.number)
	e.measured("aside_ms", time.Since(e.began))
	e.note("node %d: %s", first.broker, first.what)
	e.Log(first.line)
	if e.peer != nil && first.broker == e.peer.number {
		e.sick, e.peer = e.peer, e.sick
	}
	if first.broker != e.sick.number {
		e.Fatalf("node %d is sick, but: %s", e.sick.number, first.line)
	}
}

func (e *episode) isOfCrash(event brokerEvent) bool {
	return e.crashed != nil && event.broker == e.crashed.number && event.what == wasFenced
}

// awaitRelief waits until the healthy nodes have all leaderships, the ISRs and the active controller's role.
func (e *episode) awaitRelief() {
	e.witness.awaitPartitions("the healthy nodes take over", func(p partitionState) bool {
		return len(p.ISR) == 2 && !slices.Contains(p.ISR, e.sick.number) && slices.Contains(p.ISR, p.Leader)
	})
	e.must(poll("a healthy active controller", func() bool {
		leader, _, err := e.witness.quorum()
		return err == nil && leader != e.sick.number
	}), "node %d is sick", e.sick.number)
	e.note("the healthy nodes have taken over")
}

// awaitWrites waits for progress of each load.
func (e *episode) awaitWrites(when string) {
	since := time.Now()
	e.must(poll("a new record in each partition", func() bool {
		elapse(100 * time.Millisecond)
		return e.records.partitionsWritten(0, since) == int(e.records.parts)
	}), "the idempotent producer %s", when)
	records := time.Since(since)
	e.must(e.bank.waitCommitted(2), "transactions %s", when)
	transactions := time.Since(since)
	if e.crashed == nil {
		e.queue.awaitProgress("the queue " + when)
	} else {
		// Poison jobs get their last attempt one at a time, and each now waits for writes through the slow disk.
		e.queue.awaitConfirmed(10, "the queue "+when)
	}
	e.Logf("progress %s: the producer after %.1f s, then transactions by %.1f s, then the queue by %.1f s",
		when, records.Seconds(), transactions.Seconds(), time.Since(since).Seconds())
}

func (e *episode) measureRecovery(usual pace) {
	const limit = 30 * time.Second
	took, ok := e.records.awaitPace(0, usual, e.began, limit)
	if ok {
		e.measured("p99_back_ms", took)
		return
	}
	e.outcome.Figures["p99_not_back"]++
	last := paceFrom(e.records.acksSince(0, time.Now().Add(-latencyWindow)), 0)
	e.Logf("the producer is not back after %v: p99 %v of %d records, and usually %v of %d",
		limit, last.p99, last.acks, usual.p99, usual.acks)
}

// prolong keeps the node sick for as long as FAULTS_SICK says, to show that it stays aside.
func (e *episode) prolong() {
	least, err := time.ParseDuration(cmp.Or(os.Getenv("FAULTS_SICK"), "0"))
	e.must(err, "FAULTS_SICK")
	if left := least - time.Since(e.began); left > 0 {
		elapse(left)
		e.awaitWrites("late in the fault")
	}
}

// judgeEvents fails the case if a healthy node has stepped aside or was fenced, if the sick one has done so for a
// wrong cause, or if it has returned while it is sick.
func (e *episode) judgeEvents() {
	for i, event := range slices.DeleteFunc(e.witness.brokerEvents(), e.isOfCrash) {
		mayBeFenced := e.mayBeFenced || (e.sickness.isStale && i > 0 && event.at.Sub(e.began) >= staleTime)
		isExpected := slices.Contains(e.sickness.causes, event.what) || (mayBeFenced && event.what == wasFenced)
		if event.broker != e.sick.number || !isExpected {
			e.Errorf("want only node %d with %v, but: %s", e.sick.number, e.sickness.causes, event.line)
		}
	}
}

// crashActive kills the active controller, which is a healthy node.
func (e *episode) crashActive() {
	leader, _, err := e.witness.quorum()
	e.must(err, "find the active controller")
	e.crashed = e.numbered(leader)
	if e.crashed == e.sick {
		e.Fatalf("the sick node %d is the active controller", leader)
	}
	e.witness = e.except(e.sick, e.crashed)[0]
	e.bank.stable.judge() // no transaction can end without an active controller and a second replica
	e.kill(e.crashed)
}

// slowDownAndCrash leaves the sick node in every ISR, where it must stay although min.insync.replicas lets it go.
func (e *episode) slowDownAndCrash() {
	conn, err := dialRaw(e.witness.kafka)
	e.must(err, "dial")
	defer conn.close()
	e.must(conn.setConfig("min.insync.replicas", "1", e.records.topic), "configure %s", e.records.topic)
	e.slowDisk(e.sick, slowRequest)
	elapse(time.Second)
	e.crashActive()
}

// takeBackAfterCrash needs the slow node for an election, and then in every ISR.
func (e *episode) takeBackAfterCrash() {
	e.judgeISRs() // the crash leaves one replica for a while
	began := time.Now()
	e.crashActive()
	e.witness.awaitPartitions("the slow node is taken back", func(p partitionState) bool {
		return len(p.ISR) == 2 && slices.Contains(p.ISR, e.sick.number) && p.Leader == e.witness.number
	})
	e.measured("taken_back_ms", time.Since(began))
	e.judgeISRs = e.witness.watchISRs()
	e.awaitWrites("after the crash")
	e.measured("writes_back_ms", time.Since(began))
	e.judgeEvents()
}

// electAfterCrash waits for the first thing that the next active controller must commit.
func (e *episode) electAfterCrash() {
	e.judgeISRs() // the crash leaves one replica
	began := time.Now()
	e.crashActive()
	e.must(poll("the crashed node is fenced", func() bool {
		elapse(100 * time.Millisecond)
		return slices.ContainsFunc(e.witness.brokerEvents(), e.isOfCrash)
	}), "after the crash")
	e.measured("fenced_ms", time.Since(began))
	e.judgeEvents()
}

// awaitReturn ends the fault, and waits until the node has its leaderships again.
func (e *episode) awaitReturn() {
	began := time.Now()
	e.heal()
	e.witness.awaitPartitions("the node returns", func(p partitionState) bool {
		return isFullyInSync(p) && p.Leader == p.Replicas[0]
	})
	e.measured("returned_ms", time.Since(began))
	events := e.witness.brokerEvents()
	if len(events) != 2 || events[1].what != hasReturned {
		e.Errorf("want node %d to step aside and return once, but: %v", e.sick.number, events)
	}
	e.awaitWrites("after the return")
}

// endSteppingAside has the node return at once, which spares the case its time of being well.
func (e *episode) endSteppingAside() {
	conn, err := dialRaw(e.witness.kafka)
	e.must(err, "dial")
	defer conn.close()
	e.must(conn.setBrokers("ottla.step.aside.enable", "false"), "turn stepping aside off")
}

func (c *cluster) showLogs() {
	if !c.Failed() {
		return
	}
	for _, n := range c.nodes {
		c.Logf("the log of node %d ends:\n%s", n.number, n.tail())
	}
}
