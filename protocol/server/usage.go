package server

import (
	"sync/atomic"
	"time"

	"ottla/internal/base/usage"
	"ottla/internal/meta/report"
)

const keyProduce = 0

// traffic is what a connection counts for the table of clients.
type traffic struct {
	meter      usage.Meter
	ofNode     bool  // belongs to the reader: the connection has sent a request that only nodes send
	loginError int16 // belongs to the writer: the last error code before the connection had an account

	unanswered atomic.Bool // the connection has sent a request that gets no response
}

// Account returns where the client's use of the broker is counted. It is nil for a node's connection, and
// before the first request that follows the login.
func (c *Conn) Account() *usage.Account { return c.traffic.meter.Account() }

// HasProduced reports whether the connection has sent a Produce request.
func (c *Conn) HasProduced() bool { return c.traffic.meter.Produced.Load() }

// DisconnectIdleProducers ends the chosen connections that have produced, and have been idle for a second. Their
// clients then refresh their metadata. A busy one stays, because it could lose a response and send a batch twice.
// So does one with acks=0, whose client may send its next batch before it notices the end.
func (s *Server) DisconnectIdleProducers(chosen func(*Conn) bool) {
	now := time.Now()
	for _, c := range s.Clients() {
		isIdle := now.Sub(c.responses.lastActive(now)) >= time.Second
		if c.HasProduced() && !c.traffic.unanswered.Load() && isIdle && chosen(c) {
			c.advance(connStopping, nil)
		}
	}
}

// meterRequest finds the account for a request that is about to be dispatched, and counts the request.
func (c *Conn) meterRequest(call *Call, size int) {
	t, table := &c.traffic, c.server.o.Usage
	if call.Key == keyProduce && !c.HasProduced() {
		t.meter.Produced.Store(true)
	}
	if table == nil || c.login.pending.Load() {
		return
	}
	if call.Key >= knownKeys || c.isNode() { // a node's handshake, or what follows it
		t.ofNode = true
		return
	}
	user := c.Principal().Name
	account := t.meter.Current(call.Received, user, call.ClientID)
	if account == nil {
		account = t.meter.Resolve(table, call.Received, user, call.ClientID, c.IP())
		account.SetSoftware(c.Software())
	}
	account.Request(call.Received, call.Key, size)
}

// meterReply counts a reply that has left. The caller is the writer.
func (c *Conn) meterReply(call *Call, now time.Time) {
	if call.outcome == replyNever {
		return
	}
	if account := c.Account(); account != nil {
		account.Reply(now, call.Reply.errorCode, call.Reply.Len())
	} else if call.Reply.errorCode != 0 {
		c.traffic.loginError = call.Reply.errorCode
	}
}

// meterEnd counts the end of a connection, when nothing reads or writes it any more. One that has no account
// yet counts under its address, without a user.
func (c *Conn) meterEnd(refused bool) {
	t, now := &c.traffic, time.Now()
	if t.meter.Account() == nil {
		if c.server.o.Usage == nil || t.ofNode || c.isNode() {
			return
		}
		user := ""
		if c.LoggedIn() {
			user = c.Principal().Name
		}
		account := t.meter.Resolve(c.server.o.Usage, now, user, c.clientID, c.IP())
		account.SetSoftware(c.Software())
		account.Reply(now, t.loginError, 0)
	}
	if refused {
		t.meter.Account().Add(now, report.UsedRefusals, 1)
	}
	t.meter.Close()
}
