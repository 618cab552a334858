package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/base/marker"
	"ottla/internal/feature"
	"ottla/internal/health"
	"ottla/internal/meta/drain"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/report"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

// This file gathers a node's findings, for clients and for the metric.

// findingsTimeout bounds the questions to other nodes.
const findingsTimeout = 3 * time.Second

// answerFindings serves private.FindingsTag. The client adds those of health.Cluster, from the metadata that its user
// may see.
func (r *reporter) answerFindings(_ struct{}, mayDescribe feature.DescribeCheck) (finding.Answer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), findingsTimeout)
	defer cancel()
	return r.raise(ctx, r.describe(mayDescribe), mayDescribe)
}

// raise returns the findings of the node and its features.
func (r *reporter) raise(
	ctx context.Context, own *report.Node, mayDescribe feature.DescribeCheck,
) (finding.Answer, error) {
	answer := finding.Answer{Findings: health.FailingDisks(own)}
	if own.Fitness.Stale {
		return answer, nil // only its disks are up to date
	}
	answer.Findings = slices.Concat(answer.Findings, r.stop.findings(own.ID), r.risks.findings(own.ID))
	if r.host.Replicas == nil {
		return answer, nil
	}
	limits, err := r.memoryLimits()
	if err != nil {
		return answer, err
	}
	hasFullDisk := slices.ContainsFunc(own.Disks, func(d report.Disk) bool { return d.Full })
	answer.Findings = slices.Concat(answer.Findings, health.FailedCoordinators(own.ID, own.LoadFailures),
		fullCoordinators(own.ID, limits), r.pauses.findings(r.host.Image(), hasFullDisk, mayDescribe),
		metadataFindings(own.ID, r.host.Image(), mayDescribe))
	answer.ForAll = r.host.Image().FirstUnfenced() == r.host.ID
	if time.Since(r.server.LastFull()) < time.Minute {
		answer.Findings = append(answer.Findings,
			finding.ConnectionsFull.At(own.ID, "broker %d has too many connections, and refuses new ones", own.ID))
	}
	if u := r.metrics.usage.LatestUnsupported(); u != nil && time.Since(u.At) < time.Hour {
		answer.Findings = append(answer.Findings, finding.UnsupportedRequest.At(own.ID,
			"client %q of user %q at %s has sent %s to broker %d, which is not supported",
			u.Client.ClientID, u.Client.User, u.Client.Address, u.Request(), own.ID))
	}
	if health.StalledDirectories(own) == "" { // the logs' locks may be held until the disk answers
		answer.Findings = append(answer.Findings, r.logFindings(mayDescribe)...)
	}
	ofFeatures := async.Map(r.features, func(f feature.Feature) []finding.Raised {
		if f.Findings == nil {
			return nil
		}
		return f.Findings(ctx, answer.ForAll, mayDescribe)
	})
	answer.Findings = append(answer.Findings, slices.Concat(ofFeatures...)...)
	return answer, nil
}

// maxNamedSecrets bounds the names in a finding about unreadable secrets.
const maxNamedSecrets = 50

// metadataFindings raises what recoveries have undone or could not check, and the secrets that the node cannot decrypt.
func metadataFindings(id int32, img *image.Image, mayDescribe feature.DescribeCheck) (found []finding.Raised) {
	for _, notice := range img.RecoveryNotices() {
		f := finding.RecoveryIncomplete.At(finding.NoNode, "%s", notice.Message(mayDescribe))
		found = append(found, f.MildIf(!notice.Access))
	}
	secrets := img.UnreadableSecrets(func(group string) bool {
		return mayDescribe(protocol.Resource{Type: protocol.ResourceGroup, Name: group})
	})
	if len(secrets) == 0 {
		return found
	}
	names := strings.Join(secrets[:min(len(secrets), maxNamedSecrets)], ", ")
	if more := len(secrets) - maxNamedSecrets; more > 0 {
		names += fmt.Sprintf(", and %d more", more)
	}
	return append(found, finding.SecretsUnreadable.At(id,
		"node %d cannot use what was encrypted with another cluster secret: %s", id, names))
}

func (r *reporter) logFindings(mayDescribe feature.DescribeCheck) []finding.Raised {
	id, now, dirs := int32(r.host.ID), time.Now(), r.host.Logs.DescribeLoaded()
	isShown := func(topic string) bool {
		return !trash.IsHiddenName(topic) && mayDescribe(protocol.Resource{Type: protocol.ResourceTopic, Name: topic})
	}
	found := append(health.OfRepairs(id, r.repairs()), r.growth.findings(id, now, r.host.Logs.Usage(), dirs, isShown)...)
	for _, tp := range r.host.Logs.RefusingProducers() {
		f := finding.ProducerIDsFull.SharedAt(id, "new producers of a topic that you may not describe are refused", "")
		if isShown(tp.Topic) {
			f.Fact = "new producers are refused, because topic " + tp.Topic + " has too many recent producer ids"
			f = f.On(tp.String()).About(tp.Topic)
		}
		found = append(found, f)
	}
	for tp, path := range r.host.Logs.InTheWay() {
		f := finding.DiskFailing.At(id, "%s takes no writes on node %d, which needs the name %s but did not create "+
			"what has it", tp, id, path)
		found = append(found, f.On(tp.String()).Advise("Move that elsewhere"))
	}
	if err := r.host.Replicas.RenameFailure(); err != nil {
		f := finding.DiskFailing.At(id, "deleted or restored topics are offline on node %d, which cannot rename their "+
			"directories", id)
		if errno, ok := errors.AsType[syscall.Errno](err); ok { // the rest may name a topic that the caller may not see
			f.Fact += ": " + errno.Error()
		}
		found = append(found, f.Advise("Remove the cause that the node logs. It tries again every few seconds"))
	}
	for _, d := range r.host.Replicas.PossibleDoubles() {
		if t := r.host.Image().TopicByID(d.Partition.ID); t != nil && now.Sub(d.At) < 24*time.Hour && isShown(t.Name) {
			tp := protocol.TopicPartition{Topic: t.Name, Partition: d.Partition.Partition}
			f := finding.PossibleDouble.At(id, "the batch at offset %d of %s, and its producer's next four at most, may "+
				"repeat records from before the topic was restored", d.Offset, tp)
			found = append(found, f.On(tp.String()).Past(tp, d.Offset))
		}
	}
	for _, d := range dirs {
		for _, l := range d.Logs {
			if l.Uncompacted != nil && !trash.IsHiddenName(l.Partition.Topic) {
				found = append(found, health.Uncompacted(id, l.Partition, l.Uncompacted, now))
			}
		}
	}
	return found
}

