package fitness

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/protocol"
)

const (
	ms     = time.Millisecond
	broken = -1 // a latency that grows with the time since it was set
)

// host is what is true of one broker.
type host struct {
	disks             []time.Duration
	cpu               time.Duration
	links             map[int]time.Duration // by peer; 1 ms if absent
	diskLoad, traffic float64               // bytes a second
	cores             float64
	rack              string
	down              bool

	meter   Meter
	sample  Sample
	bytes   int64
	waiting map[string]time.Duration
	mark    *Mark
}

// bench feeds the meters of brokers 1 to n, and applies the judge's changes.
type bench struct {
	t       *testing.T
	now     time.Time
	hosts   map[int]*host
	judge   Judge
	changes int
}

func newBench(t *testing.T, brokers int) *bench {
	b := &bench{t: t, now: time.Unix(1000, 0), hosts: map[int]*host{}}
	for id := 1; id <= brokers; id++ {
		b.hosts[id] = &host{
			disks: []time.Duration{ms}, links: map[int]time.Duration{}, waiting: map[string]time.Duration{},
		}
	}
	b.pass(time.Minute)
	return b
}

func (b *bench) setLink(x, y int, latency time.Duration) {
	b.hosts[x].links[y], b.hosts[y].links[x] = latency, latency
}

func (h *host) observed(what string, latency time.Duration) time.Duration {
	if latency != broken {
		delete(h.waiting, what)
		return latency
	}
	h.waiting[what] += Interval
	return h.waiting[what]
}

func (b *bench) up() []int {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.hosts)), func(id int) bool { return b.hosts[id].down })
}

func (b *bench) report(id int) *Report {
	h := b.hosts[id]
	s := &h.sample
	h.bytes += int64(h.diskLoad * Interval.Seconds())
	s.Traffic += int64(h.traffic * Interval.Seconds())
	s.CPUTime += time.Duration(h.cores * float64(Interval))
	s.CPUDelay, s.Disks, s.Links = h.cpu, nil, nil
	for n, latency := range h.disks {
		dir := protocol.DirectoryID{byte(n + 1)}
		s.Disks = append(s.Disks, DiskSample{dir, h.observed(fmt.Sprint("disk", n), latency), h.bytes})
	}
	for _, peer := range b.up() {
		latency, set := h.links[peer]
		if !set {
			latency = ms
		}
		if peer != id {
			s.Links = append(s.Links, LinkSample{protocol.BrokerID(peer), 1, h.observed(fmt.Sprint(peer), latency)})
		}
	}
	return h.meter.Add(b.now, *s)
}

// pass reviews after every report, because brokers do not sample at the same moment.
func (b *bench) pass(d time.Duration) {
	for range d / Interval {
		b.now = b.now.Add(Interval)
		for _, id := range b.up() {
			b.judge.Hear(b.now, protocol.BrokerID(id), 1, b.report(id))
			var brokers []Broker
			for _, id := range b.up() {
				brokers = append(brokers, Broker{protocol.BrokerID(id), 1, b.hosts[id].rack, b.hosts[id].mark})
			}
			for _, c := range b.judge.Review(b.now, brokers, 3) {
				b.hosts[int(c.Broker)].mark = c.Mark
				b.changes++
			}
		}
	}
}

func (b *bench) expectAfter(d time.Duration, want string) {
	b.t.Helper()
	b.pass(d)
	var marks []string
	for _, id := range b.up() {
		if m := b.hosts[id].mark; m != nil && m.Recovering {
			marks = append(marks, fmt.Sprint(id, " recovering"))
		} else if m != nil && m.HasNoBetterPeers() {
			marks = append(marks, fmt.Sprint(id, " ", m.Cause, " like its peers"))
		} else if m != nil {
			marks = append(marks, fmt.Sprint(id, " ", m.Cause))
		}
	}
	if got := strings.Join(marks, ", "); got != want {
		b.t.Fatalf("marked: %q, want %q", got, want)
	}
}

