package fitness

import (
	"time"

	"ottla/controller/sabotage"
)

const (
	// Slow is the least latency of a disk or a CPU that is worth acting on.
	Slow = 50 * time.Millisecond
	// outlierRatio is how many times the latency of its peers a broker must have to stand out.
	outlierRatio = 5
	// stalled is how long a disk or a link must have given no answer to count as stalled or broken.
	stalled = 4 * time.Second

	// Smaller loads explain no latency, however idle the peers are.
	notableBytes = 16e6
	notableCPU   = 200
)

// standard is how strictly brokers are compared. A broker steps aside by one standard and returns by the other, so
// one near the limit does not flap.
type standard bool

const (
	toStepAside standard = false
	toReturn    standard = true
)

// standsOut reports whether a latency is much higher than the typical one of the peers. excuse is the part of it
// that has another cause.
//
// When all brokers become slow, or quick again, their windows show it at different moments. So a broker steps aside
// only if its latest sample stands out too, and the latest samples of the peers count as well (peerGauges.usual).
func (s standard) standsOut(own Latency, excuse, least, peers time.Duration) bool {
	limit := max(least, outlierRatio*peers)
	if sabotage.On(sabotage.SlowAmongSlowStepsAside) {
		limit = least
	}
	if s == toReturn {
		return own.Typical-excuse >= limit/2
	}
	return min(own.Sustained, own.Latest)-excuse >= limit
}

// peerGauges is what the other brokers report about one kind of resource.
type peerGauges struct {
	typical  time.Duration // more than half of the peers are at least this quick
	usual    time.Duration // the same, if a peer counts with its latest sample where that is higher
	load     int64         // the highest of those quick peers
	capacity int64         // the median
}

func summarize(gauges []Gauge) (p peerGauges) {
	typical, usual := make([]time.Duration, len(gauges)), make([]time.Duration, len(gauges))
	capacities := make([]int64, len(gauges))
	for n, g := range gauges {
		typical[n], usual[n], capacities[n] = g.Typical, max(g.Typical, g.Latest), g.Capacity
	}
	p.typical, p.usual, p.capacity = median(typical), median(usual), median(capacities)
	for _, g := range gauges {
		if g.Typical <= max(p.typical, Slow/2) {
			p.load = max(p.load, g.Load)
		}
	}
	return p
}

// latency is what a broker is compared with. One slow sample of the peers does not let it return.
func (p peerGauges) latency(s standard) time.Duration {
	if s == toReturn {
		return p.typical
	}
	return p.usual
}

// explains reports whether the load is reason enough for a high latency: it is near the most that the peers have
// ever carried, or well above what any of them carries quickly now.
func (p peerGauges) explains(load, notable int64) bool {
	if sabotage.On(sabotage.BusyStepsAside) {
		return false
	}
	return 10*load >= 7*p.capacity || isBusier(load, p.load, notable)
}

func isBusier(load, peers, notable int64) bool { return load >= notable && 4*load > 5*peers }

// cpuExcuse is how much of any other latency may be time that a broker has waited for a CPU.
func (r *Report) cpuExcuse() time.Duration { return 2 * r.CPU.Typical }

// isSuspect is a quick check that spares most brokers the comparison with all others.
func (r *Report) isSuspect() bool {
	slowest := r.CPU.Typical
	for _, d := range r.Disks {
		slowest = max(slowest, d.Typical)
	}
	return slowest >= Slow/2
}

// slowestOf stands for all disks of a peer, so that brokers with the same mix of disks do not stand out.
func slowestOf(disks []Disk) Gauge {
	slowest, load := disks[0].Gauge, int64(0)
	for _, d := range disks {
		load = max(load, d.Load)
		if d.Typical > slowest.Typical {
			slowest = d.Gauge
		}
	}
	slowest.Load = load
	return slowest
}

// examineHost returns what is wrong with a broker's disks or CPU, or nil.
func examineHost(own *member, members []*member, s standard) *Mark {
	if !own.report.isSuspect() {
		return nil
	}
	var disks, cpus []Gauge
	for _, m := range members {
		if m == own {
			continue
		}
		cpus = append(cpus, m.report.CPU)
		if len(m.report.Disks) > 0 {
			disks = append(disks, slowestOf(m.report.Disks))
		}
	}
	if len(disks) == 0 {
		return nil
	}
	disk := examineDisks(own.report, summarize(disks), s)
	if disk != nil && disk.Cause == DiskStalled {
		return disk
	}
	cpu, peers := own.report.CPU, summarize(cpus)
	isBusy := s == toStepAside && peers.explains(cpu.Load, notableCPU)
	if s.standsOut(cpu.Latency, 0, Slow, peers.latency(s)) && !isBusy {
		return &Mark{Cause: CPUStarved, Latency: cpu.Typical, PeerLatency: peers.typical}
	}
	return disk
}

// examineDisks marks only the slow directories of a broker that has good ones too. A stalled directory marks the
// whole broker, because the goroutines that wait for it serve the other directories as well.
func examineDisks(r *Report, peers peerGauges, s standard) *Mark {
	mark := &Mark{Cause: DiskSlow, PeerLatency: peers.typical}
	for _, d := range r.Disks {
		if !s.standsOut(d.Latency, r.cpuExcuse(), Slow, peers.latency(s)) {
			continue
		}
		if d.Latest >= stalled {
			return &Mark{Cause: DiskStalled, Latency: d.Latest, PeerLatency: peers.typical}
		}
		if s == toStepAside && peers.explains(d.Load, notableBytes) {
			continue
		}
		mark.Directories = append(mark.Directories, d.Directory)
		mark.Latency = max(mark.Latency, d.Typical)
	}
	switch len(mark.Directories) {
	case 0:
		return nil
	case len(r.Disks):
		mark.Directories = nil
	}
	return mark
}
