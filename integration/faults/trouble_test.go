//go:build faults

package faults

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	model "ottla/integration/volume"
)

// trouble is something that can be done to a node of a running cluster, and undone: undo may be called again, and by then the node may have ended.
type trouble struct {
	name  string
	needs need
	do    func(c *cluster, n *node) (undo func())
}

// troubles is all there are, for cases that draw.
func troubles() []trouble {
	return []trouble{
		{"kill", nothing, (*cluster).kill},
		{"pause", nothing, (*cluster).pause},
		{"isolate", hosts, func(c *cluster, n *node) func() { return c.isolate(n, c.except(n)...) }},
		{"deafen", hosts, func(c *cluster, n *node) func() { return c.cut(c.except(n), []*node{n}) }},
		{"mute", hosts, func(c *cluster, n *node) func() { return c.cut([]*node{n}, c.except(n)) }},
		{"reset", resets, (*cluster).reset},
	}
}

// troublesNamed is some of them.
func troublesNamed(names ...string) []trouble {
	return slices.DeleteFunc(troubles(), func(t trouble) bool { return !slices.Contains(names, t.name) })
}

// nothing is needed.
func nothing() string { return "" }

// did counts a fault and notes it with its time, for whoever reads of a failure.
func (r *rig) did(format string, args ...any) {
	r.outcome.Faults++
	r.note(format, args...)
}

func (r *rig) note(format string, args ...any) {
	r.outcome.Events = append(r.outcome.Events, fmt.Sprintf("%8.3fs %s", time.Since(r.outcome.began).Seconds(), fmt.Sprintf(format, args...)))
}

// goesOn has heal undo a trouble, unless that was done before.
func (c *cluster) goesOn(what string, undo func()) func() {
	done := false
	once := func() {
		if !done {
			done = true
			undo()
			c.note("no longer: %s", what)
		}
	}
	c.troubles = append(c.troubles, once)
	return once
}

// heal undoes everything, and waits until all nodes are ready and show each other in service.
func (c *cluster) heal() {
	c.Helper()
	for _, undo := range slices.Backward(c.troubles) {
		undo()
	}
	c.troubles = nil
	for _, n := range c.nodes {
		c.must(n.awaitReady(), "node %d after the faults", n.number)
	}
	for _, n := range c.nodes {
		c.must(poll("all brokers", func() bool { return len(n.inService()) == len(c.nodes) }), "node %d shows %v", n.number, n.inService())
	}
}

// kill ends a node as a crash does. Undone, it starts again, and need not be ready yet: what it needs for that may be in trouble too.
func (c *cluster) kill(n *node) func() {
	c.Helper()
	c.did("kill node %d", n.number)
	n.kill()
	return c.goesOn(fmt.Sprintf("node %d is down", n.number), func() {
		if !n.running() {
			c.must(n.launch(), "start node %d", n.number)
		}
	})
}

// cutPower has the disks of some nodes write nothing more, all at one moment, and ends the nodes. Undone, they start again with what had reached the disks.
func (c *cluster) cutPower(nodes ...*node) func() {
	c.Helper()
	began := time.Now()
	failures := make([]error, len(nodes))
	var cuts sync.WaitGroup
	for i, n := range nodes {
		cuts.Go(func() { failures[i] = model.CutPower(n.volume.dir) })
	}
	cuts.Wait()
	c.must(errors.Join(failures...), "power cut")
	if len(nodes) > 1 {
		c.measured("apart_ms", time.Since(began))
	}
	for _, n := range nodes {
		_ = n.cmd.Process.Kill() // it may have ended, as its disk is gone
	}
	for _, n := range nodes {
		c.did("cut the power of node %d", n.number)
		n.kill()
	}
	for _, n := range nodes { // not before: a node with a boot id of its own has its own mounts of all disks
		n.volume.unmount()
		n.volume.mount()
		n.newBoot()
	}
	return c.goesOn("without power", func() {
		for _, n := range nodes {
			if !n.running() {
				c.must(n.launch(), "start node %d", n.number)
			}
		}
	})
}

// pause stops a process in the middle of whatever it does. Its host goes on answering for it: connections to it are accepted, and nothing is said on them.
func (c *cluster) pause(n *node) func() {
	c.Helper()
	c.did("pause node %d", n.number)
	c.must(n.cmd.Process.Signal(syscall.SIGSTOP), "pause")
	return c.goesOn(fmt.Sprintf("node %d is paused", n.number), func() {
		_ = n.cmd.Process.Signal(syscall.SIGCONT) // it may have been killed
	})
}

// cut has all that some nodes send to others vanish.
func (c *cluster) cut(from, to []*node) func() {
	c.Helper()
	var name string
	for _, a := range from {
		for _, b := range to {
			a.host.cut(b.host)
			name += fmt.Sprintf(" %d->%d", a.number, b.number)
		}
	}
	c.did("cut%s", name)
	return c.goesOn("cut"+name, func() {
		for _, a := range from {
			for _, b := range to {
				a.host.heal(b.host)
			}
		}
	})
}

// isolate cuts a node off from others, both ways. Clients reach all of them.
func (c *cluster) isolate(n *node, from ...*node) func() {
	c.Helper()
	there, back := c.cut([]*node{n}, from), c.cut(from, []*node{n})
	return func() { there(); back() }
}

// reset ends all connections of a node; nothing is to be undone.
func (c *cluster) reset(n *node) func() {
	c.Helper()
	c.did("reset the connections of node %d", n.number)
	n.host.reset()
	return func() {}
}

// suffer draws troubles, one after the other and now and then a second one before the first is undone. How long each lasts is drawn as well.
func (c *cluster) suffer(rounds int, from []trouble) {
	c.Helper()
	from = slices.DeleteFunc(slices.Clone(from), func(t trouble) bool { return t.needs() != "" })
	for range rounds {
		second := len(c.troubles) > 0
		from[c.rnd.IntN(len(from))].do(c, c.any(c.running()))
		most := time.Second
		if c.rnd.IntN(4) == 0 {
			most = 4 * time.Second // longer than a session, too
		}
		elapse(c.between(50*time.Millisecond, most))
		if second || c.rnd.IntN(3) > 0 {
			c.heal()
		}
	}
	c.heal()
}