func TestWhoStepsAside(t *testing.T) {
	disks := func(latency time.Duration, ids ...int) func(*bench) {
		return func(b *bench) {
			for _, id := range ids {
				b.hosts[id].disks[0] = latency
			}
		}
	}
	zone := func(latency time.Duration, ids ...int) func(*bench) {
		return func(b *bench) {
			for _, in := range ids {
				for out := range b.hosts {
					if !slices.Contains(ids, out) {
						b.setLink(in, out, latency)
					}
				}
			}
		}
	}
	inRacks := func(racks string, fault func(*bench)) func(*bench) {
		return func(b *bench) {
			for id, h := range b.hosts {
				h.rack = racks[id-1 : id]
			}
			fault(b)
		}
	}
	for name, c := range map[string]struct {
		brokers int
		fault   func(*bench)
		want    string
	}{
		"slow disk":            {3, disks(200*ms, 2), "2 disk_slow"},
		"slow disk of two":     {2, disks(200*ms, 2), "2 disk_slow"},
		"hung disk":            {3, disks(broken, 1), "1 disk_stalled"},
		"harmless outlier":     {3, disks(30*ms, 2), ""},
		"all disks slow":       {3, disks(200*ms, 1, 2, 3), ""},
		"all disks hung":       {3, disks(broken, 1, 2, 3), ""},
		"most disks slow":      {3, disks(200*ms, 1, 2), ""},
		"half of the disks":    {4, disks(200*ms, 1, 2), "1 disk_slow, 2 disk_slow"},
		"slow network":         {3, zone(100*ms, 1), "1 network_slow"},
		"slow zone of three":   {6, inRacks("aabbcc", zone(100*ms, 5, 6)), "5 network_slow, 6 network_slow"},
		"smaller site of two":  {5, inRacks("aaabb", zone(100*ms, 4, 5)), ""},
		"site without a rack":  {5, zone(100*ms, 4, 5), ""},
		"slow in its own site": {5, inRacks("aaabb", zone(100*ms, 5)), "5 network_slow"},
		"the same mix of disks": {3, func(b *bench) {
			for _, h := range b.hosts {
				h.disks = []time.Duration{ms, ms, 60 * ms}
			}
		}, ""},
		"slow link of two":      {2, zone(100*ms, 1), ""},
		"two distant halves":    {6, zone(100*ms, 4, 5, 6), ""},
		"one slow link":         {3, func(b *bench) { b.setLink(1, 2, 100*ms) }, ""},
		"one cut link":          {3, func(b *bench) { b.setLink(1, 2, broken) }, "2 link_cut"},
		"cut to the controller": {3, func(b *bench) { b.setLink(1, 3, broken) }, "1 link_cut"},
		"one-way cut":           {3, func(b *bench) { b.hosts[2].links[1] = broken }, "1 unreachable"},
		"lost by all followers": {3, func(b *bench) {
			b.hosts[1].links[3], b.hosts[2].links[3] = broken, broken
		}, "3 unreachable"},
		"all links cut":  {3, func(b *bench) { zone(broken, 1)(b); b.setLink(2, 3, broken) }, ""},
		"all links slow": {3, func(b *bench) { zone(100*ms, 1)(b); b.setLink(2, 3, 100*ms) }, ""},
		"starved, which slows all else": {3, func(b *bench) {
			b.hosts[1].cpu, b.hosts[1].disks[0] = 400*ms, 300*ms
			zone(300*ms, 1)(b)
		}, "1 cpu_starved"},
		"busy CPU, which slows all else": {3, func(b *bench) {
			b.hosts[1].cpu, b.hosts[1].cores, b.hosts[1].disks[0] = 80*ms, 1.5, 100*ms
			zone(100*ms, 1)(b)
		}, ""},
		"at the quota that all have": {3, func(b *bench) {
			for _, h := range b.hosts {
				h.meter.CPULimit = 100
			}
			b.hosts[1].cpu, b.hosts[1].cores = 80*ms, 0.1
		}, ""},
		"busier disk": {3, func(b *bench) {
			b.hosts[1].disks[0], b.hosts[1].diskLoad, b.hosts[2].diskLoad = 200*ms, 30e6, 10e6
		}, ""},
		"first at the limit that all have": {3, func(b *bench) {
			b.hosts[1].disks[0] = 200 * ms
			for _, h := range b.hosts {
				h.diskLoad = 120e6
			}
		}, ""},
		"slow under a common load": {3, func(b *bench) {
			b.hosts[1].disks[0] = 200 * ms
			for _, h := range b.hosts {
				h.diskLoad = 30e6
			}
		}, "1 disk_slow"},
		"busier network":      {3, func(b *bench) { zone(100*ms, 1)(b); b.hosts[1].traffic = 100e6 }, ""},
		"the only other rack": {3, inRacks("abb", zone(100*ms, 1)), ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, c.brokers)
			c.fault(b)
			b.expectAfter(Window, c.want)
			b.expectAfter(5*time.Minute, c.want)
			if want := len(strings.Fields(c.want)) / 2; b.changes != want {
				t.Errorf("%d changes of the metadata, want %d", b.changes, want)
			}
		})
	}
}

