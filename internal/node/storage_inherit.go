package node

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
)

// inheritRequest implements membership.Options.Inherit.
func (n *Node) inheritRequest(ctx context.Context, storeID string) (kmsg.Request, error) {
	if !n.static().Bool("remote.log.storage.system.enable") {
		n.Logger.Warn("completing the recovery without the object store, because remote.log.storage.system.enable is false")
		return decide.InheritRequest(nil, 0)
	}
	n.Logger.Info("reading the old cluster's journal in the object store, to complete the recovery")
	old, generation, err := n.storage.store.OldMetadata(ctx, storeID)
	if err != nil {
		return nil, fmt.Errorf("the first broker after a recovery must read in the object store which topics were "+
			"tiered: %w. To give up what was uploaded after the recovered metadata, start once with "+
			"remote.log.storage.system.enable=false", err)
	}
	return decide.InheritRequest(old, int32(generation))
}
