package clusteradmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/meta/report"
)

// Kinds of Finding about sick brokers.
const (
	KindSteppedAside = "stepped_aside" // a broker is much slower than its peers or out of their reach
	KindSlow         = "slow"          // a notice: disks or CPUs are slow, and their brokers have not stepped aside
)

// sickTimeout bounds each wait for a broker that has stepped aside. The other brokers can say what is wrong with it.
const sickTimeout = time.Second

// marks are the brokers that have stepped aside, by id.
type marks map[int32]*report.SteppedAside

// newestMarks believes the report with the newest metadata.
func newestMarks(nodes ...admin.NodeReport) marks {
	var newest report.Fitness
	for _, n := range nodes {
		if n.Report != nil && n.Report.Fitness.MetadataOffset > newest.MetadataOffset {
			newest = n.Report.Fitness
		}
	}
	m := marks{}
	for i, s := range newest.SteppedAside {
		m[s.Node] = &newest.SteppedAside[i]
	}
	return m
}

// SteppedAside returns the mark of a broker according to the reports, or nil.
func SteppedAside(nodes []admin.NodeReport, id int32) *report.SteppedAside {
	return newestMarks(nodes...)[id]
}

// bound shortens the wait for a broker that has stepped aside.
func (m marks) bound(ctx context.Context, id int32) (context.Context, context.CancelFunc) {
	if m[id] == nil {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, sickTimeout)
}

// entryPoint is the node through which a check sees the cluster.
type entryPoint struct {
	*probe
	report admin.NodeReport
}

func isStale(n admin.NodeReport) bool { return n.Report != nil && n.Report.Fitness.Stale }

func isSick(n admin.NodeReport) bool {
	return isStale(n) || (n.Report != nil && newestMarks(n)[n.Report.ID] != nil)
}

// enter is firstToAnswer, except that it goes on from a sick node to one of the brokers that this knows of.
func enter(ctx context.Context, s admin.Seeds) (entryPoint, error) {
	first, err := firstToAnswer(ctx, s)
	if err != nil {
		return entryPoint{}, err
	}
	e := entryPoint{probe: first}
	e.report.Read(ctx, first.node, false)
	if !isSick(e.report) && !first.isStale { // the user may not be allowed to read the report
		return e, nil
	}
	known := newestMarks(e.report)
	s.Addresses = nil
	for _, b := range first.peers {
		address := admin.JoinHostPort(b.Host, b.Port)
		isFirst := address == first.address || (e.report.Report != nil && b.NodeID == e.report.Report.ID)
		if !isFirst && known[b.NodeID] == nil {
			s.Addresses = append(s.Addresses, address)
		}
	}
	if other, err := firstToAnswer(ctx, s); err == nil {
		first.close()
		e = entryPoint{probe: other}
		e.report.Read(ctx, other.node, false)
	}
	return e, nil
}

const refusesClients = "cannot apply the newest metadata, so it refuses clients"

// describeStale continues a sentence that begins with "node N".
func describeStale(r *report.Node) string {
	cause := "Check whether the other nodes can reach it"
	if paths := directories(r, isStalledDisk); paths != "" {
		cause = fmt.Sprintf("A write or fsync in %s does not return. %s", paths, remedies["disk_stalled"])
	} else if disk := slowestDisk(r); disk.Slow {
		cause = fmt.Sprintf("Its disk is slow: an fsync in %s takes %s. %s",
			directories(r, func(d report.Disk) bool { return d.Probe.Slow }), milliseconds(disk.Seconds), remedies["disk_slow"])
	}
	if !r.Fitness.Stale {
		return "is running. " + cause
	}
	return fmt.Sprintf("is running, but %s. %s", refusesClients, cause)
}

