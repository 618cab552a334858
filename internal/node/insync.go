package node

import (
	"fmt"
	"slices"
	"sync/atomic"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/protocol"
)

// catchUp answers /readyz?in-sync, which holds a rolling restart back until this node could take over from the next.
// Once it has passed, it keeps passing: a follower that lags for a moment still serves the partitions that it leads.
type catchUp struct {
	broker protocol.BrokerID
	images feature.Images
	done   atomic.Bool
}

// obstacle returns why the node has not caught up since it started, or "".
func (c *catchUp) obstacle() string {
	if c.done.Load() {
		return ""
	}
	img, behind := c.images.Image(), 0
	for t := range img.Live().Topics() {
		for i := range t.Partitions {
			if isCatchingUp(&t.Partitions[i], c.broker) {
				behind++
			}
		}
	}
	if mark := img.Unfit(c.broker); behind > 0 && mark != nil {
		return "the node has stepped aside, because " + mark.Reason()
	}
	if behind > 0 {
		return fmt.Sprintf("replicas that are not in sync yet: %d", behind)
	}
	if awaited := decide.AwaitedReplicas(img, c.broker); awaited > 0 {
		return fmt.Sprintf("partitions that are about to get more replicas: %d", awaited)
	}
	c.done.Store(true)
	return ""
}

// isCatchingUp leaves out an offline partition, which waiting would not repair, and a replica that a reassignment is
// adding, which nothing depends on yet.
func isCatchingUp(p *image.Partition, broker protocol.BrokerID) bool {
	if p.Leader == protocol.NoBroker || p.Reassignment != nil && slices.Contains(p.Reassignment.Adding, broker) {
		return false
	}
	return slices.Contains(p.Replicas, broker) && !slices.Contains(p.ISR, broker)
}
