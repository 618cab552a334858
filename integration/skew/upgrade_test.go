//go:build skew

package skew

import (
	"context"
	"flag"
	"regexp"
	"strings"
	"testing"
	"time"
)

var (
	// before lists the versions that clusters are upgraded from: by default, every release.
	before = flag.String("before", "5ca6ea7,3d1223e,44850e5,2202fd19,3a787ce9",
		"commits of the earlier nodes, separated by commas")
	// first is the last commit that writes metadata records of level 1 only. It knows no other nodes.
	first = flag.String("first", "ca0f824", "commit of the first format")
)

// fromEachRelease runs test with each earlier build and this tree's.
func fromEachRelease(t *testing.T, test func(t *testing.T, old, now build)) {
	for commit := range strings.SplitSeq(*before, ",") {
		t.Run(commit, func(t *testing.T) {
			old := past(t, commit)
			test(t, old, present(t, old))
		})
	}
}

// refusal is how builds say that they are too old for a folder or a cluster. Before they said it of the level itself, they came as far as their registration where nothing was written that is new.
var refusal = regexp.MustCompile(`newer version|register: .*UNSUPPORTED_VERSION|release before 1\.0`)

// refuses starts a build over the folder of a node that has stopped, and wants it to say that it is too old.
func (n *node) refuses(b build) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Minute)
	defer cancel()
	n.Binary = b.binary
	out, err := n.Command(ctx).CombinedOutput()
	if err == nil || ctx.Err() != nil || !refusal.Match(out) {
		n.t.Errorf("%s over a folder of a newer level: %v %v\n%s", b.name, err, ctx.Err(), out)
		return
	}
	n.t.Logf("%s says: %s", b.name, refusal.Find(out))
}

// TestUpgradeOneByOne has two earlier nodes and one of this build in a cluster, and upgrades the others.
// The cluster is set to finalize at once, so the level rises with the last of them. Nothing is lost.
func TestUpgradeOneByOne(t *testing.T) { fromEachRelease(t, upgradeOneByOne) }

func upgradeOneByOne(t *testing.T, old, now build) {
	if !old.rolls() {
		t.Skipf("%s needs a stop of all nodes", old.name)
	}
	a := newNode(t)
	a.start(old)
	b, c := newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)
	b.start(old)
	c.start(now)
	a.ottla(now, 0, "", "config", "set", "cluster", "ottla.finalize.after.ms=0")
	topics := []string{"from-a", "from-b", "from-c"}
	for i, n := range []*node{a, b, c} {
		n.fill(topics[i])
	}
	for i, n := range []*node{a, b, c} {
		n.check(topics...)
		if level := n.level(); level != old.level {
			t.Errorf("node %d is at level %d while others understand %d", i+1, level, old.level)
		}
	}

	a.stop()
	a.start(now)
	a.fill("half-way")
	topics = append(topics, "half-way")
	b.check(topics...)
	if level := a.level(); level != old.level {
		t.Errorf("level %d while one node understands %d", level, old.level)
	}

	b.stop()
	b.start(now)
	for _, n := range []*node{a, b, c} {
		n.awaitLevel(now.level)
	}
	b.fill("upgraded")
	topics = append(topics, "upgraded")
	c.check(topics...)

	c.stop()
	c.refuses(old)
	c.start(now)
	c.check(topics...)
}

// TestUpgradeFromTheFirstFormat opens a folder of level 1, whose format has really changed since. There is no way back.
func TestUpgradeFromTheFirstFormat(t *testing.T) {
	old := past(t, *first)
	now := present(t, old)
	n := newNode(t)
	n.start(old)
	n.fill("old")
	n.stop()
	n.start(now)
	n.awaitClock()
	n.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
	n.awaitLevel(now.level)
	n.fill("new")
	n.check("old", "new")
	n.stop()
	n.refuses(old)
	n.start(now)
	n.check("old", "new")
}

// awaitLevel waits for a level, which the leader of the quorum finalizes when it has looked at the nodes.
func (n *node) awaitLevel(want int16) {
	n.t.Helper()
	end := time.Now().Add(time.Minute)
	for n.level() != want {
		if time.Now().After(end) {
			n.t.Fatalf("level %d after a minute, want %d", n.level(), want)
		}
	}
}
