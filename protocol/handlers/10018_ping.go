package handlers

// Ping (key 10018), version 0: a broker measures the round trip to this node, and learns whether its own metadata is
// out of date (peer.Pong). Only from nodes. The answer needs no disk.

import (
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

func (h *Handlers) ping(_ *row, c *server.Call) {
	pong := peer.Pong{Offset: -1}
	if h.Controller != nil {
		from, _ := c.Conn.Peer()
		img := h.Controller.Image()
		b := img.Broker(from.ID)
		pong = peer.Pong{Offset: img.Offset(), Displaced: b != nil && (b.Fenced || b.Unfit != nil)}
	}
	c.Reply.SetBuf(pong.Append(c.Reply.Buf()))
	c.Done()
}
