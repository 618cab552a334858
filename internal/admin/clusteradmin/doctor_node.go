package clusteradmin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/log"
)

// The thresholds of `ottla doctor`. docs/reference/health.md lists them.
const (
	fewDescriptors    = 4096
	nearLimit         = 0.8 // of descriptors and connections
	nearMemoryLimit   = 0.9
	lowSpaceShare     = 10       // a tenth of the file system
	lowSpaceBytes     = 10 << 30 // on a single node, a tenth of a large disk is still plenty
	sluggishFsync     = 10 * time.Millisecond
	slowFsync         = 50 * time.Millisecond
	minFsyncs         = 10 // fewer say nothing about the disk
	minRecentFsyncs   = 3  // a very slow disk completes few
	maxClockSkew      = time.Second
	certificateNotice = 30 * 24 * time.Hour
)

const raiseDescriptors = "Raise the limit with `ulimit -n 65536`, LimitNOFILE= (systemd) or --ulimit nofile= (Docker)"

// diagnoseReport checks the host of a node.
func diagnoseReport(r *report.Node, others peers) []Diagnosis {
	s := subject(r.ID)
	all := []Diagnosis{s.diagnoseDescriptors(r.Descriptors), s.diagnoseMemory(r.Memory), s.diagnoseNodeFsync(r, others)}
	for _, d := range r.Disks {
		all = append(all, s.diagnoseDisk(d, others.exist))
		if d.RoundTripSeconds > 0 && d.Offline == "" {
			all = append(all, s.diagnoseDiskKind(d))
		}
	}
	for _, c := range r.Certificates {
		all = append(all, s.diagnoseCertificate(c, r.Clock))
	}
	return all
}

func (s subject) diagnoseDescriptors(d report.Descriptors) Diagnosis {
	const raise = raiseDescriptors + ", and start the node with it"
	switch {
	case float64(d.Open) >= nearLimit*float64(d.Limit):
		return s.finds(checkDescriptors, StatusWarning, "%s uses %d of its %d file descriptors", s, d.Open, d.Limit).
			advise(raise)
	case d.Connections > 0 && float64(d.Connections) >= nearLimit*float64(d.MaxConnections):
		return s.finds(checkDescriptors, StatusWarning,
			"%s has %d connections, and its limit of open files allows %d", s, d.Connections, d.MaxConnections).
			advise(raise + ", or find the client that leaks connections")
	case d.Limit < fewDescriptors:
		return s.finds(checkDescriptors, StatusWarning,
			"%s has a limit of %d open files, which allows only %d client connections", s, d.Limit, d.MaxConnections).
			advise(raise)
	}
	return s.finds(checkDescriptors, StatusOK, "%s has a limit of %d open files", s, d.Limit)
}

func (s subject) diagnoseMemory(m report.Memory) Diagnosis {
	used := fmt.Sprintf("%s uses %s of memory", s, admin.RoundedSize(m.ResidentBytes))
	if m.LimitBytes == 0 {
		return s.finds(checkMemory, StatusOK, "%s", used)
	}
	d := s.finds(checkMemory, StatusOK, "%s, and its limit is %s", used, admin.RoundedSize(m.LimitBytes))
	if float64(m.ResidentBytes) >= nearMemoryLimit*float64(m.LimitBytes) {
		d.Status = StatusWarning
		return d.advise("Raise the limit before the kernel kills the node, or lower ottla.memory.budget.bytes")
	}
	return d
}

func (s subject) diagnoseDisk(d report.Disk, clustered bool) Diagnosis {
	where := fmt.Sprintf("%s on %s", d.Path, s)
	free := fmt.Sprintf("%s has %s free of %s", where, admin.RoundedSize(d.FreeBytes), admin.RoundedSize(d.TotalBytes))
	low := d.TotalBytes / lowSpaceShare
	if !clustered {
		low = min(low, lowSpaceBytes)
	}
	if f, fails := health.FailingDisk(int32(s), where, d); fails {
		return s.finds(checkDisk, StatusProblem, "%s", f.Fact).advise("%s", f.Advice)
	}
	switch {
	case d.TotalBytes == 0:
		return s.finds(checkDisk, StatusNotice, "the free space of %s is unknown", where)
	case d.FreeBytes < max(low, 2*d.MinFreeBytes):
		return s.finds(checkDisk, StatusWarning, "%s", free).
			advise("%s. Below %s the node refuses produce requests",
				finding.DiskFailing.Row().Advice, admin.RoundedSize(d.MinFreeBytes))
	}
	return s.finds(checkDisk, StatusOK, "%s", free)
}

