package clusteradmin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/base/async"
	"ottla/internal/meta/report"
	"ottla/protocol"
)

// readReports follows readLogDirs, and asks the brokers that have answered that for their reports. A
// broker that has stepped aside may be unable to list its logs, and still give its report.
func (l *layout) readReports(ctx context.Context, cl *kgo.Client) []admin.NodeReport {
	nodes := make([]admin.NodeReport, len(l.brokers))
	async.Each(l.brokers, func(i int, b brokerState) {
		nodes[i].ID = b.id
		if b.logDirs != nil || (b.answers && l.marks[b.id] != nil) {
			ctx, cancel := l.marks.bound(ctx, b.id)
			defer cancel()
			nodes[i].Read(ctx, cl.Broker(int(b.id)), false)
		}
	})
	return nodes
}

// failingServices reports disks that take no writes, coordinators that cannot load, and dead letters
// that cannot be written.
func failingServices(nodes []admin.NodeReport) (findings []admin.Finding) {
	for _, n := range nodes {
		switch {
		case n.Report != nil:
			findings = append(findings, diskFindings(n.ID, n.Report)...)
			findings = append(findings, unreadableSecrets(n.ID, n.Report)...)
			findings = append(findings, serviceFindings(n.ID, n.Report)...)
			findings = append(findings, groupadmin.HeldQueueFindings(n.ID, n.Report)...)
			findings = append(findings, pausedWork(n.ID, n.Report)...)
		case n.Err != nil && !errors.Is(n.Err, admin.ErrNoReport) && !errors.Is(n.Err, kerr.ClusterAuthorizationFailed):
			findings = append(findings, admin.Finding{Kind: admin.KindUnreachable, Node: n.ID, Message: fmt.Sprintf(
				"node %d does not report on its coordinators and queues: %v", n.ID, n.Err)})
		}
	}
	return findings
}

func riskNotices(nodes []admin.NodeReport) (findings []admin.Finding) {
	for _, n := range nodes {
		if n.Report == nil {
			continue
		}
		for _, risk := range n.Report.Risks {
			message := fmt.Sprintf("node %d %s", n.ID, risk.Message)
			findings = append(findings, admin.Finding{Kind: risk.Kind, Node: n.ID, Notice: true, Message: message})
		}
	}
	return findings
}

func diskFindings(id int32, r *report.Node) (findings []admin.Finding) {
	for _, disk := range r.Disks {
		if d := subject(id).diagnoseDisk(disk, true); d.Status == StatusProblem {
			findings = append(findings, admin.Finding{Kind: admin.KindDiskFailing, Node: id, Message: d.Message + ". " + d.Advice})
		}
	}
	return findings
}

// coordinated says what is unavailable while a partition of an internal topic is not loaded.
var coordinated = map[string]string{
	"__consumer_offsets":  "its groups cannot rebalance or commit offsets",
	"__transaction_state": "its transactional producers cannot start or end transactions",
	"__share_group_state": "its share groups get no records",
	"__ottla_objects":     "its tiered topics cannot upload, and new leaders cannot read from the object store",
	"__ottla_schemas":     "the schema registry does not answer, and topics that check records accept no new schema ids",
}

func serviceFindings(id int32, r *report.Node) (findings []admin.Finding) {
	for _, f := range r.LoadFailures {
		name := protocol.TopicPartition{Topic: f.Topic, Partition: f.Partition}.String()
		findings = append(findings, admin.Finding{
			Kind: admin.KindCoordinatorFailed, Node: id, Partitions: []string{name},
			Message: fmt.Sprintf("the coordinator on node %d cannot load %s, so %s: %s. If the partition has another "+
				"in-sync replica, `ottla cluster drain %[1]d` lets that one try",
				id, name, coordinated[f.Topic], f.Cause),
		})
	}
	for _, m := range r.MemoryLimits {
		// Refusals begin near three quarters. Below half, memory has been freed or the limit raised since.
		if m.Refusals > 0 && m.UsedBytes >= m.LimitBytes/2 {
			findings = append(findings, admin.Finding{Kind: admin.KindCoordinatorFull, Node: id, Notice: true, Message: fmt.Sprintf(
				"node %d uses %s of the %s that %s allows, and has refused %s for it since its start. Its log names "+
					"refused ids. Stop the application that leaks ids, delete unused groups, or raise the setting",
				id, admin.RoundedSize(m.UsedBytes), admin.RoundedSize(m.LimitBytes), m.Setting,
				admin.Quantity(int(m.Refusals), "request"))})
		}
	}
	for _, f := range r.DeadLetterFailures {
		finding := admin.Finding{Kind: admin.KindDeadLettersFailing, Node: id}
		for _, partition := range f.Partitions {
			name := protocol.TopicPartition{Topic: f.Topic, Partition: partition}.String()
			finding.Partitions = append(finding.Partitions, name)
		}
		finding.Message = fmt.Sprintf("node %d cannot write the dead letters of share group %q for %s, and keeps "+
			"the records until it can: %s", id, f.Group, admin.Abbreviate(finding.Partitions), f.Cause)
		findings = append(findings, finding)
	}
	return findings
}
