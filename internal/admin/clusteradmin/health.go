package clusteradmin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/base/retry"
	"ottla/internal/meta/report"
)

// CheckHealth returns the cluster's problems, the most severe first, and then notices. Without
// a metadata quorum it reports only that and stalled disks, because all metadata is then out of date.
func CheckHealth(ctx context.Context, seeds admin.Seeds) ([]admin.Finding, error) {
	findings, err := checkHealthOnce(ctx, seeds)
	if admin.WasClosed(err) { // a broker closes its connections when it finds that its metadata is stale
		return checkHealthOnce(ctx, seeds)
	}
	return findings, err
}

func checkHealthOnce(ctx context.Context, seeds admin.Seeds) ([]admin.Finding, error) {
	entry, err := enter(ctx, seeds)
	if err != nil {
		return nil, err
	}
	defer entry.close()
	if isStale(entry.report) {
		r := entry.report.Report
		return []admin.Finding{{Kind: admin.KindIsolated, Node: r.ID, Message: fmt.Sprintf(
			"node %d %s. This check has reached no other broker; give --brokers the address of one",
			r.ID, describeStale(r))}}, nil
	}
	quorum, err := checkQuorum(ctx, seeds, entry.probe)
	if err != nil || quorum.via == nil {
		return quorum.findings, err
	}
	via := quorum.via
	defer via.close()
	if !via.isBroker {
		if len(quorum.findings) > 0 {
			return quorum.findings, nil
		}
		return nil, fmt.Errorf("the metadata quorum has a leader, but the node at %s is only a controller and cannot "+
			"report on partitions; give --brokers the address of a broker", via.address)
	}
	l, err := readLayout(ctx, via.node)
	if err != nil {
		return nil, err
	}
	l.marks = newestMarks(entry.report)
	voters, err := l.silentVoters(ctx, via.node, quorum.state)
	if err != nil {
		return nil, err
	}
	if err := l.readLost(ctx, via.node); err != nil {
		return nil, err
	}
	l.running = l.askFenced(ctx, seeds)
	l.readLogDirs(ctx, via.client)
	reports := l.readReports(ctx, via.client)
	l.marks = newestMarks(append(reports, entry.report)...)
	work, err := quorum.state.plannedWork()
	if err != nil {
		return nil, err
	}
	copies, err := l.outOfSyncReplicas(ctx, via.client, balancedPartitions(work))
	if err != nil {
		return nil, err
	}
	upgrade, err := l.pendingUpgrade(ctx, via.client, quorum.state, reports)
	if err != nil {
		return nil, err
	}
	sick := l.steppedAside(reports, time.Now())
	// Of a stale broker's report, only the disks are up to date.
	for i, n := range reports {
		if isStale(n) {
			reports[i].Report = &report.Node{ID: n.ID, Disks: n.Report.Disks}
		}
	}
	return withPlannedWork(l.marks.withoutSymptoms(slices.Concat(
		quorum.findings, l.bootstrappedTwice(), l.secondClusters(), l.runningOldNodes(),
		l.offlinePartitions(), sick, l.downBrokers(quorum.state), voters, changingVoters(quorum.state),
		joiningNodes(quorum.state), fullMetadata(quorum.state),
		l.unreachableBrokers(), l.corruptReplicas(), failingServices(reports), groupadmin.QueueProblems(reports),
		storageadmin.StorageHealth(storageadmin.DescribeStores(ctx, via.client, reports)),
		copies, l.failedCompactions(time.Now()), l.drainedBrokers(),
		mirrorHealth(ctx, via.client, reports), l.stoppedOldNodes(), recoveryNotices(reports), riskNotices(reports),
		blockingTrash(reports), trashNotices(reports),
		storageadmin.TopicRestoreHealth(reports), l.marks.slowBrokers(reports), l.leftoverMarks(), upgrade,
	)), withReportedGrowth(work, reports)), ctx.Err()
}

// AwaitHealthy repeats CheckHealth until it returns neither problems nor an error, or until timeout
// has passed, and returns the last result. A check that has begun runs to its end. Findings of the
// ignored kinds become notices.
func AwaitHealthy(ctx context.Context, seeds admin.Seeds, timeout time.Duration, ignored ...string) ([]admin.Finding, error) {
	for deadline := time.Now().Add(timeout); ; {
		findings, err := CheckHealth(ctx, seeds)
		for i, f := range findings {
			findings[i].Notice = f.Notice || slices.Contains(ignored, f.Kind)
		}
		left := time.Until(deadline)
		if err == nil && admin.Problems(findings) == 0 || left <= 0 {
			return findings, err
		}
		if !retry.Sleep(ctx, min(admin.PollInterval, left)) {
			return nil, ctx.Err()
		}
	}
}