// askFenced returns the reports of the fenced brokers that still run, and are stale or have a stalled disk.
func (l *layout) askFenced(ctx context.Context, s admin.Seeds) map[int32]*report.Node {
	ctx, cancel := context.WithTimeout(ctx, sickTimeout)
	defer cancel()
	nodes := make([]admin.NodeReport, len(l.brokers))
	async.Each(l.brokers, func(i int, b brokerState) {
		if b.live {
			return
		}
		if p, err := connect(ctx, s, b.address, sickTimeout); err == nil {
			defer p.close()
			nodes[i].Read(ctx, p.node, false)
		}
	})
	running := map[int32]*report.Node{}
	for i, n := range nodes {
		isStalled := directories(n.Report, isStalledDisk) != ""
		if (isStale(n) || isStalled) && n.Report.ID == l.brokers[i].id {
			running[n.Report.ID] = n.Report
		}
	}
	return running
}

func isStalledDisk(d report.Disk) bool { return d.StalledMs > 0 }

// stalledDisks asks the nodes that have answered. A probe may be nil.
func stalledDisks(ctx context.Context, probes []*probe) (findings []admin.Finding) {
	ctx, cancel := context.WithTimeout(ctx, sickTimeout)
	defer cancel()
	nodes := make([]admin.NodeReport, len(probes))
	async.Each(probes, func(i int, p *probe) {
		if p != nil {
			nodes[i].Read(ctx, p.node, false)
		}
	})
	for _, n := range nodes {
		if paths := directories(n.Report, isStalledDisk); paths != "" {
			findings = append(findings, admin.Finding{Kind: admin.KindDiskFailing, Node: n.Report.ID, Message: fmt.Sprintf(
				"node %d is running, but its disk is stalled: a write or fsync in %s does not return. If it is a voter, "+
					"the quorum may be waiting only for that disk. %s", n.Report.ID, paths, remedies["disk_stalled"])})
		}
	}
	return findings
}

// whyDown continues the finding that a broker is down, if that is known to have been sick.
func (l *layout) whyDown(id int32) string {
	why := ""
	if mark := l.marks[id]; mark != nil && !mark.Recovering {
		why = fmt.Sprintf("It had stepped aside, because %s. ", mark.Reason)
	}
	if r := l.running[id]; r != nil {
		why += fmt.Sprintf("Its process %s. ", describeStale(r))
	}
	return why
}

// steppedAside reports the live brokers that have. downBrokers reports the fenced ones.
func (l *layout) steppedAside(nodes []admin.NodeReport, now time.Time) (findings []admin.Finding) {
	for _, n := range nodes {
		if mark := l.marks[n.ID]; mark != nil && l.isLive(n.ID) {
			findings = append(findings, admin.Finding{
				Kind: KindSteppedAside, Node: n.ID, Message: describeSteppedAside(mark, n, now),
			})
		}
	}
	return findings
}

// withoutSymptoms removes the findings that only follow from a broker's sickness, and would suggest other remedies.
func (m marks) withoutSymptoms(findings []admin.Finding) []admin.Finding {
	symptoms := []string{admin.KindUnreachable, admin.KindVoterDown, admin.KindCatchingUp}
	return slices.DeleteFunc(findings, func(f admin.Finding) bool {
		return m[f.Node] != nil && slices.Contains(symptoms, f.Kind)
	})
}

// remedies are by fitness.Cause.
var remedies = map[string]string{
	"disk_slow":    "Check the volume, its limits of IOPS and throughput, and other programs that use it",
	"disk_stalled": "Check the device or volume",
	"cpu_starved":  "Check its CPU limit, and other programs on its host",
	"network_slow": "Check its network",
	"unreachable":  "Check firewalls, and the address that it advertises to other brokers",
	"link_cut":     "Check firewalls and routes between these nodes",
}

