package server

// This file reserves connection slots for the cluster's own nodes, so that clients cannot lock followers out.
//
// A node needs a connection before it can authenticate. The server therefore accepts up to Options.MaxPeers connections
// beyond the limits, on probation. They may send only small frames, and the Dispatcher answers only the handshake
// between nodes, after which it calls SetPeer. When there are too many, the oldest is closed: a real node authenticates
// at once, so an idle connection loses its place first.

import (
	"slices"
	"sync/atomic"
	"time"

	"ottla/protocol"
)

// maxOnProbation is how many connections may be on probation at a time.
const maxOnProbation = 64

// admission is the terms on which a connection was accepted.
type admission struct {
	slot        slot          // guarded by Server.mu
	onProbation atomic.Bool   // see Conn.OnProbation
	delay       time.Duration // see Options.ConnectDelay
	reserves    reserves      // belongs to the reader; see checkReserve
}

// slot says which limit a connection counts against.
type slot uint8

const (
	clientSlot slot = iota
	probationSlot
	peerSlot
	evictedSlot // none: it has lost its place on probation, and is being closed
)

// addOnProbation gives c a slot on probation, or fails with err. The caller closes the evicted connection, if any.
func (cs *connections) addOnProbation(c *Conn, err error) (evicted *Conn, _ error) {
	if len(cs.onProbation) > 0 && (len(cs.onProbation) >= maxOnProbation || cs.peerSlotsFull()) {
		evicted = cs.onProbation[0]
		cs.freeSlot(evicted)
		evicted.admission.slot = evictedSlot
	}
	if cs.peerSlotsFull() {
		return nil, err
	}
	c.admission.slot = probationSlot
	c.admission.onProbation.Store(true)
	cs.onProbation = append(cs.onProbation, c)
	return evicted, nil
}

func (cs *connections) peerSlotsFull() bool { return cs.peers+len(cs.onProbation) >= cs.maxPeers }

// promote moves c to a node's slot, or leaves it its client's slot if none is free. It fails if c has no slot.
func (cs *connections) promote(c *Conn) bool {
	_, open := cs.open[c]
	switch slot := c.admission.slot; {
	case !open || slot == evictedSlot:
		return false
	case slot == clientSlot && cs.peerSlotsFull():
		return true
	}
	cs.freeSlot(c)
	cs.peers++
	c.admission.slot = peerSlot
	return true
}

func (cs *connections) freeSlot(c *Conn) {
	switch c.admission.slot {
	case clientSlot:
		cs.clients--
		cs.perListener[c.listener]--
		if cs.perIP[c.ip]--; cs.perIP[c.ip] == 0 {
			delete(cs.perIP, c.ip)
		}
	case probationSlot:
		cs.onProbation = slices.DeleteFunc(cs.onProbation, func(other *Conn) bool { return other == c })
	case peerSlot:
		cs.peers--
	}
}

// SetPeer records that node n has authenticated. From then on the connection uses the slots, memory and frame limits of
// nodes. It returns false if the connection has lost its slot meanwhile and is being closed. Dispatch only.
func (c *Conn) SetPeer(n protocol.Node) bool {
	if s := c.server; s != nil {
		s.mu.Lock()
		ok := s.conns.promote(c)
		s.mu.Unlock()
		if !ok {
			return false
		}
	}
	c.admission.onProbation.Store(false)
	c.peer.Store(&n)
	return true
}

// OnProbation reports whether the connection is over the limits, and may do nothing but authenticate as a node.
func (c *Conn) OnProbation() bool { return c.admission.onProbation.Load() }
