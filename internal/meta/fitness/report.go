package fitness

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/protocol"
)

// Latency summarizes the last seconds of one measurement.
type Latency struct {
	// Sustained was reached nearly all the time for Window, or most of the time for half a minute.
	Sustained time.Duration
	Typical   time.Duration // the median of Window
	Latest    time.Duration
}

// Gauge is the latency of a disk or of the CPU, with the load that may explain it: bytes a second for a disk, and
// thousandths of a core for the CPU.
type Gauge struct {
	Latency
	Load     int64 // the mean of Window
	Capacity int64 // the load that the resource is known or assumed to be able to carry
}

// Disk is the time that a log directory takes for a small fsync.
type Disk struct {
	Directory protocol.DirectoryID
	Gauge
}

// Link is the round trip to another broker, or how long that has not answered.
type Link struct {
	Peer  protocol.BrokerID
	Epoch protocol.BrokerEpoch // of the process that the link leads to
	Latency
}

// Report is what a broker has seen lately. It depends on no earlier report, so a new active controller can judge
// at once.
type Report struct {
	Disks   []Disk
	CPU     Gauge // how late a sleeping goroutine wakes up
	Traffic int64 // bytes a second from and to clients
	Links   []Link
}

// heartbeatTag carries a Report as uvarints, with times in microseconds. A reader ignores what follows the links.
const heartbeatTag = 10_005

// maxEntries bounds the disks and the links of a report.
const maxEntries = 1024

// AddTo puts the report into a heartbeat.
func (r *Report) AddTo(req *kmsg.BrokerHeartbeatRequest) {
	b := appendNumbers(r.CPU.append(nil), r.Traffic, int64(len(r.Disks)))
	for _, d := range r.Disks {
		b = d.append(append(b, d.Directory[:]...))
	}
	b = appendNumbers(b, int64(len(r.Links)))
	for _, l := range r.Links {
		b = l.append(appendNumbers(b, int64(l.Peer), int64(l.Epoch)))
	}
	req.UnknownTags.Set(heartbeatTag, b)
}

func (l Latency) append(b []byte) []byte {
	return appendNumbers(b, l.Sustained.Microseconds(), l.Typical.Microseconds(), l.Latest.Microseconds())
}

func (g Gauge) append(b []byte) []byte { return appendNumbers(g.Latency.append(b), g.Load, g.Capacity) }

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, uint64(min(max(n, 0), maxNumber)))
	}
	return b
}

// ReportIn returns the report of a heartbeat, or false if it has none that can be read.
func ReportIn(req *kmsg.BrokerHeartbeatRequest) (*Report, bool) {
	body, found := tagged.Find(&req.UnknownTags, heartbeatTag)
	if !found {
		return nil, false
	}
	in := reader{rest: body}
	r := &Report{CPU: in.gauge(), Traffic: in.number(maxNumber)}
	for left := in.number(maxEntries); left > 0 && !in.failed; left-- {
		r.Disks = append(r.Disks, Disk{Directory: in.directory(), Gauge: in.gauge()})
	}
	for left := in.number(maxEntries); left > 0 && !in.failed; left-- {
		peer, epoch := protocol.BrokerID(in.number(math.MaxInt32)), protocol.BrokerEpoch(in.number(maxNumber))
		r.Links = append(r.Links, Link{peer, epoch, in.latency()})
	}
	return r, !in.failed
}

// maxNumber keeps the products of a report's numbers from overflowing.
const maxNumber = 1 << 44

type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) number(limit uint64) int64 {
	value, size := binary.Uvarint(r.rest)
	if size <= 0 || value > limit {
		r.failed = true
		return 0
	}
	r.rest = r.rest[size:]
	return int64(value)
}

func (r *reader) directory() (id protocol.DirectoryID) {
	copied := copy(id[:], r.rest)
	r.rest, r.failed = r.rest[copied:], r.failed || copied < len(id)
	return id
}

func (r *reader) duration() time.Duration {
	return time.Duration(r.number(maxNumber)) * time.Microsecond
}

func (r *reader) latency() Latency {
	return Latency{Sustained: r.duration(), Typical: r.duration(), Latest: r.duration()}
}

func (r *reader) gauge() Gauge {
	return Gauge{Latency: r.latency(), Load: r.number(maxNumber), Capacity: r.number(maxNumber)}
}
