package clusteradmin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/controller/record"
	"ottla/internal/admin"
	"ottla/internal/base/marker"
	"ottla/internal/base/retry"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

// CheckHealth returns the cluster's problems, the most severe first, and then notices. Without
// a metadata quorum it reports only that and stalled disks, because all metadata is then out of date.
func CheckHealth(ctx context.Context, seeds admin.Seeds) ([]finding.Finding, error) {
	findings, err := checkWithSetUp(ctx, seeds)
	return finding.WithoutSetUp(findings), err
}

// checkWithSetUp is CheckHealth with the advice about the set-up.
func checkWithSetUp(ctx context.Context, seeds admin.Seeds) ([]finding.Finding, error) {
	raised, dismissed, err := survey(ctx, seeds)
	if admin.WasClosed(err) { // a broker closes its connections when it finds that its metadata is stale
		raised, dismissed, err = survey(ctx, seeds)
	}
	return finding.List(raised, dismissed), err
}

// survey collects the brokers' findings, and adds what takes a view from outside.
func survey(ctx context.Context, seeds admin.Seeds) (_ []finding.Raised, dismissed string, _ error) {
	entry, err := enter(ctx, seeds)
	if err != nil {
		return nil, "", err
	}
	defer entry.close()
	if isStale(entry.report) {
		return []finding.Raised{health.Stale(entry.report.Report).
			Advise("This check has reached no other broker; give --brokers the address of one")}, "", nil
	}
	quorum, err := checkQuorum(ctx, seeds, entry.probe)
	if err != nil || quorum.via == nil {
		return quorum.findings, "", err
	}
	via := quorum.via
	defer via.close()
	if !via.isBroker {
		if len(quorum.findings) > 0 {
			return quorum.findings, "", nil
		}
		return nil, "", fmt.Errorf("the metadata quorum has a leader, but the node at %s is only a controller and "+
			"cannot report on partitions; give --brokers the address of a broker", via.address)
	}
	l, err := readLayout(ctx, via.node)
	if err != nil {
		return nil, "", err
	}
	if err := l.readLost(ctx, via.node); err != nil {
		return nil, "", err
	}
	l.marks = newestMarks(entry.report)
	l.askFenced(ctx, seeds)
	l.readLogDirs(ctx, via.client)
	ofBrokers := l.askBrokers(ctx, via.client)
	l.marks = newestMarks(append(l.reports(), entry.report)...)
	ofCluster, err := l.clusterFindings(ctx, via, quorum.state)
	if err != nil {
		return nil, "", err
	}
	raised := l.marks.WithoutSymptoms(slices.Concat(quorum.findings, ofCluster, ofBrokers))
	blameClients(ctx, via.client, raised)
	return raised, l.defaults[marker.Dismissed], ctx.Err()
}

// clusterFindings follows askBrokers. q is nil for a cluster without a metadata quorum.
func (l *layout) clusterFindings(ctx context.Context, via *probe, q *Quorum) ([]finding.Raised, error) {
	c := l.forHealth()
	if q != nil {
		c.Quorum = &q.facts
	}
	if err := confirmSilentVoters(ctx, via.node, c); err != nil {
		return nil, err
	}
	if c.HasCopies() {
		c.Copies = l.sampleCopies(ctx, via.client)
	}
	return c.Findings(time.Now()), nil
}

func (l *layout) forHealth() *health.Cluster {
	c := &health.Cluster{ID: l.clusterID, Configs: l.defaults, Marks: l.marks}
	for _, b := range l.brokers {
		c.Brokers = append(c.Brokers, health.Broker{
			ID: b.id, Live: b.live, Drained: b.drained, Decommissioning: b.decommissioning,
			Report: b.report.Report, Repairs: l.repairsOn(&b),
		})
	}
	for _, p := range l.partitions {
		c.Partitions = append(c.Partitions, health.Partition{
			TopicPartition: p.TopicPartition, Leader: p.leader, Replicas: p.replicas, ISR: p.isr,
			Adding: p.adding, Eligible: p.eligible, LostOn: p.lastCopyOn,
		})
	}
	return c
}

// repairsOn returns the corrupt or unreadable replicas that a broker has reported to readLogDirs.
func (l *layout) repairsOn(b *brokerState) (all []health.Repair) {
	if b.logDirs == nil {
		return nil
	}
	for _, r := range handlers.Repairs(b.logDirs) {
		tp := protocol.TopicPartition{Topic: r.Topic, Partition: r.Partition}
		p := l.partition(tp)
		all = append(all, health.Repair{
			TopicPartition: tp, Alone: r.Alone, Replicated: p != nil && len(p.replicas) > 1, Offline: r.Offline, Why: r.Why,
		})
	}
	return all
}

