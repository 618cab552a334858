package handlers

// Catalog (key 10007), Registry (10008) and ShareGroups (10011), version 0: the calls that version 1 relays
// (10009_relay.go), as a plain request and response. Only nodes of the cluster may make them. The features define
// both bodies; an empty response means that the call failed or timed out.

import (
	"time"

	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// Catalog answers other brokers' calls about the objects of tiered partitions.
type Catalog interface {
	// Serve keeps nothing of body. Unless it finds body malformed, it calls done once, from any
	// goroutine and possibly before it returns.
	Serve(body []byte, done func(response []byte)) error
}

// catalogTimeout is short, because the later calls of a connection wait behind this one.
const catalogTimeout = 5 * time.Second

func hasCatalog(o *Options) bool     { return o.Nodes != nil && o.Nodes.Catalog != nil }
func hasRegistry(o *Options) bool    { return o.Nodes != nil && o.Registry != nil }
func hasShareGroups(o *Options) bool { return o.Nodes != nil && o.Nodes.ShareGroups != nil }

func (h *Handlers) orderedOrRelayed(row *row, c *server.Call) {
	if c.Version >= peer.RelayedVersion {
		h.relay(row, c)
		return
	}
	timeout, release := catalogTimeout, func() {}
	parked := &awaited[[]byte]{write: func(c *server.Call, response []byte, err error) {
		c.Reply.SetError(protocol.ErrorCode(err))
		c.Reply.SetBuf(append(c.Reply.Buf(), response...))
		release()
	}}
	var err error
	switch c.Key {
	case peer.KeyCatalog:
		err = h.Nodes.Catalog.Serve(c.Body, parked.calledWith)
	case peer.KeyShareGroups:
		err = h.Nodes.ShareGroups(c.Body, parked.calledWith)
	case peer.KeyRegistry:
		timeout = defaultTimeout
		release = h.Registry.StartForwarded(c.Body, parked.calledWith)
	}
	if err != nil {
		c.Close(err)
		return
	}
	parked.start(&request{Handlers: h, call: c, row: row}, c.Received.Add(timeout))
}
