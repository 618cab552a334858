package clusteradmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ottla/internal/admin"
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
	// avoided is the report of the sick node that answered first, if probe is another one.
	avoided admin.NodeReport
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
	if !isSick(e.report) {
		return e, nil
	}
	e.report.ID = e.report.Report.ID
	known := newestMarks(e.report)
	s.Addresses = nil
	for _, b := range first.peers {
		if b.NodeID != e.report.ID && known[b.NodeID] == nil {
			s.Addresses = append(s.Addresses, admin.JoinHostPort(b.Host, b.Port))
		}
	}
	if other, err := firstToAnswer(ctx, s); err == nil {
		first.close()
		e = entryPoint{probe: other, avoided: e.report}
		e.report.Read(ctx, other.node, false)
	}
	return e, nil
}

const refusesClients = "cannot apply the newest metadata, so it refuses clients"

func staleFinding(id int32) admin.Finding {
	return admin.Finding{Kind: admin.KindIsolated, Node: id, Message: fmt.Sprintf(
		"node %d is running, but %s. Other brokers have taken over from it. "+
			"Check its disk, and whether the other nodes can reach it", id, refusesClients)}
}

// sickBrokers reports the live brokers that have stepped aside or are stale. downBrokers reports the fenced ones.
func (l *layout) sickBrokers(nodes []admin.NodeReport, now time.Time) (findings []admin.Finding) {
	for _, n := range nodes {
		switch mark := l.marks[n.ID]; {
		case mark != nil && l.isLive(n.ID):
			findings = append(findings, admin.Finding{
				Kind: KindSteppedAside, Node: n.ID, Message: describeSteppedAside(mark, n, now),
			})
		case isStale(n):
			findings = append(findings, staleFinding(n.ID))
		}
	}
	return findings
}

// withReport adds the report of a node that could not be asked with the others.
func withReport(nodes []admin.NodeReport, extra admin.NodeReport) []admin.NodeReport {
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		if extra.Report != nil && n.ID == extra.ID && n.Report == nil {
			nodes[i] = extra
		}
	}
	return nodes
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
		add("That applies only to %s", cmp.Or(markedDirectories(own.Report), "some of its log directories"))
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

func markedDirectories(r *report.Node) string {
	if r == nil {
		return ""
	}
	var paths []string
	for _, d := range r.Disks {
		if d.SteppedAside {
			paths = append(paths, d.Path)
		}
	}
	return strings.Join(paths, ", ")
}

// beforeFencing continues the finding that a broker is down. It is empty unless the broker had stepped aside.
func (m marks) beforeFencing(id int32) string {
	mark := m[id]
	if mark == nil || mark.Recovering {
		return ""
	}
	return fmt.Sprintf("It had stepped aside, because %s, so it may still be running. %s. ",
		mark.Reason, cmp.Or(remedies[mark.Cause], "Check its host"))
}

// resource is something of which each broker reports a latency.
type resource struct {
	plural  string
	measure string // a clause with a verb for the figure
	advice  string
	figure  func(*report.Node) report.Figure
}

var resources = []resource{
	{"disks", "an fsync takes", "Use faster disks or more IOPS", slowestDisk},
	{"CPUs", "the wait for a CPU is", "Give it more CPUs", func(r *report.Node) report.Figure { return r.Fitness.CPUDelay }},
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
			"the cluster is at the limit of its %s: %s %s. No node steps aside when most are slow. "+
				"%s, add nodes, or lower the load", r.plural, r.measure, admin.Abbreviate(slowFigures), r.advice)}}
	}
	peers := ""
	if len(quick) > 0 {
		slices.Sort(quick)
		peers = fmt.Sprintf(", and %s on its peers", milliseconds(quick[len(quick)/2]))
	}
	for _, id := range slow {
		findings = append(findings, admin.Finding{Kind: KindSlow, Node: id, Notice: true, Message: fmt.Sprintf(
			"node %d is short of %s: %s %s%s. Writes wait for it. It has not stepped aside, because its load "+
				"explains that, its peers are not much quicker, half of the brokers have stepped aside already, or "+
				"ottla.step.aside.enable is false. %s, or move load away from it",
			id, r.plural, r.measure, milliseconds(figures[id]), peers, r.advice)})
	}
	return findings
}

func milliseconds(seconds float64) string { return fmt.Sprintf("%.1f ms", seconds*1000) }