// copySampleInterval separates the two readings of replica sizes.
const copySampleInterval = 2 * time.Second

// sampleCopies follows readLogDirs, and reads the sizes again. It returns nil if ctx ends.
func (l *layout) sampleCopies(ctx context.Context, cl *kgo.Client) *health.CopySample {
	if !retry.Sleep(ctx, copySampleInterval) {
		return nil
	}
	later := layout{brokers: slices.Clone(l.brokers), marks: l.marks}
	later.readLogDirs(ctx, cl)
	return &health.CopySample{Before: l.sizes(), After: later.sizes(), Elapsed: later.sizedAt.Sub(l.sizedAt)}
}

func (l *layout) sizes() health.ReplicaSizes {
	sizes := health.ReplicaSizes{}
	for _, b := range l.brokers {
		sizes[b.id] = map[protocol.TopicPartition]int64{}
		admin.EachReplica(b.logDirs, func(tp protocol.TopicPartition, replica *admin.ReplicaLog) {
			sizes[b.id][tp] = replica.Size
		})
	}
	return sizes
}

// AwaitHealthy repeats CheckHealth until it returns neither problems nor an error, or until timeout
// has passed, and returns the last result. A check that has begun runs to its end. Findings of the
// ignored kinds become notices.
func AwaitHealthy(
	ctx context.Context, seeds admin.Seeds, timeout time.Duration, ignored ...finding.Kind,
) ([]finding.Finding, error) {
	for deadline := time.Now().Add(timeout); ; {
		findings, err := CheckHealth(ctx, seeds)
		for i, f := range findings {
			findings[i].Notice = f.Notice || slices.Contains(ignored, f.Kind)
		}
		left := time.Until(deadline)
		if err == nil && finding.Problems(findings) == 0 || left <= 0 {
			return findings, err
		}
		if !retry.Sleep(ctx, min(admin.PollInterval, left)) {
			return nil, ctx.Err()
		}
	}
}

// Dismiss ends the past events of the given kinds that health reports at present, and returns their findings. The
// same event does not come back, but a further one does.
func Dismiss(ctx context.Context, seeds admin.Seeds, cl *kgo.Client, kinds []finding.Kind) ([]finding.Finding, error) {
	if err := requireDismissals(ctx, cl); err != nil {
		return nil, err
	}
	raised, dismissed, err := survey(ctx, seeds)
	if err != nil {
		return nil, err
	}
	all := finding.List(raised, dismissed)
	var ended []finding.Finding
	var events []string
	for _, kind := range kinds {
		before := len(ended)
		for _, f := range all {
			if f.Kind == kind && len(f.Events) > 0 {
				ended, events = append(ended, f), append(events, f.Events...)
			}
		}
		if len(ended) == before {
			return nil, nothingToDismiss(kind, all)
		}
	}
	return ended, alterClusterConfig(ctx, cl, kadm.AlterConfig{
		Name: marker.Dismissed, Value: new(finding.Dismiss(dismissed, events)),
	})
}

// requireDismissals refuses a cluster that can still go back to a release before 1.0, which would store the unknown
// config as a secret.
func requireDismissals(ctx context.Context, cl *kgo.Client) error {
	features, err := admin.DescribeFeatures(ctx, cl)
	isRecent := func(f admin.Feature) bool { return f.Name == record.Feature && f.Level >= record.LevelOfFitness }
	if err != nil || slices.ContainsFunc(features, isRecent) {
		return err
	}
	return fmt.Errorf("cannot dismiss findings below level %d of %s: upgrade all nodes, then run `ottla cluster finalize`",
		record.LevelOfFitness, record.Feature)
}

func nothingToDismiss(kind finding.Kind, all []finding.Finding) error {
	switch at := slices.IndexFunc(all, func(f finding.Finding) bool { return f.Kind == kind }); {
	case at >= 0:
		return fmt.Errorf("cannot dismiss %s, because it is no past event: %s", kind, all[at].Message)
	case !kind.IsKnown():
		return fmt.Errorf("%q is no kind of finding; `ottla cluster health --output json` shows the kinds", kind)
	}
	return fmt.Errorf("cannot dismiss %s, because health does not report it", kind)
}
