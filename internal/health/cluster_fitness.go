package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/base/phrase"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/fitness"
	"ottla/internal/meta/report"
)

// Marks are the brokers that have stepped aside, by id.
type Marks map[int32]*report.SteppedAside

// NewestMarks believes the report with the newest metadata. A report may be nil.
func NewestMarks(reports ...*report.Node) Marks {
	var newest report.Fitness
	for _, r := range reports {
		if r != nil && r.Fitness.MetadataOffset > newest.MetadataOffset {
			newest = r.Fitness
		}
	}
	m := Marks{}
	for i, s := range newest.SteppedAside {
		m[s.Node] = &newest.SteppedAside[i]
	}
	for _, r := range reports {
		if r != nil && m.contradictsRecovery(r) {
			mark := *m[r.ID]
			mark.Recovering, mark.NoBetterPeers = false, true
			m[r.ID] = &mark
		}
	}
	return m
}

// contradictsRecovery reports whether a broker that is marked as recovering still measures itself as slow. An active
// controller of release 1.0 or earlier sets that mark as soon as the broker's peers are as slow.
func (m Marks) contradictsRecovery(own *report.Node) bool {
	mark := m[own.ID]
	if mark == nil || !mark.Recovering {
		return false
	}
	switch mark.Cause {
	case fitness.DiskSlow.String():
		return slices.ContainsFunc(own.Disks, func(d report.Disk) bool { return d.SteppedAside && d.Probe.Slow })
	case fitness.DiskStalled.String():
		return slices.ContainsFunc(own.Disks, isStalledDisk)
	case fitness.CPUStarved.String():
		return own.Fitness.CPUDelay.Slow
	case fitness.NetworkSlow.String():
		for _, other := range m {
			if other.Cause == mark.Cause && !other.Recovering && !other.NoBetterPeers {
				return false // a report has only the slowest link, which may lead to that broker
			}
		}
		return own.Fitness.RoundTripSeconds >= fitness.NetworkSlow.SlowLimit().Seconds()
	}
	return false
}

// WithoutSymptoms removes the findings that only follow from a broker's sickness, and would suggest other remedies.
func (m Marks) WithoutSymptoms(found []finding.Raised) []finding.Raised {
	symptoms := []finding.Kind{finding.Unreachable, finding.VoterDown, finding.CatchingUp}
	return slices.DeleteFunc(found, func(f finding.Raised) bool {
		return m[f.Node] != nil && slices.Contains(symptoms, f.Kind)
	})
}

// whyDown continues the fact that a broker is down, if that is known to have been sick.
func (c *Cluster) whyDown(id int32) (why string) {
	if mark := c.Marks[id]; mark != nil && !mark.Recovering {
		why = ". It had stepped aside, because " + mark.Reason
	}
	if b := c.broker(id); b != nil && b.Report != nil {
		why += ". Its process " + describeStale(b.Report)
	}
	return why
}

// steppedAside reports the live brokers that have. downBrokers reports the fenced ones.
func (c *Cluster) steppedAside(now time.Time) (found []finding.Raised) {
	for _, b := range c.Brokers {
		if mark := c.Marks[b.ID]; mark != nil && b.Live {
			found = append(found, describeSteppedAside(mark, b.Report, now))
		}
	}
	return found
}

// describeSteppedAside takes the broker's own report too, which may be nil.
func describeSteppedAside(mark *report.SteppedAside, own *report.Node, now time.Time) finding.Raised {
	f := finding.SteppedAside.At(mark.Node, "node %d stepped aside %s ago, because %s",
		mark.Node, phrase.RoundedDuration(now.Sub(mark.Since)), mark.Reason)
	if mark.Partial {
		marked := directories(own, func(d report.Disk) bool { return d.SteppedAside })
		f.Fact += ". That applies only to " + cmp.Or(marked, "some of its log directories")
	}
	var waiting []string
	if mark.Leads > 0 {
		waiting = append(waiting, phrase.Quantity(mark.Leads, "partition")+" that no other replica can lead")
	}
	if mark.Follows > 0 {
		waiting = append(waiting, phrase.Quantity(mark.Follows, "partition")+
			" whose ISR would fall below two or min.insync.replicas without it")
	}
	if len(waiting) > 0 && !mark.Recovering {
		f.Fact += ". Other replicas have taken over where they can, but writes are still slow or stuck for " +
			strings.Join(waiting, ", and for ")
	} else {
		f.Fact += ". Other replicas lead in its place, and writes do not wait for it"
	}
	if own != nil && own.Fitness.Stale {
		f.Fact += ". It " + refusesClients
	}
	switch remedy := Remedies[mark.Cause]; {
	case mark.Recovering:
		f.Advice = "It has recovered, and returns by itself if it stays well"
	case mark.NoBetterPeers:
		f.Fact += ". It is still slow, but so are its peers, and it will return to work because no better node is left"
		f.Advice = remedy + ", and the same on the other nodes"
	case remedy != "":
		f.Advice = remedy + "; it returns by itself once it has been well for a while"
	}
	return f
}

