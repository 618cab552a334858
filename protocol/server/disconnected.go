package server

import "time"

// Disconnected returns a channel that is closed when the connection has ended. It is for state that
// must not outlive the connection, such as a share session.
func (c *Conn) Disconnected() <-chan struct{} { return c.done }

// KeepOpenUntil exempts the connection from the idle timeout until the given time. It is for a client
// that would lose something with its connection, such as the locks of records that it works on.
func (c *Conn) KeepOpenUntil(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.After(c.keepUntil) {
		c.keepUntil = t
	}
}

// Abort closes the connection at once, and logs err. It is for a call without a reply that fails after its Dispatch.
func (c *Conn) Abort(err error) { c.kill(err) }
