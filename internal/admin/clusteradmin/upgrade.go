package clusteradmin

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/phrase"
	"ottla/protocol"
)

// Finalization is the state of an upgrade. Its JSON form is the output of `ottla cluster finalize`.
type Finalization struct {
	// Features are those that wait for finalization or, with Finalized, those that it has raised.
	Features   []protocol.PendingFeature `json:"features"`
	HeldBackBy []int32                   `json:"held_back_by"` // nodes that run an older version
	// AutomaticAt is when the cluster finalizes by itself; nil if no such time is set.
	AutomaticAt *time.Time `json:"automatic_at"`
	Finalized   bool       `json:"finalized"`
}

// Finalize raises the feature levels to the highest that the nodes support. With dryRun the controller
// only validates the change. If nodes hold it back, Finalize returns both the state and an error.
func Finalize(ctx context.Context, cl *kgo.Client, dryRun bool) (*Finalization, error) {
	q, err := describeQuorum(ctx, cl)
	if err != nil {
		return nil, err
	}
	u := cmp.Or(q.facts.Upgrade, &protocol.Upgrade{})
	f := &Finalization{
		Features: append([]protocol.PendingFeature{}, u.Features...), HeldBackBy: append([]int32{}, u.Outdated...),
	}
	if u.FinalizeAtMs > 0 {
		f.AutomaticAt = new(time.UnixMilli(u.FinalizeAtMs).UTC().Truncate(time.Second))
	}
	switch {
	case len(f.Features) == 0:
		return f, nil
	case len(f.HeldBackBy) > 0:
		return f, fmt.Errorf("cannot finalize: an older version is registered for %s. Upgrade each node, or run "+
			"`ottla cluster decommission NODE-ID` for one that is gone for good", phrase.AllOfNodes(f.HeldBackBy))
	}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = dryRun
	update := kmsg.NewUpdateFeaturesRequestFeatureUpdate() // the controller adds the features that come with it
	update.Feature, update.MaxVersionLevel, update.UpgradeType = f.Features[0].Name, f.Features[0].Target, 1
	req.FeatureUpdates = append(req.FeatureUpdates, update)
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = admin.ErrorWithMessage(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot finalize: %w", err)
	}
	if !dryRun {
		f.Finalized, f.AutomaticAt = true, nil
	}
	return f, nil
}