func (l *layout) offlinePartitions() (findings []admin.Finding) {
	for i := range l.partitions {
		p := &l.partitions[i]
		if p.leader >= 0 {
			continue
		}
		if len(p.lostOn) > 0 {
			findings = append(findings, p.lostFinding())
			continue
		}
		candidates := p.isr
		if len(candidates) == 0 {
			candidates = p.replicas
		}
		findings = append(findings, admin.Finding{
			Kind: admin.KindUnavailable, Node: -1, Partitions: []string{p.String()},
			Message: fmt.Sprintf("%s is offline: it has no leader, so it cannot be written or read. "+
				"Bring back a replica that has all its records, on %s", p, admin.AnyOfNodes(candidates)) +
				cmp.Or(l.offlineSinceRecovery(p), l.offlineSinceRemoval(p)),
		})
	}
	return findings
}

// downBrokers reports fenced brokers, and unregistered ones that are still assigned replicas.
// q is nil for a cluster without a metadata quorum.
func (l *layout) downBrokers(q *Quorum) (findings []admin.Finding) {
	down := map[int32][]string{}
	for _, b := range l.brokers {
		if !b.live {
			down[b.id] = nil
		}
	}
	for i := range l.partitions {
		for _, id := range l.partitions[i].replicas {
			if !l.isLive(id) {
				down[id] = append(down[id], l.partitions[i].String())
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(down)) {
		message := fmt.Sprintf("node %d is down", id)
		if names := down[id]; len(names) > 0 {
			message += fmt.Sprintf(", which leaves %s under-replicated: %s",
				admin.Quantity(len(names), "partition"), admin.Abbreviate(names))
		}
		if q != nil && q.voter(id) != nil {
			message += fmt.Sprintf(". It is one of the metadata quorum's %d voters", len(q.Voters))
		}
		f := admin.Finding{Kind: admin.KindDown, Node: id, Partitions: down[id], Message: message + ". "}
		f.Message += l.whyDown(id)
		switch {
		case l.lostInRecovery(id):
			f = l.withRecoveryAdvice(f)
		case l.running[id] != nil:
			f = q.withRebuildAdvice(f, "Repair its disk or network")
		default:
			f = q.withRebuildAdvice(f, "Restart it")
		}
		findings = append(findings, f)
	}
	return findings
}

func (l *layout) unreachableBrokers() (findings []admin.Finding) {
	for _, b := range l.brokers {
		if b.logDirsErr != nil {
			findings = append(findings, admin.Finding{Kind: admin.KindUnreachable, Node: b.id, Message: fmt.Sprintf(
				"node %d is registered as live but does not answer at %s: %v. "+
					"Check that it is running and that clients can reach its advertised address",
				b.id, b.address, b.logDirsErr)})
		}
	}
	return findings
}

func (l *layout) drainedBrokers() (findings []admin.Finding) {
	for _, b := range l.brokers {
		switch {
		case b.decommissioning:
			replicas, _ := l.countOn(b.id)
			findings = append(findings, admin.Finding{Kind: admin.KindDecommissioned, Node: b.id, Message: fmt.Sprintf(
				"node %d is being decommissioned and holds %s. "+
					"Finish with `ottla cluster decommission %[1]d`, or cancel with `ottla cluster drain --end %[1]d`",
				b.id, admin.Quantity(replicas, "replica"))})
		case b.drained:
			findings = append(findings, admin.Finding{Kind: admin.KindDrained, Node: b.id, Message: fmt.Sprintf(
				"node %d is drained: it gets no leaderships and no new replicas. "+
					"Return it to service with `ottla cluster drain --end %[1]d`", b.id)})
		}
	}
	return findings
}

// leftoverMarks reports the decommissions that have done everything but remove their mark.
func (l *layout) leftoverMarks() (findings []admin.Finding) {
	for listed := range strings.SplitSeq(l.defaults[decommissionedConfig], ",") {
		parsed, err := strconv.ParseInt(listed, 10, 32)
		if err != nil {
			continue // the list is empty
		}
		id := int32(parsed)
		if replicas, _ := l.countOn(id); replicas > 0 || l.broker(id) != nil {
			continue
		}
		message := fmt.Sprintf("node %d is not registered as a broker, but is still marked as decommissioned, so a node "+
			"with this id gets no replicas. To remove the mark, run `ottla cluster drain --end %[1]d`", id)
		findings = append(findings, admin.Finding{Kind: admin.KindDecommissioned, Node: id, Notice: true, Message: message})
	}
	return findings
}
