package node

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/protocol/config"
)

// inheritRequest implements membership.Options.Inherit.
func (n *Node) inheritRequest(ctx context.Context, storeID string) (kmsg.Request, error) {
	if !n.static().Bool("remote.log.storage.system.enable") {
		n.Logger.Warn("completing the recovery without the object store, because remote.log.storage.system.enable is false")
		return decide.InheritNothingRequest()
	}
	n.Logger.Info("reading the old cluster's journal in the object store, to complete the recovery")
	m, damaged, err := n.storage.store.OldMetadata(ctx, storeID)
	if err != nil {
		return nil, fmt.Errorf("the first broker after a recovery must read in the object store which topics were "+
			"tiered: %w. To give up what was uploaded after the recovered metadata, start once with "+
			"remote.log.storage.system.enable=false", err)
	}
	if m == nil {
		return decide.InheritRequest(nil, 0)
	}
	old, gaps := m.Image, decide.JournalGaps{Damaged: damaged, Credentials: m.Secrets > 0}
	if m.Sealed() {
		if whole, err := m.Unseal(n.Secret); err == nil { // otherwise health reports the gap
			old, gaps.Credentials = whole, false
		}
	}
	return decide.InheritRequestFrom(n.id, old, int32(m.Generation), gaps)
}

// Relist implements storage.Cluster.
func (c storageCluster) Relist(ctx context.Context) error {
	req, err := decide.RelistRequest()
	if err != nil {
		return err
	}
	return awaitDecision(ctx, c.metadata, req)
}

// StopKeepingUnlisted implements storage.Cluster.
func (c storageCluster) StopKeepingUnlisted(ctx context.Context) error {
	return c.alterConfigs(ctx, kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: config.KeepUnlisted, Op: kmsg.IncrementalAlterConfigOpDelete},
		},
	})
}
