package health

import (
	"cmp"
	"fmt"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
)

// FailingDisks raises the findings that a node's report shows even if the node is stale, or gives no other answer.
func FailingDisks(r *report.Node) (found []finding.Raised) {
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
