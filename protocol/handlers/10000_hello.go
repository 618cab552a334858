package handlers

// Hello (key 10000), version 0: a node proves that it knows the cluster's secret, and is shown that we do (protocol/peer). Our own: no client knows it, and none is told.
//
// It takes two calls on a connection, once. Then the connection is the node's, for as long as it lives: the keys of nodes are served, and its memory and slot are not those of clients.
// Errors are told and close the connection: INCONSISTENT_CLUSTER_ID, SASL_AUTHENTICATION_FAILED, UNSUPPORTED_VERSION (with what is served, in any version that it is asked in).
//
// Over TLS the proofs are bound to the channel. A node without a secret makes one call, and Nodes.Admit
// decides by the connection's credentials.

import (
	"errors"
	"fmt"

	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

var (
	errHelloAgain = errors.New("node handshake on a connection that is already authenticated")
	errNoSlot     = errors.New("node handshake on a connection that was evicted by the connection limit")
)

func (h *Handlers) hello(row *row, c *server.Call) {
	switch {
	case c.Conn.ActsAsUser():
		c.Close(errActsAsUser)
		return
	case isNode(c) && c.Version == peer.ActAsVersion:
		h.actAs(row, c)
		return
	case isNode(c):
		c.Close(errHelloAgain)
		return
	}
	state, _ := c.Conn.Metadata().(*peer.Answerer)
	if state == nil {
		state = new(peer.Answerer)
		c.Conn.SetMetadata(state)
	}
	reply, caller, refused, err := h.answerHello(state, c)
	switch {
	case err != nil:
		c.Close(err)
		return
	case caller != nil && !c.Conn.SetPeer(caller.Node):
		c.Close(errNoSlot)
		return
	case caller != nil:
		c.Conn.SetMetadata(nil)
	}
	c.Reply.SetBuf(reply)
	if _, redirected := errors.AsType[*peer.Redirect](refused); refused != nil && !redirected {
		c.Reply.SetError(protocol.ErrorCode(refused))
		c.DoneThenClose(fmt.Errorf("node handshake: %w", refused))
		return
	}
	c.Done()
}

// answerHello has the results of peer.Answerer.Answer.
func (h *Handlers) answerHello(
	a *peer.Answerer, c *server.Call,
) (reply []byte, caller *peer.Identity, refused, err error) {
	if peer.IsIntroduction(c.Version, c.Body) {
		return a.Admit(c.Reply.Buf(), h.Nodes.Identity(), c.Body, func(caller peer.Identity) error {
			if h.Nodes.Admit == nil {
				return peer.ErrWrongSecret
			}
			return h.Nodes.Admit(c.Conn, caller)
		})
	}
	binding, err := c.Conn.ChannelBinding()
	if err != nil {
		return nil, nil, nil, err
	}
	return a.Answer(c.Reply.Buf(), h.Nodes.Secret.Bind(binding), h.Nodes.Identity(), peer.NewNonce(), c.Version, c.Body)
}
