//go:build skew

package skew

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const wayOut = "stop all nodes before you upgrade them, or upgrade all nodes to 1.0 first"

func fromEachOldRelease(t *testing.T, test func(t *testing.T, old, now build)) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		if old.rolls() {
			t.Skipf("%s can run beside this tree", old.name)
		}
		test(t, old, now)
	})
}

// awaitRefusal starts the node, which must log the way out and serve no client, whether it then exits or waits.
func (n *node) awaitRefusal(now build) {
	n.t.Helper()
	log, err := os.Create(filepath.Join(n.t.TempDir(), "log"))
	if err != nil {
		n.t.Fatal(err)
	}
	defer log.Close()
	n.Binary = now.binary
	c := n.Command(n.t.Context(), n.join...)
	c.Stdout, c.Stderr = log, log
	if err := c.Start(); err != nil {
		n.t.Fatal(err)
	}
	defer func() { _, _ = c.Process.Kill(), c.Wait() }()
	await(n.t, "the log has the way out", func() bool {
		said, err := os.ReadFile(log.Name())
		return err == nil && strings.Contains(string(said), wayOut)
	})
	ctx, cancel := context.WithTimeout(n.t.Context(), 2*time.Second)
	defer cancel()
	if _, err := n.askLevel(ctx); err == nil {
		n.t.Error("the node serves clients")
	}
}

func TestANodeDoesNotServeBesideAReleaseBefore1(t *testing.T) {
	fromEachOldRelease(t, func(t *testing.T, old, now build) {
		a := newNode(t)
		nodes := []*node{a, newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)}
		for _, n := range nodes {
			n.start(old)
		}
		a.awaitHealth(now)
		a.fill("before")
		newNode(t, a.JoinArgs()...).awaitRefusal(now)
		for _, n := range nodes[:2] { // only the second was given --join
			n.stop()
			n.awaitRefusal(now)
			n.start(old)
			n.awaitHealth(now)
		}
		switchTo(nodes, old, now, func(n *node) { n.check("before") })
	})
}

// The broker keeps running while its controller is upgraded, and then starts again.
func TestAControllerRefusesABrokerOfAReleaseBefore1(t *testing.T) {
	fromEachOldRelease(t, func(t *testing.T, old, now build) {
		a := newNode(t)
		a.start(old)
		b := newNode(t, a.JoinArgs()...)
		b.Args = []string{"--set", "process.roles=broker"}
		b.start(old)
		a.awaitHealth(now)
		a.fill("before")
		a.stop()
		a.start(now)
		await(t, "the log has the way out", func() bool { return strings.Contains(a.Said(), wayOut) })
		await(t, "the broker is fenced", func() bool {
			cl := a.client()
			defer cl.Close()
			brokers, err := kadm.NewClient(cl).ListBrokers(t.Context())
			return err == nil && len(brokers) == 1
		})
		b.Kill()
		b.refuses(old)
		b.start(now)
		b.check("before")
	})
}
