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
	"ottla/protocol"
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

// suspectTables tells all brokers, of which one is the committer, about the tables in which request has found damage.
func (s *Service) suspectTables(ctx context.Context, request status.Request, verified []status.VerifiedTable) {
	for _, t := range verified {
		if t.Damaged == 0 {
			continue
		}
		suspect := status.Request{Op: status.SuspectTable, Topic: t.Name, Deep: request.Deep, After: request.After}
		async.Each(s.o.Cluster.Image().Brokers(), func(_ int, b *image.Broker) {
			if b.Fenced {
				return
			}
			if err := s.tell(ctx, b.ID, suspect); err != nil {
				s.o.Logger.Warn("health may not report the damage of a table", "table", t.Name, "broker", b.ID, "error", err)
			}
		})
	}
}

// tell runs a command on any broker.
func (s *Service) tell(ctx context.Context, to protocol.BrokerID, r status.Request) (err error) {
	if to == s.o.Broker {
		_, err = s.run(ctx, r)
	} else {
		_, err = s.o.Cluster.Ask(ctx, to, r)
	}
	return err
}
