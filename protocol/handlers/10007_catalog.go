package handlers

// Catalog (key 10007), version 0: a broker calls the catalog of tiered storage on another. Only nodes
// of the cluster may call it. The catalog defines both bodies; an empty response means that it did not
// answer in time.

import (
	"time"

	"ottla/protocol"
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

func hasCatalog(o *Options) bool { return o.Nodes != nil && o.Nodes.Catalog != nil }

func (h *Handlers) catalog(row *row, c *server.Call) { h.serveOpaque(row, c, h.Nodes.Catalog.Serve) }

// serveOpaque answers a call whose bodies only serve understands.
func (h *Handlers) serveOpaque(row *row, c *server.Call, serve func([]byte, func([]byte)) error) {
	r := &request{Handlers: h, call: c, row: row}
	parked := &awaited[[]byte]{write: func(c *server.Call, response []byte, err error) {
		c.Reply.SetError(protocol.ErrorCode(err))
		c.Reply.SetBuf(append(c.Reply.Buf(), response...))
	}}
	if err := serve(c.Body, parked.calledWith); err != nil {
		c.Close(err)
		return
	}
	parked.start(r, c.Received.Add(catalogTimeout))
}
