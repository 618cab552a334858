package membership

import (
	"context"
	"fmt"

	"ottla/protocol"
	"ottla/protocol/client"
)

// CheckDuplicate returns an error if another process answers as this controller at its registered
// address, as the original does for a copy of its data directory. The node must be answering Hello,
// because the registered address may be another name for its own.
func (m *Member) CheckDuplicate(ctx context.Context) error {
	c := m.Peers.localImage().Controller(m.id)
	if c == nil || len(c.Endpoints) == 0 || m.Peers.book.registered(c) == hostPort(m.self.Address()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	o, address := m.self.Connection(), m.Peers.book.registered(c)
	o.ClientID = m.self.checkClientID()
	conn, err := client.Dial(ctx, o, client.Target{Node: protocol.NoBroker, Address: address})
	if err != nil {
		m.logger.Debug("no node answers at the previously registered address", "address", address, "error", err)
		return nil
	}
	defer conn.Close()
	if node := conn.Node(); node.ID != m.id || node.Directory != m.self.directory || m.self.reachedItself.Load() {
		return nil
	}
	return fmt.Errorf("register: another process runs as node %d at %s; a copy of a data directory must not run "+
		"beside the original", m.id, address)
}

// checkClientID is the client id of CheckDuplicate's Hello. No other process uses it.
func (s *Self) checkClientID() string { return "ottla-check-" + s.incarnation.String() }

// NoteHello must be called with the client id of each incoming Hello, before it is answered. The
// response to Hello does not identify the process, so this is how a node recognizes itself.
func (s *Self) NoteHello(clientID string) {
	if clientID == s.checkClientID() {
		s.reachedItself.Store(true)
	}
}