// diagnoseDiskKind makes any disk but a local one a notice, so that it is shown also among several nodes.
func (s subject) diagnoseDiskKind(d report.Disk) Diagnosis {
	found := s.finds(checkDiskKind, StatusNotice, "%s on %s counts as %s: its smallest write takes %.2f ms",
		d.Path, s, d.Kind, d.RoundTripSeconds*1000)
	switch log.DiskKind(d.Kind) {
	case log.LocalDisk:
		found.Status = StatusOK
		return found
	case log.RemoteDisk:
		return found.advise("That is usual for a cloud volume. The node sends it fewer and larger requests")
	}
	return found.advise("The disk limits the producers. Give it more throughput and IOPS, or add a log directory")
}

// diagnoseNodeFsync puts the last seconds beside the last hour, whose median hides a disk that has just become slow.
func (s subject) diagnoseNodeFsync(r *report.Node, others peers) Diagnosis {
	d := s.diagnoseFsync(r.Fsync)
	present := health.SlowestDisk(r).Seconds
	if present == 0 && r.RecentFsync.Count >= minRecentFsyncs { // a single broker does not probe its disks
		present = r.RecentFsync.MedianSeconds
	}
	if present == 0 {
		return d
	}
	beside := ""
	if others.probe > 0 {
		beside = fmt.Sprintf(", and %s on its peers", health.Milliseconds(others.probe))
	}
	if present < slowFsync.Seconds() {
		d.Message += fmt.Sprintf("; in the last seconds %s%s", health.Milliseconds(present), beside)
		return d
	}
	d = s.finds(checkFsync, StatusWarning, "in the last seconds an fsync on %s took %s%s", s, health.Milliseconds(present), beside)
	if r.Fsync.Count >= minFsyncs {
		d.Message += fmt.Sprintf("; its median of the last hour is %s", health.Milliseconds(r.Fsync.MedianSeconds))
	}
	return d.advise("%s", health.Remedies["disk_slow"])
}

// diagnoseFsync goes by the median, because a few large fsyncs take long on any disk.
func (s subject) diagnoseFsync(l report.Latency) Diagnosis {
	if l.Count < minFsyncs {
		return s.finds(checkFsync, StatusOK, "%s has written too little in the last hour to rate its disk", s)
	}
	typical := time.Duration(l.MedianSeconds * float64(time.Second))
	d := s.finds(checkFsync, StatusOK, "an fsync on %s takes %.1f ms (median; 99th percentile %.1f ms)",
		s, l.MedianSeconds*1000, l.P99Seconds*1000)
	switch {
	case typical >= slowFsync:
		d.Status = StatusWarning
		return d.advise("Every write with acks=all waits that long. Use a faster disk or more IOPS, keep other " +
			"programs off it, or set ottla.durability=memory on replicated topics")
	case typical >= sluggishFsync:
		d.Status = StatusNotice
		return d.advise("That is usual for a hard disk or macOS. Producers that batch or pipeline hardly notice")
	}
	return d
}

func (s subject) diagnoseCertificate(c report.Certificate, now time.Time) Diagnosis {
	renew := "Replace its key store, as with `ottla security renew`. The node reloads it without a restart"
	what, date := fmt.Sprintf("the certificate of listener %s on %s", c.Listener, s), c.Expires.Format(time.DateOnly)
	refusing := "clients"
	if c.Authority != "" {
		what = fmt.Sprintf("the authority %q in the chain of listener %s on %s", c.Authority, c.Listener, s)
		renew = "Renew or replace the authority in the key stores and trust stores. Nodes reload them without a restart"
		refusing = "clients that check its dates"
	}
	switch left := c.Expires.Sub(now); {
	case left <= 0:
		return s.finds(checkCertificates, StatusProblem, "%s expired on %s, and %s refuse it", what, date, refusing).
			advise("%s", renew)
	case left < certificateNotice:
		return s.finds(checkCertificates, StatusWarning, "%s expires on %s, in less than %s",
			what, date, admin.Quantity(int(left.Hours())/24+1, "day")).advise("%s", renew)
	}
	return s.finds(checkCertificates, StatusOK, "%s is valid until %s", what, date)
}

