package handlers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// noTimestamp stands in a token response that has an error.
const noTimestamp = -1

func onUser(op protocol.Operation) rule  { return rule{op: op, on: protocol.ResourceUser} }
func onToken(op protocol.Operation) rule { return rule{op: op, on: protocol.ResourceDelegationToken} }

// mayUseTokens tells whether the connection may make requests about delegation tokens: its client
// must have proved who it is, by SASL or a certificate, and not with a token.
func (r *request) mayUseTokens() bool {
	if login := LoginOf(r.call.Conn); login != nil {
		return !login.Delegated
	}
	return r.call.Conn.Encrypted() && r.principal() != protocol.Anonymous
}

// submitTokenChange has the controller renew or expire a token. fields returns where the response
// has its error and its timestamp.
func submitTokenChange[Resp kmsg.Response](r *request, req kmsg.Request, fields func(Resp) (*int16, *int64)) kmsg.Response {
	answer := func(resp Resp, err error) kmsg.Response {
		if err != nil {
			resp = req.ResponseKind().(Resp)
			code, expiry := fields(resp)
			*code, *expiry = protocol.ErrorCode(err), noTimestamp
		}
		code, _ := fields(resp)
		r.call.Reply.SetError(*code)
		return resp
	}
	if !r.mayUseTokens() {
		var none Resp
		return answer(none, kerr.DelegationTokenRequestNotAllowed)
	}
	return submit(r, int32(defaultTimeout.Milliseconds()), req, answer)
}
