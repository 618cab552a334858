package node

// This file finds the work that a setting holds back, for the node's report.

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/meta/report"
	"ottla/internal/storage/tier"
	"ottla/protocol/config"
)

// pauseFinder looks only at the metadata, unless a setting pauses something.
type pauseFinder struct {
	host    *feature.Host
	started time.Time
	tier    *tier.Manager
}

func (f pauseFinder) find(img *image.Image) []report.Pause {
	var uncompacted, uncommitted []report.Pause
	broker := f.host.SettingsIn(img)
	cleanerOff, copyDisabled := cleanerPause(broker), false
	uptimeMs := time.Since(f.started).Milliseconds() // neither of the cleaner's settings can be switched off later
	for t := range img.Live().Topics() {
		v := broker
		v.Override = img.Config(config.Topic, t.Name)
		copyDisabled = copyDisabled || v.Bool(report.CopyDisabled)
		if cleanerOff != "" && config.Compacted(v) && f.hasReplica(t) {
			uncompacted = append(uncompacted,
				report.Pause{Cause: cleanerOff, Topic: t.Name, Compacted: true, ForMs: uptimeMs})
		}
		if inSync := f.stalledISR(t, img.ConfiguredMinISR(t.Name)); inSync > 0 {
			uncommitted = append(uncommitted, report.Pause{Cause: report.BelowMinISR, Topic: t.Name, InSync: inSync})
		}
	}
	all := slices.Concat(longestPauses(uncompacted), longestPauses(uncommitted))
	if copyDisabled {
		all = append(all, longestPauses(f.withheldUploads(img, broker))...)
	}
	return all
}

// cleanerPause returns the cause for which the broker compacts nothing, or "".
func cleanerPause(v config.Values) string {
	switch {
	case !v.Bool(report.CleanerDisabled):
		return report.CleanerDisabled
	case v.Int(report.NoCleanerThreads) == 0:
		return report.NoCleanerThreads
	}
	return ""
}

func (f pauseFinder) hasReplica(t *image.Topic) bool {
	return slices.ContainsFunc(t.Partitions, func(p image.Partition) bool {
		return slices.Contains(p.Replicas, f.host.ID)
	})
}

// stalledISR returns the size of the smallest ISR among the partitions that this broker leads, and that have records
// which too few replicas are in sync to commit. It returns 0 if there is none.
func (f pauseFinder) stalledISR(t *image.Topic, configured int) (smallest int) {
	for n := range t.Partitions {
		p := &t.Partitions[n]
		if p.Leader != f.host.ID || len(p.ISR) == len(p.Replicas) || len(p.ISR) >= p.MinISR(configured) {
			continue
		}
		led, err := f.host.Replicas.Leadership(t.ID, int32(n), p.LeaderEpoch)
		if err != nil {
			continue // it has just been deleted or moved
		}
		if _, unused := led.Unused(); unused {
			continue // its log is not loaded for a report
		}
		if o, err := led.Offsets(); err == nil && o.LogEnd > o.HighWatermark {
			smallest = min(cmp.Or(smallest, len(p.ISR)), len(p.ISR))
		}
	}
	return smallest
}

func (f pauseFinder) withheldUploads(img *image.Image, v config.Values) []report.Pause {
	byTopic := map[string]report.Pause{}
	for _, p := range f.tier.Status() {
		if name := p.Name.Topic; p.Wait == tier.WaitCopyDisabled {
			v.Override = img.Config(config.Topic, name)
			byTopic[name] = report.Pause{
				Cause: report.CopyDisabled, Topic: name, Compacted: config.Compacted(v),
				ForMs: max(byTopic[name].ForMs, p.LagAge.Milliseconds()),
			}
		}
	}
	return slices.Collect(maps.Values(byTopic))
}

func longestPauses(all []report.Pause) []report.Pause {
	slices.SortFunc(all, func(a, b report.Pause) int {
		return cmp.Or(cmp.Compare(b.ForMs, a.ForMs), cmp.Compare(a.Topic, b.Topic))
	})
	return all[:min(len(all), report.MaxPausedTopics)]
}