// StalledDirectories lists the log directories in which a write does not return. r may be nil.
func StalledDirectories(r *report.Node) string { return directories(r, isStalledDisk) }

// slowBrokers reports slow disks and CPUs whose brokers have not stepped aside, or are about to return.
func (c *Cluster) slowBrokers() (found []finding.Raised) {
	reports := slices.DeleteFunc(c.reports(), func(n *report.Node) bool {
		return c.Marks[n.ID] != nil && !c.Marks[n.ID].NoBetterPeers
	})
	for _, r := range resources {
		found = append(found, r.notices(reports)...)
	}
	return found
}

func (r resource) notices(reports []*report.Node) (found []finding.Raised) {
	var slow []*report.Node
	var slowFigures []string
	var quick []float64
	for _, n := range reports {
		switch f := r.figure(n); {
		case f.Slow:
			slow = append(slow, n)
			slowFigures = append(slowFigures, fmt.Sprintf("%s on node %d", Milliseconds(f.Seconds), n.ID))
		case f.Seconds > 0:
			quick = append(quick, f.Seconds)
		}
	}
	if len(slow) > 1 && len(slow) > len(quick) {
		return []finding.Raised{finding.Slow.At(finding.NoNode,
			"the cluster is at the limit of its %ss: %s %s. No node steps aside when most are slow",
			r.name, r.measure, phrase.Abbreviate(slowFigures)).Advise("%s, add nodes, or lower the load", r.advice)}
	}
	beside := ""
	if len(quick) > 0 {
		beside = fmt.Sprintf(", and %s on its peers", Milliseconds(Median(quick)))
	}
	for _, n := range slow {
		found = append(found, finding.Slow.At(n.ID, "node %d has a slow %s: %s %s%s. Writes wait for it, unless it "+
			"steps aside, which a node that is only busy does not", n.ID, r.name, r.measure,
			Milliseconds(r.figure(n).Seconds), beside).Advise("%s, or move load away from it", r.advice))
	}
	return found
}

const refusesClients = "cannot apply the newest metadata, so it refuses clients"

// describeStale continues a sentence that begins with "node N".
func describeStale(r *report.Node) string {
	cause := "Check whether the other nodes can reach it"
	if paths := directories(r, isStalledDisk); paths != "" {
		cause = fmt.Sprintf("A write or fsync in %s does not return. %s", paths, Remedies["disk_stalled"])
	} else if disk := SlowestDisk(r); disk.Slow {
		cause = fmt.Sprintf("Its disk is slow: an fsync in %s takes %s. %s",
			directories(r, func(d report.Disk) bool { return d.Probe.Slow }), Milliseconds(disk.Seconds), Remedies["disk_slow"])
	}
	if !r.Fitness.Stale {
		return "is running. " + cause
	}
	return fmt.Sprintf("is running, but %s. %s", refusesClients, cause)
}

func isStalledDisk(d report.Disk) bool { return d.StalledMs > 0 }

// Remedies are by fitness.Cause.
var Remedies = map[string]string{
	"disk_slow":    "Check the volume, its limits of IOPS and throughput, and other programs that use it",
	"disk_stalled": "Check the device or volume",
	"cpu_starved":  "Check its CPU limit, and other programs on its host",
	"network_slow": "Check its network",
	"unreachable":  "Check firewalls, and the address that it advertises to other brokers",
	"link_cut":     "Check firewalls and routes between these nodes",
}

// directories lists the paths that match. r may be nil.
func directories(r *report.Node, matches func(report.Disk) bool) string {
	if r == nil {
		return ""
	}
	var paths []string
	for _, d := range r.Disks {
		if matches(d) {
			paths = append(paths, d.Path)
		}
	}
	return strings.Join(paths, ", ")
}

// resource is something of which each broker reports a latency.
type resource struct {
	name    string
	measure string // a clause with a verb for the figure
	advice  string
	figure  func(*report.Node) report.Figure
}

var resources = []resource{
	{"disk", "an fsync takes", "Use faster disks or more IOPS", SlowestDisk},
	{"CPU", "the wait for a CPU is", "Provide more CPUs", func(r *report.Node) report.Figure { return r.Fitness.CPUDelay }},
}

// SlowestDisk returns the highest probe of a node's disks.
func SlowestDisk(r *report.Node) (slowest report.Figure) {
	for _, d := range r.Disks {
		slowest.Seconds = max(slowest.Seconds, d.Probe.Seconds)
		slowest.Slow = slowest.Slow || d.Probe.Slow
	}
	return slowest
}

// Median returns the lower median, so that one slow peer of two does not count. It is 0 without any values.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[(len(values)-1)/2]
}

// Milliseconds words a latency.
func Milliseconds(seconds float64) string { return fmt.Sprintf("%.1f ms", seconds*1000) }

// Stale is the finding about a node that cannot apply the metadata.
func Stale(r *report.Node) finding.Raised {
	return worded(finding.Isolated, r.ID, fmt.Sprintf("node %d %s", r.ID, describeStale(r)))
}
