package quota

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
)

// Kind is what a quota is about.
type Kind uint8

const (
	ProducerBytes       Kind = iota // bytes of Produce requests in a second
	ConsumerBytes                   // bytes of Fetch answers in a second
	RequestPercentage               // of one processor's time, for the handling of requests
	ControllerMutations             // partitions created and deleted in a second, over the whole cluster
	ConnectionCreations             // connections accepted in a second
	kinds
)

// Keys are Kafka's names of the kinds.
var Keys = [kinds]string{
	ProducerBytes: "producer_byte_rate", ConsumerBytes: "consumer_byte_rate", RequestPercentage: "request_percentage",
	ControllerMutations: "controller_mutation_rate", ConnectionCreations: "connection_creation_rate",
}

// Values are the quotas of one entity by Kafka's names.
type Values map[string]float64

// Table is all quotas of a cluster. It never changes; nil is that of a cluster without any.
type Table struct {
	entities  map[Entity]Values
	addresses map[netip.Addr]float64 // those of entities with an address, by what that means: there are several ways to write one
	any       [kinds]bool
}

// Edit is a table under change.
type Edit struct {
	entities map[Entity]Values
	owned    map[Entity]bool // their values are copies already
}

// Edit begins a change of t, which stays as it is.
func (t *Table) Edit() *Edit {
	e := &Edit{entities: map[Entity]Values{}, owned: map[Entity]bool{}}
	if t != nil {
		e.entities = maps.Clone(t.entities)
	}
	return e
}

// Set sets one quota; nil: removes it.
func (c *Edit) Set(e Entity, key string, value *float64) {
	values := c.entities[e]
	if !c.owned[e] {
		c.owned[e] = true
		if values = maps.Clone(values); values == nil {
			values = Values{}
		}
	}
	if c.entities[e] = values; value != nil {
		values[key] = *value
		return
	}
	if delete(values, key); len(values) == 0 {
		delete(c.entities, e)
		delete(c.owned, e)
	}
}

// Table ends the change; nil if no quota is left.
func (c *Edit) Table() *Table {
	if len(c.entities) == 0 {
		return nil
	}
	next := &Table{entities: c.entities, addresses: map[netip.Addr]float64{}}
	for e, values := range next.entities {
		if limit, set := values[Keys[ConnectionCreations]]; set {
			if ip, err := netip.ParseAddr(e.IP.Name()); err == nil {
				next.addresses[ip.Unmap()] = limit
			}
		}
		for kind, key := range Keys {
			if _, set := values[key]; set {
				next.any[kind] = true
			}
		}
	}
	return next
}

// Of is the quotas of one entity itself; nil if it has none. Not to be modified.
func (t *Table) Of(e Entity) Values {
	if t == nil {
		return nil
	}
	return t.entities[e]
}

// Len is the number of entities that have quotas.
func (t *Table) Len() int {
	if t == nil {
		return 0
	}
	return len(t.entities)
}

// All goes through the entities in an order of its own that is always the same.
func (t *Table) All() iter.Seq2[Entity, Values] {
	return func(yield func(Entity, Values) bool) {
		if t == nil {
			return
		}
		for _, e := range slices.SortedFunc(maps.Keys(t.entities), Entity.compare) {
			if !yield(e, t.entities[e]) {
				return
			}
		}
	}
}

// Any tells whether anybody has a quota of that kind. It is all that a call costs where nobody has.
func (t *Table) Any(kind Kind) bool { return t != nil && t.any[kind] }

// Client is the most specific quota of a kind that a client has, and who shares it: of a user's quota all its client ids, of a client id's all users. False if it has none.
//
// A client without an id has its user's quotas only, as in Kafka.
func (t *Table) Client(kind Kind, user, clientID string) (limit float64, shared Entity, ok bool) {
	if !t.Any(kind) {
		return 0, Entity{}, false
	}
	key, u, c := Keys[kind], Named(user), Named(clientID)
	for _, try := range [...]struct{ quota, shared Entity }{
		{Entity{User: u, ClientID: c}, Entity{User: u, ClientID: c}},
		{Entity{User: u, ClientID: Default}, Entity{User: u, ClientID: c}},
		{Entity{User: u}, Entity{User: u}},
		{Entity{User: Default, ClientID: c}, Entity{User: u, ClientID: c}},
		{Entity{User: Default, ClientID: Default}, Entity{User: u, ClientID: c}},
		{Entity{User: Default}, Entity{User: u}},
		{Entity{ClientID: c}, Entity{ClientID: c}},
		{Entity{ClientID: Default}, Entity{ClientID: c}},
	} {
		if clientID == "" && try.quota.ClientID.Given() {
			continue
		}
		if limit, ok := t.entities[try.quota][key]; ok {
			return limit, try.shared, true
		}
	}
	return 0, Entity{}, false
}

// Address is how many connections an address may open in a second; false if it has no quota. Names of hosts are not looked up.
func (t *Table) Address(ip netip.Addr) (limit float64, ok bool) {
	if !t.Any(ConnectionCreations) {
		return 0, false
	}
	if limit, ok = t.addresses[ip.Unmap()]; !ok {
		limit, ok = t.entities[Entity{IP: Default}][Keys[ConnectionCreations]]
	}
	return limit, ok
}
