package storageadmin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/storage/status"
)

// describeStores asks the brokers whose reports say that they have a store.
func describeStores(ctx context.Context, cl *kgo.Client, nodes []admin.NodeReport) []storageAnswer {
	var ids []int32
	for _, n := range nodes {
		if n.Report != nil && n.Report.HasStore {
			ids = append(ids, n.ID)
		}
	}
	return AskBrokers(ctx, cl, ids, status.Request{Op: status.Describe})
}

// StoreSummary is the size of what the brokers that have answered keep in the object store.
type StoreSummary struct {
	Bytes   int64
	Partial bool // a broker has not answered, or a leader does not know its partition's size
	Failing bool
}

// SummarizeStore returns nil if no broker among nodes describes a store.
func SummarizeStore(ctx context.Context, cl *kgo.Client, nodes []admin.NodeReport) *StoreSummary {
	answers := describeStores(ctx, cl, nodes)
	if !slices.ContainsFunc(answers, func(a storageAnswer) bool { return a.Broker != nil }) {
		return nil
	}
	s := &StoreSummary{Failing: slices.ContainsFunc(storageFindings(answers), func(f finding.Finding) bool {
		return !f.Notice && f.Kind != finding.TableCatalogFailing
	})}
	s.Partial = slices.ContainsFunc(nodes, func(n admin.NodeReport) bool {
		return n.Err != nil && !errors.Is(n.Err, admin.ErrFenced)
	})
	for _, a := range answers {
		if a.Broker == nil {
			s.Partial = true
			continue
		}
		for _, p := range a.Broker.Partitions {
			s.Bytes, s.Partial = s.Bytes+p.RemoteBytes, s.Partial || !p.Claimed
		}
		if swept := a.Broker.Diskless.Sweep; swept != nil {
			s.Bytes += swept.Bytes
		}
		for _, t := range a.Broker.Tables {
			s.Bytes, s.Partial = s.Bytes+t.Bytes, s.Partial || !t.Loaded && !t.Dropping
		}
	}
	return s
}

// statuses returns those of the brokers that have described a store.
func statuses(answers []storageAnswer) (all []health.Store) {
	for _, a := range answers {
		if a.Broker != nil {
			all = append(all, health.Store{Node: a.node, Broker: a.Broker})
		}
	}
	return all
}

// storageFindings returns one finding for each cause, the most severe first. It includes the dismissed ones.
func storageFindings(answers []storageAnswer) []finding.Finding {
	stores := statuses(answers)
	raised := health.AcrossStores(stores)
	for _, s := range stores {
		raised = append(raised, health.OfStore(s)...)
	}
	return finding.List(withoutEvents(raised), "")
}

// withoutEvents leaves out the advice to dismiss, which has no effect on a status.
func withoutEvents(raised []finding.Raised) []finding.Raised {
	for i := range raised {
		raised[i].Event = ""
	}
	return raised
}

// ReadStores returns the statuses of the brokers that have a store, and a finding for each that does not answer.
func ReadStores(ctx context.Context, cl *kgo.Client, nodes []admin.NodeReport) (_ []health.Store, silent []finding.Raised) {
	answers := describeStores(ctx, cl, nodes)
	for _, a := range answers {
		if a.err != nil && !errors.Is(a.err, kerr.ClusterAuthorizationFailed) {
			silent = append(silent,
				finding.Unreachable.At(a.node, "node %d does not report on the object store: %v", a.node, a.err))
		}
	}
	return statuses(answers), silent
}
