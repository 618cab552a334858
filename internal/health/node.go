package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
)

// OfNode raises the findings in a broker's report. Every broker has those that come from the metadata.
func OfNode(r *report.Node) []finding.Raised {
	found := failingDisks(r)
	if r.Fitness.Stale {
		return found // only its disks are up to date
	}
	return slices.Concat(found, unreadableSecrets(r), FailedCoordinators(r.ID, r.LoadFailures), fullCoordinators(r),
		queueFindings(r), pausedWork(r), risks(r), recoveryNotices(r), trashFindings(r))
}

func failingDisks(r *report.Node) (found []finding.Raised) {
	for _, d := range r.Disks {
		if f, fails := FailingDisk(r.ID, fmt.Sprintf("%s on node %d", d.Path, r.ID), d); fails {
			found = append(found, f)
		}
	}
	return found
}

// FailingDisk raises a finding if a log directory takes no writes. where names it and its host.
func FailingDisk(node int32, where string, d report.Disk) (_ finding.Raised, fails bool) {
	needed := cmp.Or(d.MinFreeBytes, 1<<20) // with a minimum of 0, the disk itself refuses a batch that does not fit
	switch {
	case d.Offline != "":
		return finding.DiskFailing.At(node, "%s is offline: %s", where, d.Offline).
			Advise("Repair or replace the disk, then restart the node"), true
	case d.StalledMs > 0:
		return finding.DiskFailing.At(node, "a write or fsync in %s has not returned for %s",
			where, phrase.RoundedDuration(time.Duration(d.StalledMs)*time.Millisecond)).
			Advise("%s", Remedies["disk_stalled"]), true
	case d.TotalBytes > 0 && (d.Full || d.FreeBytes < needed):
		f := finding.DiskFailing.At(node, "%s has %s free of %s, so produce requests are refused",
			where, phrase.RoundedSize(d.FreeBytes), phrase.RoundedSize(d.TotalBytes))
		if d.MinFreeBytes == 0 {
			return f, true
		}
		return f.Advise("%s. A node needs %s free (ottla.disk.free.min.bytes)",
			f.Advice, phrase.RoundedSize(d.MinFreeBytes)), true
	}
	return finding.Raised{}, false
}

func unreadableSecrets(r *report.Node) []finding.Raised {
	if r.UnreadableSecretCount == 0 {
		return nil
	}
	names := strings.Join(r.UnreadableSecrets, ", ")
	if more := r.UnreadableSecretCount - len(r.UnreadableSecrets); more > 0 {
		names += fmt.Sprintf(", and %d more", more)
	}
	return []finding.Raised{finding.SecretsUnreadable.At(r.ID,
		"node %d cannot use what was encrypted with another cluster secret: %s", r.ID, names)}
}

// coordinated says what is unavailable while a partition of an internal topic is not loaded.
var coordinated = map[string]string{
	"__consumer_offsets":  "its groups cannot rebalance or commit offsets",
	"__transaction_state": "its transactional producers cannot start or end transactions",
	"__share_group_state": "its share groups get no records",
	"__ottla_objects":     "its tiered topics cannot upload, and new leaders cannot read from the object store",
	"__ottla_schemas":     "the schema registry does not answer, and topics that check records accept no new schema ids",
}

// FailedCoordinators raises a finding for each partition that a coordinator cannot load.
func FailedCoordinators(node int32, failures []report.LoadFailure) (found []finding.Raised) {
	for _, f := range failures {
		name := phrase.PartitionName(f.Topic, f.Partition)
		found = append(found, finding.CoordinatorFailed.At(node, "the coordinator on node %d cannot load %s, so %s: %s",
			node, name, coordinated[f.Topic], f.Cause).On(name))
	}
	return found
}

func fullCoordinators(r *report.Node) (found []finding.Raised) {
	for _, m := range r.MemoryLimits {
		// Refusals begin near three quarters. Below half, memory has been freed or the limit raised since.
		if m.Refusals > 0 && m.UsedBytes >= m.LimitBytes/2 {
			found = append(found, finding.CoordinatorFull.At(r.ID, "node %d uses %s of the %s that %s allows, and has "+
				"refused %s for it since its start. Its log names refused ids",
				r.ID, phrase.RoundedSize(m.UsedBytes), phrase.RoundedSize(m.LimitBytes), m.Setting,
				phrase.Quantity(int(m.Refusals), "request")).Past(r.ID, m.Setting, m.Refusals))
		}
	}
	return found
}

func risks(r *report.Node) (found []finding.Raised) {
	for _, risk := range r.Risks {
		found = append(found, worded(finding.Kind(risk.Kind), r.ID, fmt.Sprintf("node %d %s", r.ID, risk.Message)))
	}
	return found
}

func recoveryNotices(r *report.Node) (found []finding.Raised) {
	for _, n := range r.RecoveryNotices {
		found = append(found, finding.RecoveryIncomplete.At(finding.NoNode, "%s", n.Message).MildIf(!n.Access))
	}
	return found
}

func trashFindings(r *report.Node) (found []finding.Raised) {
	if topic := r.Trash.Awaited; topic != "" {
		found = append(found, finding.TrashBlocking.At(r.ID, "a transaction cannot end, and blocks its producer, "+
			"because the deleted topic %s has an unavailable partition", topic))
	}
	if last := r.Trash.EarlyPurge; last != "" {
		f := finding.TrashPurged.At(finding.NoNode, "deleted topics were purged from the trash before their time")
		f.Detail = "last " + last
		found = append(found, f.Past(last))
	}
	return found
}
