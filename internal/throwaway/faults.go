package throwaway

// This file pauses, kills and restarts nodes, and works out which of them reach each other.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"ottla/internal/throwaway/fault"
)

func errUnreachable(id int) error { return fmt.Errorf("node %d is killed, paused or cut off", id) }

func (c *Cluster) addFault(rule fault.Rule) (id int, err error) {
	if rule.Do == fault.Cut && len(c.Nodes) == 1 {
		return 0, errors.New("a cut needs a cluster of several nodes")
	}
	if id, err = c.faults.Add(rule); err != nil {
		return 0, err
	}
	c.disturbed = c.disturbed || rule.Do == fault.Pause || rule.Do == fault.Cut
	if rule.Do != fault.Pause {
		return id, nil
	}
	n := c.Nodes[rule.Node-1]
	if err = n.process.Signal(syscall.SIGSTOP); err == nil {
		err = awaitStopped(n.process.Pid)
	}
	if err != nil {
		_, endErr := c.faults.End(id)
		return 0, errors.Join(fmt.Errorf("cannot pause node %d: %w", n.ID, err), endErr)
	}
	n.pauses = append(n.pauses, id)
	return id, nil
}

// endFault resumes a node when the last of its pauses ends.
func (c *Cluster) endFault(id int) error {
	if _, err := c.faults.End(id); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		if i := slices.Index(n.pauses, id); i >= 0 {
			n.pauses = slices.Delete(n.pauses, i, i+1)
			if len(n.pauses) == 0 && n.runs() {
				return n.process.Signal(syscall.SIGCONT)
			}
		}
	}
	return nil
}

func (c *Cluster) endPauses(n *Node) (err error) {
	for _, id := range slices.Clone(n.pauses) {
		err = errors.Join(err, c.endFault(id))
	}
	return err
}

func (c *Cluster) kill(n *Node) error {
	c.disturbed = true
	return errors.Join(n.Kill(), c.endPauses(n))
}

// restart does not wait for a node that may be unable to reach the active controller. Such a node serves no client
// until a later command has run.
func (c *Cluster) restart(ctx context.Context, n *Node) error {
	if err := c.kill(n); err != nil {
		return err
	}
	if err := n.Launch(); err != nil {
		return err
	}
	best, hasMajority := c.bestConnected()
	if !hasMajority || len(c.unreachableFrom(n)) > len(c.unreachableFrom(best)) {
		return nil
	}
	_, err := n.ask(ctx, request{AwaitInSync: true, Unreachable: c.unreachableFrom(n)})
	return err
}

// repair ends all faults, and returns when all nodes run and are in sync.
func (c *Cluster) repair(ctx context.Context) error {
	if err := c.faults.EndAll(); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		err := c.endPauses(n)
		if err == nil && !n.runs() {
			c.disturbed = true
			err = n.Launch()
		}
		if err != nil {
			return err
		}
	}
	if !c.disturbed {
		return nil
	}
	for _, n := range c.Nodes {
		if _, err := n.ask(ctx, request{AwaitInSync: true}); err != nil {
			return err
		}
	}
	c.disturbed = false
	return nil
}

// unreachableFrom is request.Unreachable. A killed or paused node reaches none, not even itself.
func (c *Cluster) unreachableFrom(n *Node) map[int32]string {
	isDown := func(n *Node) bool { return !n.runs() || len(n.pauses) > 0 }
	rules, unreachable := c.faults.Active(), map[int32]string{}
	for _, other := range c.Nodes {
		isCut := slices.ContainsFunc(rules, func(r fault.Rule) bool { return r.Separates(n.ID, other.ID) })
		if isDown(n) || isDown(other) || isCut {
			unreachable[int32(other.ID)] = other.interBroker
		}
	}
	return unreachable
}

// bestConnected returns a node that reaches the most nodes.
func (c *Cluster) bestConnected() (best *Node, hasMajority bool) {
	missing := func(n *Node) int { return len(c.unreachableFrom(n)) }
	best = slices.MinFunc(c.Nodes, func(a, b *Node) int { return missing(a) - missing(b) })
	return best, 2*missing(best) < len(c.Nodes)
}
