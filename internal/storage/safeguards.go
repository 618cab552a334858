package storage

// A broker applies its own static retention to the partitions that it leads. So a node that is new to a cluster with
// a store, or that a recovery has made its first, takes the retention that it leaves unset from the other brokers.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/record"
	"ottla/internal/base/retry"
	"ottla/internal/feature"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/safeguard"
	"ottla/protocol"
	"ottla/protocol/config"
)

// retentionTimeout is how long a store that does not answer delays the first start of a node that joins.
const retentionTimeout = 5 * time.Second

func safeguards(h *feature.Host) safeguard.Values {
	return safeguard.Of(h.Static().Static, h.Addresses.Listeners)
}

// CheckSafeguardsBeforeJoining refuses an empty node that lacks static safeguards of the restored cluster in its store.
// It must precede any contact with that cluster, whose quorum would otherwise wait for the refused node. If it cannot
// read the store, health reports that the brokers disagree.
func (s *Parts) CheckSafeguardsBeforeJoining(ctx context.Context) error {
	if s.Static().String(URLKey) == "" {
		return nil
	}
	b, err := bucket.Open(s.bucket)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, retentionTimeout)
	defer cancel()
	m, brokers, err := awaitJournaledBrokers(ctx, b)
	var latest prefix.Generation
	if err == nil {
		latest, _, err = prefix.Latest(ctx, b)
	}
	if err != nil {
		s.Logger.Debug("cannot compare this node's settings with those in the store", "error", err)
		return nil
	}
	// A restored node that starts together with this one has claimed the store, but has journaled nothing yet. A
	// recovery and a reclaim look the same, for the few seconds until they have journaled.
	justClaimed := latest > m.Generation
	if !m.Image.Restored() && !justClaimed {
		return nil
	}
	if lacking := safeguard.Lacking(s.Static(), safeguards(s.Host), brokers); len(lacking) > 0 {
		return fmt.Errorf("this node would keep less, or admit more, than the cluster that it joins: start it "+
			"with the static settings of the other nodes, including %s. To accept other values, set them explicitly",
			strings.Join(lacking, " "))
	}
	// No setting overrides the next refusal, so it applies only to the nodes that replace those that were lost.
	if !justClaimed && !decide.HasLostReplicas(m.Image) {
		return nil
	}
	if opened := safeguard.Opened(safeguards(s.Host), brokers); len(opened) > 0 {
		return fmt.Errorf("this node would admit more than the cluster that it joins: %s. Start it with the security "+
			"settings of the other nodes. To accept other values, restart it with them once it has joined",
			strings.Join(opened, "; "))
	}
	return nil
}

// AdoptRetentionAfterJoining must follow the first registration. The broker leads nothing yet that has records. If it
// fails, health reports that the brokers disagree.
func (s *Parts) AdoptRetentionAfterJoining(ctx context.Context) {
	if !s.Image().NeedsStore() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, retentionTimeout)
	defer cancel()
	if err := s.adoptRetention(ctx); err != nil {
		s.Logger.Warn("cannot compare this node's retention with that of the other brokers; see `ottla cluster health`",
			"error", err)
	}
}

// InheritAfterRecovery implements membership.Options.Inherit.
func (s *Parts) InheritAfterRecovery(ctx context.Context, storeID string) (kmsg.Request, error) {
	req, err := s.inheritRequest(ctx, storeID)
	if err != nil || !s.Static().Bool("remote.log.storage.system.enable") {
		return req, err
	}
	if err := s.adoptRetention(ctx); err != nil && !errors.Is(err, journal.ErrNoMetadata) {
		return nil, fmt.Errorf("take the old brokers' retention from the object store: %w", err)
	}
	return req, nil
}

// journaledBrokers returns the metadata in a store's journal, and the safeguards of its brokers.
func journaledBrokers(ctx context.Context, b bucket.Bucket) (*journal.Metadata, []config.Values, error) {
	v, err := journal.Open(ctx, b)
	if err != nil {
		return nil, nil, err
	}
	m, err := v.Metadata(ctx)
	if err != nil {
		return nil, nil, err
	}
	brokers := safeguard.OfBrokers(m.Image, v.Settings(m))
	for i := range brokers {
		brokers[i].DynamicDefault = nil // the journal's may be outdated, and the current ones apply to this broker too
	}
	return m, brokers, nil
}

// awaitJournaledBrokers is journaledBrokers, but waits while a restored node has journaled its metadata and not yet its
// settings.
func awaitJournaledBrokers(ctx context.Context, b bucket.Bucket) (*journal.Metadata, []config.Values, error) {
	for {
		m, brokers, err := journaledBrokers(ctx, b)
		if err != nil || len(brokers) > 0 || !m.Image.Restored() || m.Image.MetadataLevel() < record.LevelOfCustody {
			return m, brokers, err
		}
		if !retry.Sleep(ctx, 200*time.Millisecond) {
			return nil, nil, ctx.Err()
		}
	}
}

// adoptRetention sets the result of safeguard.Missed as dynamic configs of this broker.
func (s *Parts) adoptRetention(ctx context.Context) error {
	_, brokers, err := journaledBrokers(ctx, s.Store.Bucket)
	if err != nil {
		return err
	}
	missed := safeguard.Missed(s.Settings(), brokers)
	if len(missed) == 0 {
		return nil
	}
	own := kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(s.ID)),
	}
	for _, name := range slices.Sorted(maps.Keys(missed)) {
		own.Configs = append(own.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
			Name: name, Value: new(missed[name]),
		})
	}
	if err := s.AlterConfigs(ctx, protocol.Itself, own); err != nil {
		return err
	}
	s.Logger.Warn("this node lacks static settings by which other brokers keep more records, so it has taken them as "+
		"dynamic configs; to undo that, run `ottla config unset broker/"+own.ResourceName+" NAME`", "configs", missed)
	return nil
}

// inheritRequest tells the controller what the old cluster has left in the store.
func (s *Parts) inheritRequest(ctx context.Context, storeID string) (kmsg.Request, error) {
	if !s.Static().Bool("remote.log.storage.system.enable") {
		s.Logger.Warn("completing the recovery without the object store, because remote.log.storage.system.enable is false")
		return decide.InheritNothingRequest()
	}
	s.Logger.Info("reading the old cluster's journal in the object store, to complete the recovery")
	m, damaged, err := s.Store.oldMetadata(ctx, storeID)
	if err != nil {
		return nil, fmt.Errorf("the first broker after a recovery must read in the object store which topics were "+
			"tiered: %w. To give up what was uploaded after the recovered metadata, start once with "+
			"remote.log.storage.system.enable=false", err)
	}
	if m == nil {
		return decide.InheritRequest(protocol.NoBroker, nil, 0, decide.JournalGaps{})
	}
	old, gaps := m.Image, decide.JournalGaps{Damaged: damaged, Credentials: m.Secrets > 0}
	if m.Sealed() {
		if whole, err := m.Unseal(s.Secret); err == nil { // otherwise health reports the gap
			old, gaps.Credentials = whole, false
		}
	}
	return decide.InheritRequest(s.ID, old, int32(m.Generation), gaps)
}
