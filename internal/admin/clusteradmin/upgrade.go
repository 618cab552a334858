package clusteradmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
	"ottla/internal/admin"
	"ottla/internal/base/async"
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
	described, err := admin.DescribeEndpoints(ctx, cl, admin.BrokerEndpoints)
	if err != nil {
		return nil, err
	}
	var live []int32
	for _, b := range described.Brokers {
		if !b.IsFenced {
			live = append(live, b.NodeID)
		}
	}
	u, err := readUpgrade(ctx, cl, q, live)
	if err != nil {
		return nil, err
	}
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

// readUpgrade takes the state of the upgrade from the active controller's description of the quorum.
// The first release does not describe it, so without a description the live brokers are asked.
func readUpgrade(ctx context.Context, cl *kgo.Client, q *Quorum, live []int32) (*protocol.Upgrade, error) {
	if q.facts.Upgrade != nil {
		return q.facts.Upgrade, nil
	}
	u, err := askForUpgrade(ctx, cl, q, live)
	if err != nil {
		return nil, fmt.Errorf("describe the upgrade: %w", err)
	}
	return &u, nil
}

// askForUpgrade compares the levels that brokers support with the finalized one. It fails only if no
// broker answers.
func askForUpgrade(ctx context.Context, cl *kgo.Client, q *Quorum, ids []int32) (u protocol.Upgrade, _ error) {
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	formats, errs := make([]admin.Feature, len(ids)), make([]error, len(ids))
	async.Each(ids, func(i int, id int32) {
		var features []admin.Feature
		features, errs[i] = admin.DescribeFeatures(ctx, cl.Broker(int(id)))
		if at := slices.IndexFunc(features, func(f admin.Feature) bool { return f.Name == record.Feature }); at >= 0 {
			formats[i] = features[at]
		}
	})
	if !slices.Contains(errs, nil) {
		return u, errors.Join(errs...)
	}
	pending := protocol.PendingFeature{Name: record.Feature}
	for _, f := range formats {
		pending.Level, pending.Target = max(pending.Level, f.Level), max(pending.Target, f.Max)
	}
	// A controller that supports the target has described any upgrade to it: the brokers lag behind it.
	leader := slices.Index(ids, q.Leader)
	if pending.Target <= pending.Level || leader >= 0 && formats[leader].Max >= pending.Target {
		return u, nil
	}
	u.Features, u.Outdated = []protocol.PendingFeature{pending}, []int32{q.Leader}
	for i, f := range formats {
		if errs[i] == nil && f.Max < pending.Target && i != leader {
			u.Outdated = append(u.Outdated, ids[i])
		}
	}
	slices.Sort(u.Outdated)
	return u, nil
}
