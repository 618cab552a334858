package handlers

// SaslHandshake (key 17), versions 0 and 1: the client chooses a mechanism (KIP-43).
//
//	v0  the mechanism's messages follow as bare frames, and a failure just closes the connection
//	v1  they follow in SaslAuthenticate requests (KIP-152)
//
// On a session that expires, version 1 begins a re-authentication (KIP-368), at most once a second.
// Otherwise a second handshake, or one on a listener without SASL, gets ILLEGAL_SASL_STATE and
// changes nothing. UNSUPPORTED_SASL_MECHANISM lists the enabled mechanisms and closes the connection.

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/sasl"
	"ottla/protocol/server"
	"ottla/protocol/wire"
)

// saslHandshake may wait, so unlike most handlers it must not take a turn from Call.AwaitRoom.
func (h *Handlers) saslHandshake(_ *row, c *server.Call) {
	req, resp := kmsg.NewPtrSASLHandshakeRequest(), kmsg.NewPtrSASLHandshakeResponse()
	if err := wire.Decode(req, c.Version, c.Body); err != nil {
		c.Close(err)
		return
	}
	session, err := sessionOf(c.Conn), sasl.ErrLoggedIn
	if session != nil && (c.Version > 0 || !c.Conn.LoggedIn()) {
		err = session.Handshake(req.Mechanism, c.Await)
	}
	switch {
	case errors.Is(err, sasl.ErrLoggedIn):
		resp.ErrorCode = kerr.IllegalSaslState.Code
		c.Reply.SetError(resp.ErrorCode)
	case err != nil:
		refuseLogin(c, err, func(f *sasl.Failure) kmsg.Response {
			resp.ErrorCode, resp.SupportedMechanisms = f.Code.Code, session.Server().Mechanisms()
			return resp
		})
		return
	default:
		resp.SupportedMechanisms = session.Server().Mechanisms()
		c.Conn.SetRawFrames(c.Version == 0)
	}
	fill(c, resp)
	c.Done()
}