// diagnoseClocks compares each node's clock with the median of all clocks, this host's included. A
// difference counts only beyond the errors of both measurements.
func diagnoseClocks(nodes []examined) (all []Diagnosis) {
	clocks := []admin.NodeReport{{ID: int32(thisHost)}}
	for _, n := range nodes {
		if n.Report != nil {
			clocks = append(clocks, n.NodeReport)
		}
	}
	if len(clocks) == 1 {
		return nil
	}
	median := clocks[1]
	if len(clocks) > 2 {
		median = slices.SortedFunc(slices.Values(clocks), func(a, b admin.NodeReport) int {
			return cmp.Compare(a.ClockOffset, b.ClockOffset)
		})[len(clocks)/2]
	}
	for _, c := range clocks {
		s, skew := subject(c.ID), c.ClockOffset-median.ClockOffset
		if skew.Abs() <= maxClockSkew+c.ClockError+median.ClockError {
			continue
		}
		status, direction := StatusWarning, "ahead of"
		if s == thisHost {
			status = StatusNotice
		}
		if skew < 0 {
			direction = "behind"
		}
		all = append(all, s.finds(checkClock, status, "the clock of %s is %s %s that of %s",
			s, admin.RoundedDuration(skew.Abs()), direction, subject(median.ID)).
			advise("Synchronize the clocks with NTP (chrony or systemd-timesyncd). Record timestamps, retention, "+
				"delayed records and the expiry of tokens depend on them"))
	}
	if all == nil {
		return []Diagnosis{wholeCluster.finds(checkClock, StatusOK, "the clocks agree within %s", maxClockSkew)}
	}
	return all
}

func diagnoseVersions(nodes []examined) []Diagnosis {
	running := map[string][]string{}
	for _, n := range nodes {
		if n.Report != nil {
			running[n.Report.Version] = append(running[n.Report.Version], subject(n.ID).String())
		}
	}
	var each []string
	for _, version := range slices.Sorted(maps.Keys(running)) {
		each = append(each, version+" on "+admin.Abbreviate(running[version]))
	}
	switch len(each) {
	case 0:
		return nil
	case 1:
		return []Diagnosis{wholeCluster.finds(checkVersion, StatusOK, "%s", each[0])}
	}
	return []Diagnosis{wholeCluster.finds(checkVersion, StatusNotice, "the versions differ: %s", strings.Join(each, "; ")).
		advise("Finish the rolling upgrade")}
}

// diagnoseStores checks where tiered topics and tables are. healthy says that the health check has found nothing.
func diagnoseStores(nodes []examined, healthy bool) (all []Diagnosis) {
	url := ""
	for _, n := range nodes {
		switch b := n.store; {
		case b == nil || !b.InUse:
		case b.Journal.Damage != "" && healthy: // the broker has looked after the health check
			all = append(all, subject(n.ID).finds(checkStorage, StatusProblem,
				"the journal of node %d is damaged: %s", n.ID, b.Journal.Damage).advise("Run `ottla storage flush`"))
		case b.DefaultDirectory && len(b.Partitions)+len(b.Tables) > 0:
			what := "tiered topics"
			if len(b.Partitions) == 0 {
				what = "Iceberg tables"
			}
			all = append(all, subject(n.ID).finds(checkStorage, StatusWarning,
				"node %d keeps %s in %s, beside its logs, which frees no space and is lost with that disk",
				n.ID, what, b.URL).advise("That is fine for development. Otherwise stop the node, copy the directory to "+
				"another disk or a bucket, and start the node with --storage URL"))
		default:
			url = b.URL
		}
	}
	if all == nil && healthy && url != "" {
		return []Diagnosis{wholeCluster.finds(checkStorage, StatusOK,
			"%s works, no upload is overdue, the journal is recent, and the background check has found no object missing", url)}
	}
	return all
}
