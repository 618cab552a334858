package image

import (
	"ottla/protocol"
	"ottla/protocol/config"
)

// CutOff reports whether a broker cannot use the object store, although other brokers can.
func (i *Image) CutOff(id protocol.BrokerID) bool {
	b := i.Broker(id)
	return b != nil && b.CutOff
}

// CutOffFor reports whether a broker is cut off from the object store, and the leaders of t need that store.
func (i *Image) CutOffFor(t *Topic, id protocol.BrokerID) bool {
	if !i.CutOff(id) {
		return false
	}
	overrides := i.Config(config.Topic, t.Name)
	return t.Name == protocol.CatalogTopic || config.Tiered(overrides) ||
		config.TableMode(overrides) != config.TableDisabled
}

// FirstWithStore returns the broker that does the cluster's share of the work in the object store: the one with
// the lowest id that is neither fenced nor cut off, or else FirstUnfenced. A broker that has stepped aside comes last.
func (i *Image) FirstWithStore() protocol.BrokerID {
	hasStore := func(b *Broker) bool { return !b.Fenced && !b.CutOff }
	if id := i.FirstBroker(func(b *Broker) bool { return hasStore(b) && b.Unfit == nil }); id != protocol.NoBroker {
		return id
	}
	if id := i.FirstBroker(hasStore); id != protocol.NoBroker {
		return id
	}
	return i.FirstUnfenced()
}