func TestAShortStallChangesNothing(t *testing.T) {
	b := newBench(t, 3)
	for range 10 {
		b.hosts[1].disks[0] = broken
		b.setLink(2, 3, broken)
		b.pass(4 * time.Second)
		b.hosts[1].disks[0] = ms
		b.setLink(2, 3, ms)
		b.pass(10 * time.Second)
	}
	if b.changes != 0 {
		t.Errorf("%d changes of the metadata", b.changes)
	}
}

func TestADiskThatIsSlowMostOfTheTimeStepsAside(t *testing.T) {
	b := newBench(t, 3)
	for range 10 {
		b.hosts[1].disks[0] = 500 * ms
		b.pass(2 * time.Second)
		b.hosts[1].disks[0] = ms
		b.pass(time.Second)
	}
	b.expectAfter(0, "1 disk_slow")
}

func TestOnePauseOfTheProcessDoesNotFillTheWindow(t *testing.T) {
	b := newBench(t, 3)
	b.now = b.now.Add(time.Minute)
	b.hosts[1].cpu = time.Minute
	b.pass(Interval)
	b.hosts[1].cpu = 0
	b.pass(Window)
	if b.changes != 0 {
		t.Errorf("%d changes of the metadata", b.changes)
	}
}

func TestEachRelapseDoublesTheHold(t *testing.T) {
	b := newBench(t, 3)
	episode := func(hold time.Duration) {
		t.Helper()
		b.hosts[1].disks[0] = 200 * ms
		b.expectAfter(Window, "1 disk_slow")
		b.hosts[1].disks[0] = ms
		b.expectAfter(hold, "1 recovering")
		b.expectAfter(Window, "")
	}
	episode(firstHold)
	episode(2 * firstHold)
	episode(4 * firstHold)
	b.pass(relapseTime)
	episode(firstHold)
}

func TestABrokerNearTheLimitStaysAside(t *testing.T) {
	b := newBench(t, 3)
	b.hosts[1].disks[0] = 60 * ms
	b.expectAfter(Window, "1 disk_slow")
	b.hosts[1].disks[0] = 40 * ms
	b.expectAfter(5*time.Minute, "1 disk_slow")
}

func TestTheWorseFaultTakesTheOnlyPlace(t *testing.T) {
	b := newBench(t, 3)
	b.hosts[1].disks[0] = 200 * ms
	b.expectAfter(Window, "1 disk_slow")
	b.hosts[2].cpu = 200 * ms
	b.expectAfter(time.Minute, "1 disk_slow")
	b.hosts[2].cpu, b.hosts[1].links[2], b.hosts[3].links[2] = 0, broken, broken
	b.expectAfter(Window, "2 unreachable")
}

func TestOnlyASlowDirectoryStepsAside(t *testing.T) {
	b := newBench(t, 3)
	b.hosts[1].disks = []time.Duration{ms, 200 * ms}
	b.expectAfter(Window, "1 disk_slow")
	if m := b.hosts[1].mark; m.Covers(protocol.DirectoryID{1}) || !m.Covers(protocol.DirectoryID{2}) {
		t.Errorf("the mark is for %v", m.Directories)
	}
	b.hosts[1].disks[1] = broken
	b.expectAfter(Window, "1 disk_stalled")
	if m := b.hosts[1].mark; !m.Covers(protocol.DirectoryID{1}) {
		t.Errorf("the mark is for %v", m.Directories)
	}
}

