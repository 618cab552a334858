package clusteradmin

import (
	"fmt"
	"slices"
	"time"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
)

// Kinds of Finding about work that a broker does not do.
const (
	KindCutOff = "cut_off" // a broker cannot use the object store, and others lead in its place
	KindPaused = "paused"  // a setting holds back compaction, uploads or commits; mostly a notice for pauseGrace
)

// pauseGrace is how long an operator may pause work before that is a problem.
const pauseGrace = time.Hour

// pausedWork returns one finding for each cause.
func pausedWork(id int32, r *report.Node) (findings []admin.Finding) {
	if r.CutOff {
		findings = append(findings, admin.Finding{Kind: KindCutOff, Node: id, Message: fmt.Sprintf(
			"node %d cannot use the object store, or has only just recovered, while other nodes can. So in-sync "+
				"replicas on those lead its tiered and diskless partitions, and serve its zone's clients. "+
				"`ottla storage check` names the cause. The leaderships return once its uploads have worked for a while",
			id)})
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
		if f, ok := describePause(id, r, first, admin.Abbreviate(topics)); ok {
			findings = append(findings, f)
		}
	}
	return findings
}

// describePause describes the pauses of topics, of which p is the longest.
func describePause(id int32, r *report.Node, p report.Pause, topics string) (f admin.Finding, ok bool) {
	waited := time.Duration(p.ForMs) * time.Millisecond
	f = admin.Finding{Kind: KindPaused, Node: id, Notice: waited < pauseGrace}
	uncompacted := fmt.Sprintf("node %d has not compacted %s for %s, so old values and deleted keys pile up",
		id, topics, admin.RoundedDuration(waited))
	resumeUploads := fmt.Sprintf("Resume with `ottla config set topic/%s remote.log.copy.disable=false`", p.Topic)
	switch {
	case p.Cause == report.CleanerDisabled:
		f.Message = uncompacted + ": it has log.cleaner.enable=false. Remove that from its settings, and restart it"
	case p.Cause == report.NoCleanerThreads:
		f.Message = uncompacted + ": it has log.cleaner.threads=0. " +
			"Resume with `ottla config set cluster log.cleaner.threads=1`"
	case p.Cause == report.CopyDisabled && p.Compacted:
		f.Message = uncompacted + ": remote.log.copy.disable=true keeps new records out of the object store, " +
			"and a tiered topic is compacted only there. " + resumeUploads
	case p.Cause == report.CopyDisabled && waited >= pauseGrace:
		f.Notice = true // this is the way to stop tiering for good
		f.Message = fmt.Sprintf("node %d has not uploaded %s for %s, because of remote.log.copy.disable=true. The "+
			"newer records stay on the disks, and a restore would lack them. %s",
			id, topics, admin.RoundedDuration(waited), resumeUploads)
	case p.Cause == report.BelowMinISR:
		f.Notice = !slices.ContainsFunc(r.Disks, func(d report.Disk) bool { return d.Full })
		f.Message = fmt.Sprintf("node %d cannot commit the newest records of %s, because fewer replicas are in sync "+
			"than min.insync.replicas. Consumers do not get those records, and they are not uploaded, compacted or "+
			"deleted, even on a full disk. Bring the replicas back, or accept fewer copies with "+
			"`ottla config set topic/%s min.insync.replicas=%d`", id, topics, p.Topic, p.InSync)
	}
	return f, f.Message != ""
}
