package node

// This file finds the work that a setting holds back.

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/phrase"
	"ottla/internal/base/remedy"
	"ottla/internal/feature"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/tier"
	"ottla/protocol"
	"ottla/protocol/config"
)

// pauseGrace is how long an operator may pause work before that is a problem.
const pauseGrace = time.Hour

const copyDisabled = "remote.log.copy.disable"

// pauseFinder looks only at the metadata, unless a setting pauses something.
type pauseFinder struct {
	host    *feature.Host
	started time.Time
	tier    *tier.Manager
}

// findings returns one finding for each cause, about the topics that the caller may describe.
func (f pauseFinder) findings(
	img *image.Image, hasFullDisk bool, mayDescribe feature.DescribeCheck,
) (found []finding.Raised) {
	isShown := func(topic string) bool {
		return mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: topic})
	}
	var compacted []string
	stalledISRs, disablesCopies := map[string]int{}, false
	broker := f.host.SettingsIn(img)
	cleanerEnabled := broker.Bool("log.cleaner.enable")
	cleanerRuns := cleanerEnabled && broker.Int("log.cleaner.threads") != 0
	for t := range img.Live().Topics() {
		v := broker
		v.Override = img.Config(config.Topic, t.Name)
		disablesCopies = disablesCopies || v.Bool(copyDisabled)
		if !cleanerRuns && config.Compacted(v) && f.hasReplica(t) && isShown(t.Name) {
			compacted = append(compacted, t.Name)
		}
		if inSync := f.stalledISR(t, img.ConfiguredMinISR(t.Name)); inSync > 0 && isShown(t.Name) {
			stalledISRs[t.Name] = inSync
		}
	}
	if len(compacted) > 0 {
		found = append(found, f.cleanerOff(slices.Sorted(slices.Values(compacted)), cleanerEnabled))
	}
	if len(stalledISRs) > 0 {
		found = append(found, f.uncommitted(stalledISRs).MildIf(!hasFullDisk))
	}
	if disablesCopies {
		found = append(found, f.withheldUploads(img, broker, isShown)...)
	}
	return found
}

func (f pauseFinder) cleanerOff(topics []string, isEnabled bool) finding.Raised {
	waited := time.Since(f.started) // neither of the cleaner's settings can be switched off later
	if isEnabled {
		return f.uncompacted(topics, waited, "it has log.cleaner.threads=0").
			Advise("Resume with %s", remedy.SetConfig.On("log.cleaner.threads", 1))
	}
	return f.uncompacted(topics, waited, "it has log.cleaner.enable=false").
		Advise("Remove that from its settings, and restart it")
}

func (f pauseFinder) uncompacted(topics []string, waited time.Duration, cause string) finding.Raised {
	return finding.Paused.At(int32(f.host.ID), "node %d has not compacted %s for %s, so old values and deleted keys "+
		"pile up: %s", f.host.ID, phrase.Abbreviate(topics), phrase.RoundedDuration(waited), cause).
		MildIf(waited < pauseGrace)
}

// uncommitted takes the results of stalledISR by topic.
func (f pauseFinder) uncommitted(inSync map[string]int) finding.Raised {
	topics := slices.Sorted(maps.Keys(inSync))
	return finding.Paused.At(int32(f.host.ID), "node %d cannot commit the newest records of %s, because fewer "+
		"replicas are in sync than min.insync.replicas. Consumers do not get those records, and they are not "+
		"uploaded, compacted or deleted, even on a full disk", f.host.ID, phrase.Abbreviate(topics)).
		Advise("Bring the replicas back, or accept fewer copies with %s",
			remedy.SetTopicConfig.On(topics[0], "min.insync.replicas", inSync[topics[0]]))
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
		led, err := f.host.Replicas.LeaderLog(t.ID, int32(n), p.LeaderEpoch)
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

// withheldUploads names the topics with the longest wait first.
func (f pauseFinder) withheldUploads(
	img *image.Image, v config.Values, isShown func(topic string) bool,
) (found []finding.Raised) {
	waited := map[string]time.Duration{}
	for _, p := range f.tier.Status() {
		if p.Wait == tier.WaitCopyDisabled && isShown(p.Name.Topic) {
			waited[p.Name.Topic] = max(waited[p.Name.Topic], p.LagAge.Truncate(time.Millisecond))
		}
	}
	longestFirst := func(a, b string) int { return cmp.Or(cmp.Compare(waited[b], waited[a]), cmp.Compare(a, b)) }
	var compacted, others []string
	for _, topic := range slices.SortedFunc(maps.Keys(waited), longestFirst) {
		v.Override = img.Config(config.Topic, topic)
		if config.Compacted(v) {
			compacted = append(compacted, topic)
		} else {
			others = append(others, topic)
		}
	}
	if len(compacted) > 0 {
		found = append(found, f.uncompacted(compacted, waited[compacted[0]], "remote.log.copy.disable=true keeps new "+
			"records out of the object store, and a tiered topic is compacted only there").
			Advise("Resume with %s", remedy.SetTopicConfig.On(compacted[0], copyDisabled, false)))
	}
	if len(others) > 0 && waited[others[0]] >= pauseGrace { // this is also the way to stop tiering for good
		found = append(found, finding.Paused.At(int32(f.host.ID), "node %d has not uploaded %s for %s, because of "+
			"remote.log.copy.disable=true. The newer records stay on the disks, and a restore would lack them",
			f.host.ID, phrase.Abbreviate(others), phrase.RoundedDuration(waited[others[0]])).
			Advise("Resume with %s", remedy.SetTopicConfig.On(others[0], copyDisabled, false)).
			MildIf(true).Past(slices.Sorted(slices.Values(others))))
	}
	return found
}
