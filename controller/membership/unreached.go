package membership

import (
	"sync"
	"time"

	"ottla/protocol"
)

// trafficMemory is longer than the time between two searches of a node that misses this one.
const trafficMemory = 2 * slowSearchInterval

// lastContact is when a connection with another controller last worked in one direction.
type lastContact struct {
	mu sync.Mutex
	at time.Time
}

func (c *lastContact) isRecent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.at) < trafficMemory
}

func (s *Self) noteContact(c *lastContact, with protocol.Node) {
	if with.Roles&protocol.RoleController == 0 || with.Directory == s.directory {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at = time.Now()
}

// Unreached reports whether this controller reaches other controllers, but none of them reaches it.
func (s *Self) Unreached() bool {
	return s.has(protocol.RoleController) && s.outbound.isRecent() && !s.inbound.isRecent()
}