func (r *reporter) repairs() (all []health.Repair) {
	img := r.host.LiveImage()
	for _, repair := range r.host.Replicas.Repairs() {
		tp := repair.Partition
		if t := img.Topic(tp.Topic); t != nil && int(tp.Partition) < len(t.Partitions) {
			all = append(all, health.Repair{
				TopicPartition: tp, Alone: repair.Alone, Replicated: len(t.Partitions[tp.Partition].Replicas) > 1,
				Offline: repair.Offline, RecordsIntact: repair.RecordsIntact, Why: repair.Why,
			})
		}
	}
	return all
}

// clusterFindings raises what the metadata says. Only a broker itself knows why its replicas are out of sync, so each
// leaves those of the others out.
func (r *reporter) clusterFindings(ctx context.Context, own *report.Node) []finding.Raised {
	img := r.host.LiveImage()
	switch {
	case img.ClusterID() == "" || r.host.OutOfContact() > 0:
		return []finding.Raised{health.NoQuorum(nil)}
	case own.Fitness.Stale:
		return []finding.Raised{health.Stale(own)}
	}
	c := clusterOf(img)
	for i := range c.Brokers {
		if b := &c.Brokers[i]; b.ID == own.ID && b.Live {
			b.Report, b.Repairs = own, r.repairs()
		}
	}
	var err error
	if c.Quorum, err = r.describeQuorum(ctx); err != nil { // as in an election; a longer one is OutOfContact
		r.host.Logger.Debug("the findings lack the quorum's", "error", err)
	}
	return slices.DeleteFunc(c.Findings(time.Now()), func(f finding.Raised) bool {
		return f.Node != own.ID && (f.Kind == finding.CatchingUp || f.Kind == finding.Copying)
	})
}

func (r *reporter) describeQuorum(ctx context.Context) (*health.Quorum, error) {
	req := health.QuorumRequest()
	req.Version = req.MaxVersion()
	resp, err := async.AwaitResult(ctx, func(done func(kmsg.Response, error)) {
		r.host.Metadata.Submit(protocol.Itself, req, done)
	})
	if err != nil {
		return nil, err
	}
	return health.ReadQuorum(resp.(*kmsg.DescribeQuorumResponse))
}

func clusterOf(img *image.Image) *health.Cluster {
	c := &health.Cluster{ID: img.ClusterID(), Configs: img.Config(config.Broker, "")}
	c.Marks = health.NewestMarks(&report.Node{
		Fitness: report.Fitness{SteppedAside: steppedAside(img), MetadataOffset: int64(img.Offset())},
	})
	configs := config.Values{DynamicDefault: c.Configs}
	drained, leaving := drain.Drained(configs), drain.Decommissioned(configs)
	for _, b := range img.Brokers() {
		c.Brokers = append(c.Brokers, health.Broker{
			ID: int32(b.ID), Live: !b.Fenced,
			Drained: slices.Contains(drained, b.ID), Decommissioning: slices.Contains(leaving, b.ID),
		})
	}
	isNotable := func(id protocol.BrokerID) bool {
		b := img.Broker(id)
		return b == nil || b.Fenced || slices.Contains(leaving, id)
	}
	for t := range img.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if p.Leader == protocol.NoBroker || len(p.ISR) < len(p.Replicas) || slices.ContainsFunc(p.Replicas, isNotable) {
				c.Partitions = append(c.Partitions, partitionOf(protocol.TopicPartition{Topic: t.Name, Partition: int32(n)}, p))
			}
		}
	}
	return c
}

// partitionOf leaves out Eligible and LostOn, which change only the message.
func partitionOf(tp protocol.TopicPartition, p *image.Partition) health.Partition {
	numbers := func(ids []protocol.BrokerID) (all []int32) {
		for _, id := range ids {
			all = append(all, int32(id))
		}
		return all
	}
	state := health.Partition{TopicPartition: tp, Leader: int32(p.Leader), Replicas: numbers(p.Replicas), ISR: numbers(p.ISR)}
	if p.Reassignment != nil {
		state.Adding = numbers(p.Reassignment.Adding)
	}
	return state
}

// allFindings returns what this node knows of the findings that health shows a user with all rights.
func (r *reporter) allFindings() ([]finding.Finding, error) {
	ctx, cancel := context.WithTimeout(context.Background(), findingsTimeout)
	defer cancel()
	everything := func(protocol.Resource) bool { return true }
	own := r.describe(everything)
	var ofCluster []finding.Raised
	var asking sync.WaitGroup
	asking.Go(func() { ofCluster = r.clusterFindings(ctx, own) })
	answer, err := r.raise(ctx, own, everything)
	asking.Wait()
	if err != nil {
		return nil, err
	}
	dismissed := r.host.Image().Config(config.Broker, "")[marker.Dismissed]
	return finding.WithoutSetUp(finding.List(append(ofCluster, answer.Findings...), dismissed)), nil
}
