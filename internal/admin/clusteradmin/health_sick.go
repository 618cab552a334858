package clusteradmin

import (
	"context"
	"time"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
)

// sickTimeout bounds each wait for a broker that has stepped aside. The other brokers can say what is wrong with it.
const sickTimeout = time.Second

func newestMarks(nodes ...admin.NodeReport) health.Marks {
	reports := make([]*report.Node, len(nodes))
	for i, n := range nodes {
		reports[i] = n.Report
	}
	return health.NewestMarks(reports...)
}

// SteppedAside returns the mark of a broker according to the reports, or nil.
func SteppedAside(nodes []admin.NodeReport, id int32) *report.SteppedAside {
	return newestMarks(nodes...)[id]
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

// bound shortens the wait for a broker that has stepped aside.
func (l *layout) bound(ctx context.Context, id int32) (context.Context, context.CancelFunc) {
	if l.marks[id] == nil {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, sickTimeout)
}

// askFenced gets the reports of the fenced brokers that still run, and are stale or have a stalled disk.
func (l *layout) askFenced(ctx context.Context, s admin.Seeds) {
	ctx, cancel := context.WithTimeout(ctx, sickTimeout)
	defer cancel()
	async.Times(len(l.brokers), func(i int) {
		b := &l.brokers[i]
		if b.live {
			return
		}
		p, err := connect(ctx, s, b.address, sickTimeout)
		if err != nil {
			return // it is simply down
		}
		defer p.close()
		var n admin.NodeReport
		n.Read(ctx, p.node, false)
		if (isStale(n) || health.StalledDirectories(n.Report) != "") && n.Report.ID == b.id {
			b.report = n
		}
	})
}

// stalledDisks asks the nodes that have answered. A probe may be nil.
func stalledDisks(ctx context.Context, probes []*probe) (found []finding.Raised) {
	ctx, cancel := context.WithTimeout(ctx, sickTimeout)
	defer cancel()
	nodes := make([]admin.NodeReport, len(probes))
	async.Each(probes, func(i int, p *probe) {
		if p != nil {
			nodes[i].Read(ctx, p.node, false)
		}
	})
	for _, n := range nodes {
		if paths := health.StalledDirectories(n.Report); paths != "" {
			found = append(found, finding.DiskFailing.At(n.Report.ID, "node %d is running, but its disk is stalled: a "+
				"write or fsync in %s does not return. If it is a voter, the quorum may be waiting only for that disk",
				n.Report.ID, paths).Advise("%s", health.Remedies["disk_stalled"]))
		}
	}
	return found
}
