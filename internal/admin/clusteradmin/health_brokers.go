package clusteradmin

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/usageadmin"
	"ottla/internal/base/async"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/private"
)

// findingsCall allows for the three seconds that a broker may wait for others.
var findingsCall = admin.TaggedCall[finding.Answer]{
	Tag: private.FindingsTag, Timeout: 2 * admin.ReportTimeout,
	Ignored: errors.New("it runs a release before 1.0, so use that release's `ottla cluster health`"),
}

// askBrokers follows readLogDirs, and gets the reports and findings of the brokers that have answered that. A broker
// that has stepped aside may be unable to list its logs, and still give both.
func (l *layout) askBrokers(ctx context.Context, cl *kgo.Client) (found []finding.Raised) {
	answers, errs := make([]finding.Answer, len(l.brokers)), make([]error, len(l.brokers))
	async.Times(len(l.brokers), func(i int) {
		b := &l.brokers[i]
		if b.logDirs == nil && !(b.answers && l.marks[b.id] != nil) {
			return
		}
		ctx, cancel := l.bound(ctx, b.id)
		defer cancel()
		b.report.ID = b.id
		b.report.Read(ctx, cl.Broker(int(b.id)), false)
		switch {
		case b.report.Err != nil:
			errs[i] = b.report.Err
		case isStale(b.report): // it answers nothing else
			answers[i].Findings = health.FailingDisks(b.report.Report)
		default:
			answers[i], errs[i] = findingsCall.Send(ctx, cl.Broker(int(b.id)), struct{}{})
		}
	})
	for i := range l.brokers {
		b, err := &l.brokers[i], errs[i]
		found = append(found, answers[i].Findings...)
		switch {
		case b.logDirsErr != nil:
			found = append(found, finding.Unreachable.At(b.id,
				"node %d is registered as live but does not answer at %s: %v", b.id, b.address, b.logDirsErr))
		case errors.Is(err, admin.ErrNoReport): // Apache Kafka has no findings
		case err != nil && !errors.Is(err, kerr.ClusterAuthorizationFailed):
			found = append(found, finding.Unreachable.At(b.id, "node %d does not report its findings: %v", b.id, err))
		}
		if err != nil && b.report.Report != nil { // these need no further answer
			found = slices.Concat(found, health.FailingDisks(b.report.Report),
				health.FailedCoordinators(b.id, b.report.Report.LoadFailures))
		}
	}
	if slices.ContainsFunc(answers, func(a finding.Answer) bool { return a.ForAll }) {
		return found
	}
	return append(found, l.deriveSharedFindings(ctx, cl)...)
}

// reports returns those of the live brokers whose metadata is up to date.
func (l *layout) reports() (all []admin.NodeReport) {
	for _, b := range l.brokers {
		if b.live && b.report.Report != nil && !isStale(b.report) {
			all = append(all, b.report)
		}
	}
	return all
}

// blameClients puts the client that causes a finding into its advice. The node that raises it may have only followers,
// and so not know the client.
func blameClients(ctx context.Context, cl *kgo.Client, raised []finding.Raised) {
	read := sync.OnceValues(func() (*usageadmin.Usage, error) { return usageadmin.Read(ctx, cl) })
	for i, f := range raised {
		if (f.Kind != finding.DiskFilling && f.Kind != finding.ProducerIDsFull) || f.Name == "" {
			continue
		}
		usage, err := read()
		if err != nil {
			return // the kinds' own advice is to run `ottla top`, which gives the error
		}
		blame := usage.BlameProducerIDs(f.Name)
		if f.Kind == finding.DiskFilling {
			blame = usage.BlameWrites(f.Name, f.MaxWriteRate)
		}
		if blame != "" {
			raised[i].Advice = strings.TrimSuffix(blame, ".")
		}
	}
}
