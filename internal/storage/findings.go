package storage

import (
	"context"
	"slices"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/health"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/fitness"
	"ottla/internal/storage/status"
)

// noTopic is no valid name, so a description of that topic has no partitions and no tables.
const noTopic = "-/-"

// findings is feature.Feature.Findings.
func (s *Service) findings(ctx context.Context, forAll bool) []finding.Raised {
	own := health.Store{Node: int32(s.o.Broker), Broker: s.describe("")}
	found := health.OfStore(own)
	if !forAll {
		return found
	}
	stores := s.describeAll(ctx, own, noTopic)
	if len(health.OtherCopyWriters(stores)) > 0 {
		stores = s.describeAll(ctx, own, "")
	}
	return append(found, health.AcrossStores(stores)...)
}

// describeAll leaves out the brokers that do not answer. Other findings report those.
func (s *Service) describeAll(ctx context.Context, own health.Store, topic string) []health.Store {
	stores := async.Map(s.o.Cluster.Image().Brokers(), func(b *image.Broker) health.Store {
		switch {
		case b.ID == s.o.Broker:
			return own
		case b.Fenced || b.Unfit.Burden() == fitness.Blocks:
			return health.Store{}
		}
		resp, err := s.o.Cluster.Ask(ctx, b.ID, status.Request{Op: status.Describe, Topic: topic})
		if err != nil {
			s.o.Logger.Debug("a broker does not describe its object store", "broker", b.ID, "error", err)
		}
		return health.Store{Node: int32(b.ID), Broker: resp.Broker}
	})
	return slices.DeleteFunc(stores, func(store health.Store) bool { return store.Broker == nil })
}
