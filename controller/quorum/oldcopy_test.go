package quorum

import (
	"errors"
	"testing"
)

// TestAnOldCopyOfTheFolderIsRefused: raft would panic over the leader's next heartbeat.
func TestAnOldCopyOfTheFolderIsRefused(t *testing.T) {
	c := of(t, 1, 3)
	c.retention(1)
	c.checkEqual()
	n := c.nodes[2]
	old := n.fs.CrashClone(nil, 0)
	c.retention(2)
	c.checkEqual()
	n.kill()
	n.fs = old
	n.start()
	var err error
	c.lose = func(_, to *node, m *Message) bool {
		if to != n {
			return false
		}
		n.Step(m)
		if _, err = n.Ready(c.now); err != nil {
			n.kill()
		}
		return true
	}
	c.run(2 * heartbeatTicks)
	if !errors.Is(err, errOldCopy) {
		t.Errorf("a node with an old copy of its folder goes on: %v", err)
	}
}
