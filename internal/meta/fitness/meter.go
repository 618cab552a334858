package fitness

import (
	"slices"
	"time"

	"ottla/protocol"
)

const (
	// Interval is the time between two samples.
	Interval = 500 * time.Millisecond
	// Window is the time that a report describes.
	Window = windowSlots * Interval

	windowSlots = 12
	// goodSlots is how many samples of a window may be below its sustained latency.
	goodSlots = 2
	// historySlots is how long latency that comes and goes is watched.
	historySlots = 60
	// maxSlotsPerSample is how much of the window a late sample may fill, so that one pause does not fill all of it.
	maxSlotsPerSample = 4

	// Any disk and any CPU are assumed to carry these loads.
	leastDiskCapacity = 64e6
	leastCPUCapacity  = 700
)

// Sample is what a broker measures once in an Interval. Counters are totals since any fixed time.
type Sample struct {
	Disks    []DiskSample
	CPUDelay time.Duration // the longest since the last sample
	CPUTime  time.Duration // a counter
	Traffic  int64         // a counter of the bytes from and to clients
	Links    []LinkSample  // to the brokers in service. The history of any other is dropped.
}

// DiskSample is the state of an online log directory.
type DiskSample struct {
	Directory protocol.DirectoryID
	Latency   time.Duration // of the last small fsync, or of the one in progress if that is longer
	Bytes     int64         // a counter of reads and writes
}

// LinkSample is the last round trip to one process of a broker, or how long it has not answered if that is longer.
type LinkSample struct {
	Peer    protocol.BrokerID
	Epoch   protocol.BrokerEpoch
	Latency time.Duration
}

// Meter turns a broker's samples into reports. The zero value is ready for use.
type Meter struct {
	// CPULimit is the process's quota in thousandths of a core; 0: none.
	CPULimit int64

	last    time.Time
	cpu     resource
	traffic rate
	disks   map[protocol.DirectoryID]*resource
	links   map[process]*history
}

type process struct {
	id    protocol.BrokerID
	epoch protocol.BrokerEpoch
}

// Add takes the next sample, and returns a new report.
func (m *Meter) Add(now time.Time, s Sample) *Report {
	slots := 1
	if !m.last.IsZero() {
		slots = min(max(int(now.Sub(m.last).Round(Interval)/Interval), 1), maxSlotsPerSample)
	}
	m.last = now

	r := &Report{Traffic: m.traffic.add(now, s.Traffic)}
	r.CPU = m.cpu.add(now, slots, s.CPUDelay, s.CPUTime.Milliseconds(), leastCPUCapacity)
	if m.CPULimit > 0 {
		r.CPU.Capacity = min(r.CPU.Capacity, m.CPULimit)
	}

	disks := make(map[protocol.DirectoryID]*resource, len(s.Disks))
	for _, d := range s.Disks {
		disk := keep(m.disks, disks, d.Directory)
		r.Disks = append(r.Disks, Disk{d.Directory, disk.add(now, slots, d.Latency, d.Bytes, leastDiskCapacity)})
	}
	links := make(map[process]*history, len(s.Links))
	for _, l := range s.Links {
		link := keep(m.links, links, process{l.Peer, l.Epoch})
		r.Links = append(r.Links, Link{l.Peer, l.Epoch, link.add(slots, l.Latency)})
	}
	m.disks, m.links = disks, links
	return r
}

// keep carries an entry over from one map to the next, or creates it.
func keep[K comparable, V any](from, to map[K]*V, key K) *V {
	value := from[key]
	if value == nil {
		value = new(V)
	}
	to[key] = value
	return value
}

// resource is the history of a disk or of the CPU.
type resource struct {
	latency history
	load    rate
	best    int64 // the highest load of a whole window
}

func (r *resource) add(now time.Time, slots int, latency time.Duration, counter, leastCapacity int64) Gauge {
	g := Gauge{Latency: r.latency.add(slots, latency), Load: r.load.add(now, counter)}
	if len(r.load.readings) > windowSlots {
		r.best = max(r.best, g.Load)
	}
	g.Capacity = max(r.best, leastCapacity)
	return g
}

// history has the latest latencies, oldest first.
type history struct{ slots []time.Duration }

func (h *history) add(slots int, latency time.Duration) Latency {
	for range slots {
		h.slots = append(h.slots, latency)
	}
	h.slots = slices.Delete(h.slots, 0, max(len(h.slots)-historySlots, 0))

	window := slices.Sorted(slices.Values(h.slots[max(len(h.slots)-windowSlots, 0):]))
	l := Latency{Typical: window[len(window)/2], Latest: latency}
	if len(window) == windowSlots {
		l.Sustained = window[goodSlots]
	}
	if len(h.slots) == historySlots {
		l.Sustained = max(l.Sustained, min(l.Typical, median(h.slots)))
	}
	return l
}

// median returns the upper median, so that more than half of the values are no greater. It is 0 without any.
func median[T ~int64](values []T) T {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[len(values)/2]
}

// rate has the latest readings of a counter, oldest first.
type rate struct{ readings []reading }

type reading struct {
	at    time.Time
	count int64
}

// add returns by how much the counter has grown each second.
func (r *rate) add(now time.Time, count int64) int64 {
	r.readings = append(r.readings, reading{now, count})
	r.readings = slices.Delete(r.readings, 0, max(len(r.readings)-1-windowSlots, 0))
	first := r.readings[0]
	if !now.After(first.at) {
		return 0
	}
	return int64(float64(max(count-first.count, 0)) / now.Sub(first.at).Seconds())
}
