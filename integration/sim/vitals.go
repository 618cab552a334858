package sim

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// The load of a node without an episode.
const (
	usualDiskLoad = 2e6 // bytes a second
	usualCPULoad  = 100 // thousandths of a core
)

// vitals is the model of internal/node/vitals, from one start to the next crash. It measures the simulated disk,
// process and connections, and feeds the production Meter and Staleness.
type vitals struct {
	n      *node
	meter  fitness.Meter
	report *fitness.Report // nil before the first sample

	due, sampledAt time.Duration // of the next sample, and of the last one
	cpuDelay       time.Duration // the longest since the last sample
	cpuTime        time.Duration
	diskBytes      int64
	probe          roundTrip // of the disk
	links          map[protocol.BrokerID]*pingLink

	newest     peer.Pong
	staleness  fitness.Staleness
	isStale    bool
	wantsFence bool
}

// roundTrip times a call that is made again and again.
type roundTrip struct {
	took    time.Duration // the last one that was answered
	waiting time.Duration // since when there has been no answer; 0: no call is open
}

func (r *roundTrip) begin(now time.Duration) {
	if r.waiting == 0 {
		r.waiting = now
	}
}

func (r *roundTrip) latency(now time.Duration) time.Duration {
	if r.waiting == 0 {
		return r.took
	}
	return max(r.took, now-r.waiting)
}

// pingLink is the connection for pings to one process of a broker.
type pingLink struct {
	roundTrip
	epoch       protocol.BrokerEpoch
	there, back pipe
}

func newVitals(n *node) *vitals {
	s := n.s
	if s.sickness == nil {
		return nil
	}
	v := &vitals{n: n, sampledAt: s.now, due: s.now + fitness.Interval}
	s.after(s.about(fitness.Interval/10)+1, v.probeDisk)
	s.at(v.due, v.sample)
	return v
}

func (v *vitals) ended() bool { return v.n.vitals != v || !v.n.up }

func (v *vitals) addTo(req *kmsg.BrokerHeartbeatRequest) {
	if v != nil && v.report != nil {
		v.report.AddTo(req)
		req.WantFence = v.wantsFence
	}
}

// probeDisk is log.Prober. Its sync takes as long as a flush does.
func (v *vitals) probeDisk() {
	if v.ended() || v.n.busy(v.probeDisk) {
		return
	}
	v.probe.begin(v.n.s.now)
	v.n.s.after(v.n.syncTime(), v.probed)
}

func (v *vitals) probed() {
	if v.ended() || v.n.stalls(v.probed) || v.n.busy(v.probed) {
		return
	}
	s := v.n.s
	v.probe = roundTrip{took: s.now - v.probe.waiting}
	s.after(max(fitness.Interval-v.probe.took, time.Millisecond), v.probeDisk)
}

func (v *vitals) sample() {
	n, s := v.n, v.n.s
	if v.ended() || n.busy(v.sample) {
		return
	}
	late, elapsed, symptoms := s.now-v.due, s.now-v.sampledAt, n.symptoms()
	v.cpuTime += elapsed * time.Duration(usualCPULoad+symptoms.cpuLoad) / 1000
	v.diskBytes += int64(elapsed.Seconds() * float64(usualDiskLoad+symptoms.diskLoad))
	if img := n.controller.image; img != nil {
		v.report = v.meter.Add(epoch.Add(s.now), fitness.Sample{
			Disks:    []fitness.DiskSample{{Directory: n.directory(), Latency: v.probe.latency(s.now), Bytes: v.diskBytes}},
			CPUDelay: max(v.cpuDelay, late), CPUTime: v.cpuTime, Links: v.sampleLinks(img),
		})
		v.observeStaleness(img)
	}
	if late > fitness.Interval/2 {
		v.due = s.now
	}
	v.due += fitness.Interval
	v.sampledAt, v.cpuDelay = s.now, 0
	s.at(v.due, v.sample)
}

// sampleLinks returns the state of the links, and opens and closes them as img demands.
func (v *vitals) sampleLinks(img *image.Image) (samples []fitness.LinkSample) {
	n, s := v.n, v.n.s
	var ids []protocol.BrokerID
	for _, b := range img.Brokers() {
		if b.Active() || b.ID == n.id {
			ids = append(ids, b.ID)
		}
	}
	links := map[protocol.BrokerID]*pingLink{}
	for _, id := range fitness.Neighbors(ids, n.id) {
		l, to := v.links[id], s.nodes[id-1]
		if current := img.Broker(id).Epoch; l == nil || l.epoch != current {
			l = &pingLink{epoch: current, there: pipe{from: n, to: to}, back: pipe{from: to, to: n, isReply: true}}
			s.after(0, func() { v.ping(l) })
		} else {
			samples = append(samples, fitness.LinkSample{Peer: id, Epoch: l.epoch, Latency: l.latency(s.now)})
		}
		links[id] = l
	}
	v.links = links
	return samples
}

func (v *vitals) ping(l *pingLink) {
	n, s, to := v.n, v.n.s, l.there.to
	again := func() { v.ping(l) }
	if v.ended() || v.links[to.id] != l || n.busy(again) {
		return
	}
	sent := s.now
	l.begin(sent)
	l.there.send(func() {
		if v.ended() || !to.up || !n.locatesBroker(to) {
			s.after(fitness.Interval, again)
			return
		}
		pong := to.pong(n.id)
		l.back.send(func() {
			l.roundTrip = roundTrip{took: s.now - sent}
			if pong.Offset > v.newest.Offset {
				v.newest = pong
			}
			s.after(max(fitness.Interval-l.took, time.Millisecond), again)
		})
	})
}

// pong is the answer to a ping (protocol/handlers/10018_ping.go).
func (n *node) pong(from protocol.BrokerID) peer.Pong {
	img := n.controller.image
	if img == nil {
		return peer.Pong{Offset: protocol.NoOffset}
	}
	b := img.Broker(from)
	return peer.Pong{Offset: img.Offset(), Displaced: b != nil && (b.Fenced || b.Unfit != nil)}
}

func (v *vitals) observeStaleness(img *image.Image) {
	s, wasStale := v.n.s, v.isStale
	v.staleness.IsMarked = img.Unfit(v.n.id) != nil
	v.isStale = v.staleness.Observe(epoch.Add(s.now), img.Offset(), v.newest.Offset, v.newest.Displaced)
	v.wantsFence = (v.isStale && v.staleness.WantsFence(epoch.Add(s.now))) || v.report.WantsFence(img.Unfit(v.n.id))
	if v.isStale && !wasStale {
		s.say("%d is stale, and sends its clients away", v.n.number)
		s.cover.StaleBrokers++
		v.n.replicas.closeClients()
	}
}

// refusesClients reports whether a client's connection ends at once. In runs that are not sick, a client of a dead
// node waits for its timeout.
func (n *node) refusesClients() bool { return n.vitals != nil && (!n.up || n.vitals.isStale) }

// closeClients ends the connections of the producers that wait for replicas.
func (r *replicas) closeClients() {
	for _, q := range r.asked {
		q.answer(kerr.NetworkException)
	}
}
