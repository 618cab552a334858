package server

// Disconnected returns a channel that is closed when the connection has ended. It is for state that
// must not outlive the connection, such as a share session.
func (c *Conn) Disconnected() <-chan struct{} { return c.done }