// describeSteppedAside takes the broker's own report too, which may be missing.
func describeSteppedAside(mark *report.SteppedAside, own admin.NodeReport, now time.Time) string {
	sentences := []string{fmt.Sprintf("node %d stepped aside %s ago, because %s",
		mark.Node, admin.RoundedDuration(now.Sub(mark.Since)), mark.Reason)}
	add := func(format string, args ...any) { sentences = append(sentences, fmt.Sprintf(format, args...)) }

	if mark.Partial {
		marked := directories(own.Report, func(d report.Disk) bool { return d.SteppedAside })
		add("That applies only to %s", cmp.Or(marked, "some of its log directories"))
	}
	add("Other replicas lead in its place, and writes do not wait for it")
	var waiting []string
	if mark.Leads > 0 {
		waiting = append(waiting, admin.Quantity(mark.Leads, "partition")+" that no other replica can lead")
	}
	if mark.Follows > 0 {
		waiting = append(waiting, admin.Quantity(mark.Follows, "partition")+
			" whose ISR would fall below two or min.insync.replicas without it")
	}
	if len(waiting) > 0 && !mark.Recovering {
		sentences[len(sentences)-1] = "Other replicas have taken over where they can, but writes are still slow or " +
			"stuck for " + strings.Join(waiting, ", and for ")
	}
	if isStale(own) {
		add("It %s", refusesClients)
	}
	if mark.Recovering {
		add("It has recovered, and returns by itself if it stays well")
	} else {
		add("%s; it returns by itself once it has been well for a while", cmp.Or(remedies[mark.Cause], "Check its host"))
	}
	return strings.Join(sentences, ". ")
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
	{"disk", "an fsync takes", "Use faster disks or more IOPS", slowestDisk},
	{"CPU", "the wait for a CPU is", "Provide more CPUs", func(r *report.Node) report.Figure { return r.Fitness.CPUDelay }},
}

func slowestDisk(r *report.Node) (slowest report.Figure) {
	for _, d := range r.Disks {
		slowest.Seconds = max(slowest.Seconds, d.Probe.Seconds)
		slowest.Slow = slowest.Slow || d.Probe.Slow
	}
	return slowest
}

// slowBrokers reports slow disks and CPUs whose brokers have not stepped aside.
func (m marks) slowBrokers(nodes []admin.NodeReport) (findings []admin.Finding) {
	for _, r := range resources {
		findings = append(findings, r.notices(nodes, m)...)
	}
	return findings
}

func (r resource) notices(nodes []admin.NodeReport, m marks) (findings []admin.Finding) {
	var slow []int32
	var slowFigures []string
	var quick []float64
	figures := map[int32]float64{}
	for _, n := range nodes {
		if n.Report == nil || m[n.ID] != nil {
			continue
		}
		switch f := r.figure(n.Report); {
		case f.Slow:
			slow, figures[n.ID] = append(slow, n.ID), f.Seconds
			slowFigures = append(slowFigures, fmt.Sprintf("%s on node %d", milliseconds(f.Seconds), n.ID))
		case f.Seconds > 0:
			quick = append(quick, f.Seconds)
		}
	}
	switch {
	case len(slow) == 0:
		return nil
	case len(slow) > 1 && len(slow) > len(quick):
		return []admin.Finding{{Kind: KindSlow, Node: -1, Notice: true, Message: fmt.Sprintf(
			"the cluster is at the limit of its %ss: %s %s. No node steps aside when most are slow. "+
				"%s, add nodes, or lower the load", r.name, r.measure, admin.Abbreviate(slowFigures), r.advice)}}
	}
	beside := ""
	if len(quick) > 0 {
		beside = fmt.Sprintf(", and %s on its peers", milliseconds(median(quick)))
	}
	for _, id := range slow {
		findings = append(findings, admin.Finding{Kind: KindSlow, Node: id, Notice: true, Message: fmt.Sprintf(
			"node %d has a slow %s: %s %s%s. Writes wait for it. It steps aside within seconds, unless its load "+
				"explains the figure, its peers are not much quicker, half of the brokers have stepped aside already, "+
				"or ottla.step.aside.enable is false. %s, or move load away from it",
			id, r.name, r.measure, milliseconds(figures[id]), beside, r.advice)})
	}
	return findings
}

// median returns the lower median, so that one slow peer of two does not count. It is 0 without any values.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[(len(values)-1)/2]
}

func milliseconds(seconds float64) string { return fmt.Sprintf("%.1f ms", seconds*1000) }
