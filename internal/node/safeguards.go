package node

// A broker applies its own static retention to the partitions that it leads. So a node that is new to a cluster with
// a store, or that a recovery has made its first, takes the retention that it leaves unset from the other brokers.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/storage/journal"
	"ottla/internal/storage/safeguard"
)

// retentionTimeout is how long a store that does not answer delays the first start of a node that joins.
const retentionTimeout = 5 * time.Second

func (n *Node) safeguards() safeguard.Values {
	return safeguard.Of(n.Properties, n.addresses.Listeners)
}

// adoptRetentionAfterJoining must follow the first registration. The broker leads nothing yet that has records. If it
// fails, health reports that the brokers disagree.
func (n *Node) adoptRetentionAfterJoining(ctx context.Context) {
	if n.storage == nil || !n.metadata.Image().NeedsStore() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, retentionTimeout)
	defer cancel()
	if err := n.adoptRetention(ctx); err != nil {
		n.Logger.Warn("cannot compare this node's retention with that of the other brokers; see `ottla cluster health`",
			"error", err)
	}
}

// inheritAfterRecovery implements membership.Options.Inherit.
func (n *Node) inheritAfterRecovery(ctx context.Context, storeID string) (kmsg.Request, error) {
	req, err := n.inheritRequest(ctx, storeID)
	if err != nil || !n.static().Bool("remote.log.storage.system.enable") {
		return req, err
	}
	if err := n.adoptRetention(ctx); err != nil && !errors.Is(err, journal.ErrNoMetadata) {
		return nil, fmt.Errorf("take the old brokers' retention from the object store: %w", err)
	}
	return req, nil
}

// adoptRetention sets the result of safeguard.Missed as dynamic configs of this broker.
func (n *Node) adoptRetention(ctx context.Context) error {
	v, err := journal.Open(ctx, n.storage.store.Bucket)
	if err != nil {
		return err
	}
	m, err := v.Metadata(ctx)
	if err != nil {
		return err
	}
	brokers := safeguard.OfBrokers(m.Image, v.Settings(m))
	for i := range brokers {
		brokers[i].DynamicDefault = nil // the journal's may be outdated, and the current ones apply to this broker too
	}
	missed := safeguard.Missed(n.configs.values(), brokers)
	if len(missed) == 0 {
		return nil
	}
	own := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: n.configs.broker,
	}
	for _, name := range slices.Sorted(maps.Keys(missed)) {
		own.Configs = append(own.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: name, Value: new(missed[name]),
		})
	}
	if err := (storageCluster{metadata: n.metadata}).alterConfigs(ctx, own); err != nil {
		return err
	}
	n.Logger.Warn("this node lacks static settings by which other brokers keep more records, so it has taken them as "+
		"dynamic configs; to undo that, run `ottla config unset broker/"+n.configs.broker+" NAME`", "configs", missed)
	return nil
}
