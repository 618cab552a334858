package node

import (
	"slices"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/meta/fitness"
	"ottla/internal/meta/report"
	"ottla/internal/node/vitals"
	"ottla/protocol"
)

// fitnessReporter fills in a broker's report.Fitness, and the probes of its disks. It reads only memory.
type fitnessReporter struct {
	vitals *vitals.Monitor
	stale  *atomic.Bool
}

func (f fitnessReporter) addTo(n *report.Node, img *image.Image) {
	n.Fitness = report.Fitness{SteppedAside: steppedAside(img), MetadataOffset: int64(img.Offset()), Stale: f.stale.Load()}
	measured := f.vitals.Report()
	if measured == nil {
		return
	}
	n.Fitness.CPUDelay = figureOf(measured.CPU.Latency, 0)
	n.Fitness.RoundTripSeconds = worstRoundTrip(measured).Seconds()

	mark := img.Unfit(protocol.BrokerID(n.ID))
	cpuExcuse := 2 * measured.CPU.Typical // as in package fitness
	for _, probed := range f.vitals.Disks() {
		path := absolute(probed.Path)
		if at := slices.IndexFunc(n.Disks, func(d report.Disk) bool { return d.Path == path }); at >= 0 {
			n.Disks[at].Probe = figureOf(probeOf(measured, probed.Directory), cpuExcuse)
			n.Disks[at].SteppedAside = mark != nil && mark.Covers(probed.Directory)
		}
	}
}

// figureOf does not blame the resource for excuse, the part of its latency that has another cause.
func figureOf(l fitness.Latency, excuse time.Duration) report.Figure {
	return report.Figure{Seconds: l.Typical.Seconds(), Slow: l.Sustained-excuse >= fitness.Slow}
}

func worstRoundTrip(r *fitness.Report) (worst time.Duration) {
	for _, link := range r.Links {
		worst = max(worst, link.Typical)
	}
	return worst
}

func probeOf(r *fitness.Report, dir protocol.DirectoryID) fitness.Latency {
	for _, d := range r.Disks {
		if d.Directory == dir {
			return d.Latency
		}
	}
	return fitness.Latency{}
}

func steppedAside(img *image.Image) (all []report.SteppedAside) {
	for _, b := range img.Brokers() {
		mark := b.Unfit
		if mark == nil {
			continue
		}
		s := report.SteppedAside{
			Node: int32(b.ID), Cause: mark.Cause.String(), Since: time.UnixMilli(mark.SinceMs).UTC(),
			Reason: mark.Reason(), Recovering: mark.Recovering, NoBetterPeers: mark.HasNoBetterPeers(),
			Partial: len(mark.Directories) > 0,
		}
		s.Leads, s.Follows = countWaitingFor(img, b.ID)
		all = append(all, s)
	}
	return all
}

// countWaitingFor counts the partitions whose writes depend on a replica that has stepped aside.
func countWaitingFor(img *image.Image, id protocol.BrokerID) (leads, follows int) {
	for t := range img.Topics() {
		for i := range t.Partitions {
			switch p := &t.Partitions[i]; {
			case img.UnfitFor(p, id) == nil:
			case p.Leader == id:
				leads++
			case slices.Contains(p.ISR, id):
				follows++
			}
		}
	}
	return leads, follows
}
