package sim

import (
	"fmt"
	"time"

	"ottla/controller/image"
)

// This file has the nodes that restart at a new address. Registrations carry the address, and a node
// reaches another only at the one that it knows. The search of package membership does I/O, so a model
// of it stands in: like the real one it informs every node but the active controller.

const searchEvery = time.Second

// address is the host that the node registers.
func (n *node) address() string { return fmt.Sprintf("node-%d.%d", n.number, n.relocations) }

// relocate gives a node that is down a new address.
func (n *node) relocate() {
	n.s.cover.NewAddresses++
	n.relocations++
	n.s.say("%d moves to %s", n.number, n.address())
}

// relocateSome restarts one node at a new address, or all of them at once.
func (s *simulation) relocateSome() {
	one, all := s.someone(), s.dice.IntN(4) == 0
	for _, n := range s.nodes {
		if !all && n != one {
			continue
		}
		if n.up {
			n.crash(s.survival())
		}
		n.relocate()
	}
}

// hasAddressIn reports whether an image has the node's current address in its controller registration.
func (n *node) hasAddressIn(img *image.Image) bool {
	c := img.Controller(n.id)
	return c != nil && len(c.Endpoints) > 0 && c.Endpoints[0].Host == n.address()
}

// locates reports whether the node knows where to send raft messages for another.
func (n *node) locates(to *node) bool {
	if to.relocations == 0 {
		return true
	}
	c := n.controller
	return c.found[to] == to.relocations || to.hasAddressIn(c.machine.State())
}

// locatesBroker reports whether the node's image has the current address of another's broker.
func (n *node) locatesBroker(to *node) bool {
	if to.relocations == 0 {
		return true
	}
	b := n.controller.image.Broker(to.id)
	return b != nil && b.Host == to.address()
}

// search lets each node that does not lead find the moved nodes that it can reach.
func (s *simulation) search() {
	s.after(s.about(searchEvery/2)%searchEvery, s.search)
	for _, from := range s.nodes {
		if !from.up || from.controller.machine.Standing().Leads {
			continue
		}
		for _, to := range s.nodes {
			cut := s.net.cut[link{from.number, to.number}]+s.net.cut[link{to.number, from.number}] > 0
			if to != from && to.up && !cut && !from.locates(to) {
				s.cover.AddressesFound++
				from.controller.found[to] = to.relocations
			}
		}
	}
}

// addressesRegistered tells which moved node the metadata does not show at its address yet.
func (s *simulation) addressesRegistered() error {
	for _, n := range s.nodes {
		if n.relocations > 0 && !n.gone && !n.hasAddressIn(s.judge.images[s.judge.end()]) {
			return fmt.Errorf("node %d is not registered at %s", n.number, n.address())
		}
	}
	return nil
}