func TestAMarkedBrokerIsNeededOnlyIfItCanHelp(t *testing.T) {
	b := newBench(t, 5)
	b.hosts[1].disks[0] = broken
	b.setLink(2, 4, broken)
	b.expectAfter(Window, "1 disk_stalled, 4 link_cut")
	hung, cut := b.hosts[1].mark, b.hosts[4].mark
	if hung.IsNeeded(3, 1, 1) || cut.IsNeeded(2, 1, 1) || cut.IsNeeded(3, 2, 1) {
		t.Error("a broker is needed that cannot copy, or that the ISR can spare")
	}
	if !cut.IsNeeded(3, 1, 1) || !cut.IsNeeded(3, 2, 3) {
		t.Error("a short ISR does not need the broker")
	}
	b.hosts[1].disks[0] = ms
	b.pass(Window)
	if !b.hosts[1].mark.IsNeeded(3, 1, 1) {
		t.Error("a short ISR does not need a disk that answers again")
	}
}

func TestANewJudgeKeepsAMarkForAWholeHold(t *testing.T) {
	b := newBench(t, 3)
	b.hosts[1].disks[0] = 200 * ms
	b.expectAfter(Window, "1 disk_slow")
	b.hosts[1].disks[0] = ms
	b.pass(firstHold)
	b.judge = Judge{}
	b.expectAfter(firstHold-time.Second, "1 recovering")
	b.expectAfter(2*time.Second, "")
}

func TestNoneStepsAsideWhenAllSlowDownAndRecoverTogether(t *testing.T) {
	b := newBench(t, 3)
	for range 2 {
		for _, h := range b.hosts {
			h.disks[0] = 200 * ms
		}
		b.pass(20 * time.Second)
		for _, h := range b.hosts {
			h.disks[0] = ms
		}
		b.pass(8 * time.Second)
	}
	if b.changes > 0 {
		t.Errorf("marks have changed %d times", b.changes)
	}
}

func TestALinkToAnEarlierProcessIsNotHeldAgainstItsSuccessor(t *testing.T) {
	now, lost := time.Unix(1000, 0), Latency{Sustained: time.Second, Typical: 3 * time.Second, Latest: 6 * time.Second}
	for epoch, want := range map[protocol.BrokerEpoch]int{1: 1, 2: 0} {
		var j Judge
		j.Hear(now, 1, 1, &Report{Links: []Link{{Peer: 3, Epoch: 1, Latency: lost}}})
		j.Hear(now, 2, 1, &Report{})
		j.Hear(now, 3, epoch, &Report{})
		changes := j.Review(now, []Broker{{ID: 1, Epoch: 1}, {ID: 2, Epoch: 1}, {ID: 3, Epoch: epoch}}, 1)
		if len(changes) != want {
			t.Errorf("broker 3 in epoch %d: %d changes, want %d", epoch, len(changes), want)
		}
	}
}

func TestABrokerAsksToBeFencedWhileAnyOfItsDisksHasLongBeenStalled(t *testing.T) {
	b := newBench(t, 3)
	h := b.hosts[1]
	expect := func(after time.Duration, want bool) {
		t.Helper()
		b.pass(after)
		if got := b.report(1).WantsFence(h.mark); got != want {
			t.Errorf("after %s more: %v", after, got)
		}
	}
	h.disks = []time.Duration{ms, broken}
	expect(Window, false)
	expect(fenceAfter, true)
	h.disks[1] = 5 * time.Second
	expect(Interval, false)
}

func TestABrokerThatReturnsFromAnOutageIsNotBlamedForIt(t *testing.T) {
	for reconnectsAfter, want := range map[time.Duration]string{5 * time.Second: "", time.Minute: "1 link_cut"} {
		b := newBench(t, 3)
		h := b.hosts[1]
		h.down, h.links[2], h.links[3] = true, broken, broken
		for range 20 {
			b.pass(Interval)
			b.report(1) // the fenced broker goes on measuring
		}
		h.down = false
		b.expectAfter(reconnectsAfter, want)
	}
}

