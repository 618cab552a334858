// Package vitals measures a broker's disks, CPU and links, and sends the result with its heartbeats. Package
// fitness makes sense of the measurements. Nothing here waits for a disk, except the probe of that disk.
package vitals

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/base/limits"
	"ottla/internal/feature"
	"ottla/internal/meta/fitness"
	"ottla/log"
)

// Monitor measures one broker, from the time that the cluster has another one.
type Monitor struct {
	host       *feature.Host
	staleState func(isStale bool)
	disks      *log.Prober
	report     atomic.Pointer[fitness.Report]

	// These belong to the goroutine of run.
	meter     fitness.Meter
	pinger    pinger
	staleness fitness.Staleness
	isStale   bool
}

// Open starts a Monitor, which calls staleState whenever fitness.Staleness changes its answer.
func Open(host *feature.Host, staleState func(isStale bool)) *Monitor {
	m := &Monitor{host: host, staleState: staleState, disks: host.Logs.NewProber(), pinger: pinger{host: host}}
	host.RunOnceUsed("vitals", m.run, func(img *image.Image, _ *image.Delta) bool {
		return len(img.Brokers()) > 1 && img.MetadataLevel() >= record.LevelOfFitness
	})
	return m
}

// Report returns the latest measurements, or nil if there are none.
func (m *Monitor) Report() *fitness.Report { return m.report.Load() }

// Disks returns the latest probe of each online log directory.
func (m *Monitor) Disks() []log.ProbeResult { return m.disks.Results() }

func (m *Monitor) run(ctx context.Context) error {
	limit, err := limits.CgroupCPU(os.DirFS("/"))
	if err != nil {
		m.host.Logger.Warn("cannot read the CPU limit; assuming none", "error", err)
	}
	m.meter.CPULimit = limit

	var probing sync.WaitGroup
	defer probing.Wait()
	probing.Go(func() { m.disks.Run(ctx, fitness.Interval) })
	defer m.pinger.stop()

	for next := time.Now(); ; {
		next = next.Add(fitness.Interval)
		delay, ok := sleepUntil(ctx, next)
		if !ok {
			return nil
		}
		now := time.Now()
		if now.Sub(next) > fitness.Interval/2 {
			next = now
		}
		m.sample(ctx, now, delay)
	}
}

func (m *Monitor) sample(ctx context.Context, now time.Time, cpuDelay time.Duration) {
	img, traffic := m.host.Image(), m.host.Replicas.ClientTraffic()
	s := fitness.Sample{
		CPUDelay: cpuDelay, CPUTime: cpuTime(), Traffic: traffic.BytesIn + traffic.BytesOut,
		Links: m.pinger.sample(ctx, img, now),
	}
	for _, d := range m.disks.Results() {
		s.Disks = append(s.Disks, fitness.DiskSample{Directory: d.Directory, Latency: d.Latency, Bytes: d.Bytes})
	}
	report := m.meter.Add(now, s)
	m.report.Store(report)
	m.host.Member.SetFitness(report)

	newest := m.pinger.newest()
	mark := img.Unfit(m.host.ID)
	m.staleness.IsMarked = mark != nil
	isStale := m.staleness.Observe(now, img.Offset(), newest.Offset, newest.Displaced) &&
		m.host.Settings().Bool("ottla.step.aside.enable")
	m.host.Member.SetWantFence((isStale && m.staleness.WantsFence(now)) || report.WantsFence(mark))
	if isStale == m.isStale {
		return
	}
	m.isStale = isStale
	m.staleState(isStale)
	if isStale {
		m.host.Logger.Error("refusing clients: "+StaleReason, slog.Any("offset", img.Offset()),
			slog.Any("cluster_offset", newest.Offset))
	} else {
		m.host.Logger.Info("serving clients again: the metadata is advancing")
	}
}

// StaleReason explains why a stale broker refuses clients.
const StaleReason = "other brokers have taken over from this one, and it cannot apply the newest metadata; " +
	"check its disk, and whether the other nodes can reach it"
