package membership

import (
	"maps"
	"slices"
	"sync"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/listener"
)

// addressBook locates controllers. The metadata image is the authority; the book fills the gaps of
// a node that has not caught up, and knows controllers that have moved since. It is safe for
// concurrent use.
type addressBook struct {
	route listener.Route // to controllers; it never changes

	mu       sync.Mutex
	learned  map[protocol.BrokerID]string // from seeds and Join responses
	senders  map[uint64]protocol.BrokerID // by raft id, for members that the image does not have yet
	leader   protocol.BrokerID            // the active controller when this node joined
	attempts int                          // calls of next
	moved    map[protocol.BrokerID]move
	hints    map[protocol.BrokerID][]string // unverified addresses, until the next search
}

// move says that a controller was found at another address than its registered one. It holds only
// while the image has that registered address.
type move struct{ registered, current string }

// maxHints bounds the unverified addresses of one controller.
const maxHints = 4

func newAddressBook(route listener.Route) *addressBook {
	return &addressBook{
		learned: map[protocol.BrokerID]string{}, senders: map[uint64]protocol.BrokerID{}, leader: protocol.NoBroker,
		moved: map[protocol.BrokerID]move{}, route: route,
	}
}

// registered is the address in the registration of a controller, which must have an endpoint.
func (b *addressBook) registered(c *image.Controller) string {
	return endpointAddress(pickControllerEndpoint(c.Endpoints, b.route))
}

// address is where c, which must have an endpoint, is to be dialed.
func (b *addressBook) address(c *image.Controller) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.addressLocked(c)
}

func (b *addressBook) addressLocked(c *image.Controller) string {
	registered := b.registered(c)
	if m, ok := b.moved[c.ID]; ok && m.registered == registered {
		return m.current
	}
	return registered
}

// setAddress records where c has answered, and reports whether that is a newly found move.
func (b *addressBook) setAddress(c *image.Controller, address string) (moved bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m := move{registered: b.registered(c), current: address}
	if m.current == m.registered {
		delete(b.moved, c.ID)
		return false
	}
	moved = b.moved[c.ID] != m
	b.moved[c.ID] = m
	return moved
}

func (b *addressBook) addHint(id protocol.BrokerID, address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.hints == nil {
		b.hints = map[protocol.BrokerID][]string{}
	}
	if len(b.hints[id]) < maxHints && !slices.Contains(b.hints[id], address) {
		b.hints[id] = append(b.hints[id], address)
	}
}

func (b *addressBook) takeHints() map[protocol.BrokerID][]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	hints := b.hints
	b.hints = nil
	return hints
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
			return client.Target{Node: c.ID, Address: b.addressLocked(c)}, true
		}
	}
	id, known := b.senders[raftID]
	to := client.Target{Node: id, Address: b.learned[id]}
	return to, known && to.Address != ""
}

// controllers locates the controllers of img. It adds those learned while joining if img has none, or
// if img is being replayed and may hold addresses of long ago.
func (b *addressBook) controllers(img *image.Image, replaying bool) (all []client.Target) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range img.Controllers() {
		if len(c.Endpoints) > 0 {
			all = append(all, client.Target{Node: c.ID, Address: b.addressLocked(c)})
		}
	}
	if len(all) > 0 && !replaying {
		return all
	}
	for id, address := range b.learned {
		if to := (client.Target{Node: id, Address: address}); !slices.Contains(all, to) {
			all = append(all, to)
		}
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
			known[c.ID] = b.addressLocked(c)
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
