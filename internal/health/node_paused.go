package health

import (
	"slices"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/base/remedy"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
)

// pauseGrace is how long an operator may pause work before that is a problem.
const pauseGrace = time.Hour

// pausedWork returns one finding for each cause.
func pausedWork(r *report.Node) (found []finding.Raised) {
	if r.CutOff {
		found = append(found, finding.CutOff.At(r.ID, "node %d cannot use the object store, or has only just "+
			"recovered, while other nodes can. So in-sync replicas on those lead its tiered and diskless partitions, "+
			"and serve its zone's clients", r.ID))
	}
	// Pauses of one cause have one effect, except that only some of the topics may be compacted.
	for rest := slices.Clone(r.Paused); len(rest) > 0; {
		first := rest[0]
		var topics []string
		rest = slices.DeleteFunc(rest, func(p report.Pause) bool {
			alike := p.Cause == first.Cause && p.Compacted == first.Compacted
			if alike {
				topics = append(topics, p.Topic)
			}
			return alike
		})
		if f, ok := describePause(r, first, topics); ok {
			found = append(found, f)
		}
	}
	return found
}

// describePause describes the pauses of topics, of which p is the longest.
func describePause(r *report.Node, p report.Pause, topics []string) (_ finding.Raised, ok bool) {
	waited, names := time.Duration(p.ForMs)*time.Millisecond, phrase.Abbreviate(topics)
	uncompacted := func(cause string) finding.Raised {
		return finding.Paused.At(r.ID, "node %d has not compacted %s for %s, so old values and deleted keys pile up: %s",
			r.ID, names, phrase.RoundedDuration(waited), cause).MildIf(waited < pauseGrace)
	}
	upload := remedy.SetTopicConfig.On(p.Topic, "remote.log.copy.disable", false)
	switch {
	case p.Cause == report.CleanerDisabled:
		return uncompacted("it has log.cleaner.enable=false").Advise("Remove that from its settings, and restart it"), true
	case p.Cause == report.NoCleanerThreads:
		return uncompacted("it has log.cleaner.threads=0").
			Advise("Resume with %s", remedy.SetConfig.On("log.cleaner.threads", 1)), true
	case p.Cause == report.CopyDisabled && p.Compacted:
		return uncompacted("remote.log.copy.disable=true keeps new records out of the object store, and a tiered topic "+
			"is compacted only there").Advise("Resume with %s", upload), true
	case p.Cause == report.CopyDisabled && waited >= pauseGrace: // this is also the way to stop tiering for good
		return finding.Paused.At(r.ID, "node %d has not uploaded %s for %s, because of remote.log.copy.disable=true. "+
			"The newer records stay on the disks, and a restore would lack them",
			r.ID, names, phrase.RoundedDuration(waited)).
			Advise("Resume with %s", upload).MildIf(true).Past(slices.Sorted(slices.Values(topics))), true
	case p.Cause == report.BelowMinISR:
		isFull := slices.ContainsFunc(r.Disks, func(d report.Disk) bool { return d.Full })
		return finding.Paused.At(r.ID, "node %d cannot commit the newest records of %s, because fewer replicas are in "+
			"sync than min.insync.replicas. Consumers do not get those records, and they are not uploaded, compacted "+
			"or deleted, even on a full disk", r.ID, names).
			Advise("Bring the replicas back, or accept fewer copies with %s",
				remedy.SetTopicConfig.On(p.Topic, "min.insync.replicas", p.InSync)).MildIf(!isFull), true
	}
	return finding.Raised{}, false
}