func TestASlowNetworkDoesNotSeemRecoveredWhileAPeerRestarts(t *testing.T) {
	b := newBench(t, 3)
	b.setLink(1, 2, 100*ms)
	b.setLink(1, 3, 100*ms)
	b.expectAfter(10*time.Second, "1 network_slow")
	b.hosts[2].down = true
	b.expectAfter(20*time.Second, "1 network_slow")
	b.hosts[2].down = false
	for range 30 {
		b.expectAfter(Interval, "1 network_slow")
	}
	b.hosts[2].down = true
	b.setLink(1, 3, ms)
	b.expectAfter(10*time.Second, "1 recovering")
	b.setLink(1, 3, 100*ms)
	b.expectAfter(10*time.Second, "1 network_slow")
	b.setLink(1, 3, ms)
	b.expectAfter(2*time.Minute, "")
}

func TestASlowNetworkDoesNotSeemRecoveredAfterItsBrokerWasFenced(t *testing.T) {
	b := newBench(t, 3)
	b.setLink(1, 2, 100*ms)
	b.setLink(1, 3, 100*ms)
	b.expectAfter(10*time.Second, "1 network_slow")
	b.hosts[1].down = true
	b.pass(time.Second)
	b.hosts[1].down = false
	for range 30 {
		b.expectAfter(Interval, "1 network_slow")
	}
}

func TestALinkThatWandersBelowTheLimitDoesNotFlipTheMark(t *testing.T) {
	b := newBench(t, 3)
	b.setLink(1, 2, 100*ms)
	b.setLink(1, 3, 100*ms)
	b.expectAfter(10*time.Second, "1 network_slow")
	b.hosts[2].down = true
	b.setLink(1, 3, 35*ms)
	b.expectAfter(10*time.Second, "1 recovering")
	for range 3 {
		b.setLink(1, 3, 45*ms)
		b.expectAfter(10*time.Second, "1 recovering")
		b.setLink(1, 3, 35*ms)
		b.expectAfter(10*time.Second, "1 recovering")
	}
}

func TestABrokerHasNotRecoveredBecauseItsPeersAreAsSlow(t *testing.T) {
	for cause, slowDown := range map[string]func(b *bench, id int, by time.Duration){
		"disk_slow":   func(b *bench, id int, by time.Duration) { b.hosts[id].disks[0] += by },
		"cpu_starved": func(b *bench, id int, by time.Duration) { b.hosts[id].cpu += by },
		"network_slow": func(b *bench, id int, by time.Duration) {
			for _, peer := range b.up() {
				if peer != id {
					b.setLink(id, peer, b.hosts[id].links[peer]+by)
				}
			}
		},
	} {
		t.Run(cause, func(t *testing.T) {
			b := newBench(t, 3)
			slowDown(b, 1, 200*ms)
			b.expectAfter(10*time.Second, "1 "+cause)
			slowDown(b, 2, 200*ms)
			b.expectAfter(10*time.Second, "1 "+cause+" like its peers")
			slowDown(b, 2, -200*ms)
			b.expectAfter(time.Minute, "1 "+cause)
			slowDown(b, 1, -200*ms)
			b.expectAfter(10*time.Second, "1 recovering")
			slowDown(b, 1, 200*ms)
			slowDown(b, 2, 200*ms)
			b.expectAfter(10*time.Second, "1 "+cause+" like its peers")
			b.expectAfter(firstHold, "")
		})
	}
}

func TestAStalledDiskHasNotRecoveredBecauseAnotherStalls(t *testing.T) {
	b := newBench(t, 3)
	b.hosts[1].disks[0] = broken
	b.expectAfter(Window, "1 disk_stalled")
	b.hosts[2].disks[0] = broken
	b.expectAfter(15*time.Second, "1 disk_stalled like its peers")
	b.hosts[1].disks[0], b.hosts[2].disks[0] = 200*ms, 200*ms
	b.expectAfter(Window, "1 disk_slow like its peers")
}
