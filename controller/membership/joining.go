package membership

import (
	"maps"
	"slices"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
)

// joiningTimeout is how long a node that never registers counts as joining.
const joiningTimeout = 30 * time.Second

// joiningNodes are the nodes that this one has given an id, or has bootstrapped the cluster with, and
// that have not registered in all their roles yet. The metadata knows nothing of them, or not their
// roles, so without this a cluster that is still forming would look complete. Only nodes that have
// passed Hello get here. It is safe for concurrent use.
type joiningNodes struct {
	mu    sync.Mutex
	nodes map[protocol.DirectoryID]joiningNode
}

type joiningNode struct {
	id    protocol.BrokerID // NoBroker until it has been given one
	roles protocol.Roles
	until time.Time
}

// add replaces an earlier attempt of the same node, which had another directory id if it crashed before it had
// stored that one.
func (j *joiningNodes) add(directory protocol.DirectoryID, id protocol.BrokerID, roles protocol.Roles) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.nodes == nil {
		j.nodes = map[protocol.DirectoryID]joiningNode{}
	}
	maps.DeleteFunc(j.nodes, func(_ protocol.DirectoryID, n joiningNode) bool {
		return id != protocol.NoBroker && n.id == id
	})
	j.nodes[directory] = joiningNode{id: id, roles: roles, until: time.Now().Add(joiningTimeout)}
}

// update forgets the nodes that img shows as registered or that have run out of time, and counts the rest.
func (j *joiningNodes) update(img *image.Image) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	maps.DeleteFunc(j.nodes, func(directory protocol.DirectoryID, n joiningNode) bool {
		return registeredRoles(img, directory)&n.roles == n.roles || !time.Now().Before(n.until)
	})
	return len(j.nodes)
}

func registeredRoles(img *image.Image, directory protocol.DirectoryID) (roles protocol.Roles) {
	if slices.ContainsFunc(img.Controllers(), func(c *image.Controller) bool { return c.Directory == directory }) {
		roles |= protocol.RoleController
	}
	if slices.ContainsFunc(img.Brokers(), func(b *image.Broker) bool { return slices.Contains(b.Dirs, directory) }) {
		roles |= protocol.RoleBroker
	}
	return roles
}

// Joining counts the nodes that this one expects to register; see protocol.JoiningTag.
func (p *Peers) Joining() int { return p.joining.update(p.metadata.Image()) }
