package clusteradmin

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
)

// coordinatorPatience is how long an operation runs before the brokers are asked about their coordinators.
const coordinatorPatience = 2 * time.Second

// WatchCoordinators explains an operation that takes long: it calls warn once for each of the first few
// partitions that a coordinator cannot load. warn is not called after stop has returned.
func WatchCoordinators(ctx context.Context, seeds admin.Seeds, warn func(message string)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		if retry.Sleep(ctx, coordinatorPatience) {
			const shown = 3
			findings := failedCoordinators(ctx, seeds)
			for _, f := range findings[:min(len(findings), shown)] {
				warn(f.Message)
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// failedCoordinators returns nothing if the brokers do not report: the operation has its own error. It
// uses a client of its own, because a request that waits holds up the others on its connection.
func failedCoordinators(ctx context.Context, s admin.Seeds) []finding.Finding {
	own := []kgo.Opt{kgo.SeedBrokers(s.Addresses...), kgo.WithContext(ctx)}
	cl, err := kgo.NewClient(slices.Concat(s.Options, own)...)
	if err != nil {
		return nil
	}
	defer cl.Close()
	reports, err := admin.ReadReports(ctx, cl, false)
	if err != nil {
		return nil
	}
	var raised []finding.Raised
	for _, n := range reports.Nodes {
		if n.Report != nil {
			raised = append(raised, health.FailedCoordinators(n.ID, n.Report.LoadFailures)...)
		}
	}
	return finding.List(raised, "")
}
