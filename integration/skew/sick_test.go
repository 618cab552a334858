//go:build skew

package skew

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

// starve lets the node run for a fifth of the time, for so many quarters of a second or until done is true.
func (n *node) starve(rounds int, done func() bool) {
	n.t.Helper()
	for ; rounds > 0 && !done(); rounds-- {
		for _, step := range []struct {
			signal syscall.Signal
			lasts  time.Duration
		}{{syscall.SIGSTOP, 200 * time.Millisecond}, {syscall.SIGCONT, 50 * time.Millisecond}} {
			if err := n.Signal(step.signal); err != nil {
				n.t.Fatal(err)
			}
			<-time.After(step.lasts)
		}
	}
}

// Until the upgrade is finalized, a cluster bears a sick node, and a crash beside it, as the release does. Once the
// upgrade is finalized, a sick node steps aside without another restart.
func TestASickNodeStepsAsideOnceTheUpgradeIsFinalized(t *testing.T) {
	old := past(t, "2202fd19")
	now := present(t, old)
	a := newNode(t)
	a.start(old)
	b, c := newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)
	b.start(old)
	c.start(old)
	awaitHealth := func() { b.awaitHealth(now) }
	awaitHealth()
	b.ottla(now, 1, "node 1 does not report its findings: it runs a release before 1.0", "cluster", "health", "--check")
	switchTo([]*node{a, b, c}, old, now, func(*node) { awaitHealth() })
	l := startLoad(t, []*node{a, b, c})
	hasSteppedAside := func() bool { return strings.Contains(b.Said()+c.Said(), "broker has stepped aside") }

	for _, step := range []struct{ sick, crashes *node }{{c, a}, {a, b}} {
		before := l.acknowledged.Load()
		step.sick.starve(40, hasSteppedAside)
		if hasSteppedAside() || l.acknowledged.Load() == before {
			t.Fatalf("a node has stepped aside (%v), or nothing was acknowledged", hasSteppedAside())
		}
		step.crashes.Kill()
		before = l.acknowledged.Load()
		hasResumed := func() bool { return l.acknowledged.Load() > before+10*loadPartitions }
		step.sick.starve(240, hasResumed)
		if !hasResumed() {
			t.Fatal("writes do not resume after a crash beside the sick node")
		}
		step.crashes.start(now)
		awaitHealth()
	}

	a.awaitClock()
	a.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
	c.starve(240, hasSteppedAside)
	a.ottla(now, 0, "node 3 stepped aside.*starved of CPU", "cluster", "health")
	l.stop()
	l.check(a)
}
