package quorum

import (
	"ottla/controller/image"
	"ottla/controller/sabotage"
	"ottla/protocol"
)

// catchUp is how far a node must apply before it publishes: what the leader had committed after this process started.
type catchUp struct {
	done   bool   // the image has been published
	asking bool   // for index
	index  uint64 // 0 until it is known
}

// askCommit asks the leader for its commit index, until that is known.
func (q *Machine) askCommit() {
	c := &q.catchUp
	if c.done || c.asking || c.index > 0 || q.leads {
		return
	}
	c.asking = true
	q.Committed(func(end protocol.Offset, err error) {
		if c.asking = false; err == nil {
			c.index = uint64(end - 1)
		}
	})
}

// caughtUp reports whether every change that was acknowledged before this process started is applied.
func (q *Machine) caughtUp() bool {
	c := &q.catchUp
	return c.done || q.committed.ClusterID() != "" && (q.mayDecide() || c.index > 0 && q.applied >= c.index)
}

// publish shows the committed image. The first time is when the node has caught up, and its delta has everything.
// Before that, topics whose records come later in the log would seem to be missing.
func (q *Machine) publish(delta *image.Delta) {
	switch {
	case q.catchUp.done:
		if sabotage.On(sabotage.SkipDelta) {
			delta = &image.Delta{Topics: delta.Topics, Brokers: delta.Brokers}
		}
		q.o.Publish(q.committed, delta)
	case q.caughtUp():
		q.catchUp.done = true
		q.o.Publish(q.committed, image.Diff(image.Empty(), q.committed))
	}
}
