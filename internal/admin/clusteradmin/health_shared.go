package clusteradmin

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/mirror/api"
)

// deriveSharedFindings returns the findings that one broker raises for the whole cluster. It stands in for that
// broker when it has not answered.
func (l *layout) deriveSharedFindings(ctx context.Context, cl *kgo.Client) []finding.Raised {
	asked := l.reports()
	stores, silent := storageadmin.ReadStores(ctx, cl, asked)
	return slices.Concat(health.AcrossStores(stores), deriveFromMirrors(ctx, cl, asked), silent)
}

// deriveFromMirrors asks a broker whose report says that there are mirrors. The report takes the same permission.
func deriveFromMirrors(ctx context.Context, cl *kgo.Client, nodes []admin.NodeReport) (found []finding.Raised) {
	at := slices.IndexFunc(nodes, func(n admin.NodeReport) bool { return n.Report.HasMirrors })
	if at < 0 {
		return nil
	}
	resp, err := mirroradmin.AskMirror(ctx, cl.Broker(int(nodes[at].ID)), api.Request{Op: api.Describe})
	if err != nil {
		return []finding.Raised{health.UnknownMirrors(nodes[at].ID, err)}
	}
	for i := range resp.Mirrors {
		found = append(found, health.OfMirror(&resp.Mirrors[i])...)
	}
	return found
}
