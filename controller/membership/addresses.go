package membership

import (
	"maps"
	"slices"
	"sync"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/client"
)

// addressBook locates controllers. The metadata image is the authority; the book fills the gaps of
// a node that has not caught up. It is safe for concurrent use.
type addressBook struct {
	mu       sync.Mutex
	learned  map[protocol.BrokerID]string // from seeds and Join responses
	senders  map[uint64]protocol.BrokerID // by raft id, for members that the image does not have yet
	leader   protocol.BrokerID            // the active controller when this node joined
	attempts int                          // calls of next
}

func newAddressBook() *addressBook {
	return &addressBook{
		learned: map[protocol.BrokerID]string{}, senders: map[uint64]protocol.BrokerID{}, leader: protocol.NoBroker,
	}
}

// registeredAddress is the address of a controller, which must have an endpoint.
func registeredAddress(c *image.Controller) string {
	return hostPort(c.Endpoints[0].Host, c.Endpoints[0].Port)
}

func (b *addressBook) learn(id protocol.BrokerID, address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.learned[id] = address
}

func (b *addressBook) learnLeader(id protocol.BrokerID, address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.leader, b.learned[id] = id, address
}

func (b *addressBook) learnSender(raftID uint64, id protocol.BrokerID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.senders[raftID] = id
}

// member locates the quorum member with a raft id.
func (b *addressBook) member(img *image.Image, raftID uint64) (client.Target, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range img.Controllers() {
		if c.RaftID == raftID && len(c.Endpoints) > 0 {
			return client.Target{Node: c.ID, Address: registeredAddress(c)}, true
		}
	}
	id, known := b.senders[raftID]
	to := client.Target{Node: id, Address: b.learned[id]}
	return to, known && to.Address != ""
}

// controllers locates the controllers of img or, if it has none, those learned while joining.
func (b *addressBook) controllers(img *image.Image) (all []client.Target) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range img.Controllers() {
		if len(c.Endpoints) > 0 {
			all = append(all, client.Target{Node: c.ID, Address: registeredAddress(c)})
		}
	}
	if len(all) > 0 {
		return all
	}
	for id, address := range b.learned {
		all = append(all, client.Target{Node: id, Address: address})
	}
	return all
}

// next guesses the active controller for a node that has not heard of one: first the node that
// assigned its id, then each known controller in turn.
//
// A second process of a node never hears of a leader, because the quorum talks to the first one.
// Asking around gets it a clear refusal. The first process may be the leader itself, so a node whose
// registered address is not its own also asks there, last.
func (b *addressBook) next(img *image.Image, self client.Target) (client.Target, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	known := maps.Clone(b.learned)
	for _, c := range img.Controllers() {
		if len(c.Endpoints) > 0 {
			known[c.ID] = registeredAddress(c)
		}
	}
	previous, registered := known[self.Node]
	delete(known, self.Node)
	ids := slices.Sorted(maps.Keys(known))
	if registered && previous != self.Address {
		ids, known[self.Node] = append(ids, self.Node), previous
	}
	if len(ids) == 0 {
		return client.Target{}, false
	}
	id := ids[(b.attempts+max(0, slices.Index(ids, b.leader)))%len(ids)]
	b.attempts++
	return client.Target{Node: id, Address: known[id]}, true
}
