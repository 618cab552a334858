//go:build browser

package browser

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kadm"
)

func (b *tab) selectText(selector string) {
	b.t.Helper()
	b.do(script[chromedp.Void](`s => getSelection().selectAllChildren(document.querySelector(s))`, selector))
}

// displaysNo is seeNo for only the text that is displayed.
func (b *tab) displaysNo(text string) {
	b.t.Helper()
	eventually(b.t, func() error {
		if shown := b.text("body"); strings.Contains(shown, text) {
			return fmt.Errorf("%s shows %q:\n%s", b.location(), text, shown)
		}
		return nil
	})
}

// The test has a cluster of its own, because it kills and pauses nodes.
func TestOpenPagesShowAnOutage(t *testing.T) {
	c := &cluster{name: "failing"}
	t.Cleanup(c.stop)
	must(t, c.start(t.TempDir()))
	c.createTopic(t, "lagging", 1, filler(90)...)
	adm := kadm.NewClient(c.client(t))
	commitAt(t, adm, "slow", 0, "lagging")
	victim := int(adm.FindGroupCoordinators(t.Context(), "slow")["slow"].NodeID)
	serving := 1
	if victim == 1 {
		serving = 2
	}
	health, nodes, form := c.visitNode(t, serving), c.visitNode(t, serving), c.visitNode(t, serving)
	health.open("/console/health")
	health.await("The cluster is healthy")
	health.selectText("#health strong")
	nodes.open("/console/nodes")
	nodes.do(script[chromedp.Void](`() => document.querySelector("#nodes tbody a").focus()`))
	copying := c.visitNode(t, serving)
	copying.open("/console/nodes")
	copying.selectText("#nodes td.mono")
	form.open("/console/topics/new")
	form.fill("name", "half-typed")

	c.nodes[victim-1].Kill()
	down := fmt.Sprintf("Node %d is down", victim)
	nodes.watch(fmt.Sprintf("Node %d Down", victim), down)
	if evaluate[string](nodes, `() => document.activeElement.innerText`) != "Node 1" {
		t.Error("the refresh has taken the focus from the link")
	}
	health.watch(down)
	health.displaysNo("The cluster is healthy")
	copying.watch(down, "Updates are paused in the part")
	copying.screenshot("nodes-paused-in-an-outage")
	copying.do(script[chromedp.Void](`() => getSelection().empty()`))
	copying.watch(fmt.Sprintf("Node %d Down", victim))
	copying.displaysNo("Updates are paused")
	form.watch(down)
	if name := evaluate[string](form, `() => document.querySelector("[name=name]").value`); name != "half-typed" {
		t.Errorf("the form has the name %q", name)
	}
	for _, path := range []string{"/console/quotas", "/console/schemas/new", "/console/topic"} {
		health.open(path, "name", "absent")
		health.see(down)
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, c.nodes[victim-1].Start(ctx))
	form.displaysNo(down)
	health.open("/console/group/charts", "name", "slow")
	health.await("In partitions with a commit 90")
	// The coordinator has lost its history. Before the restart, the other brokers have measured only zeros.
	points := evaluate[string](health, `() => document.querySelector(".chart").dataset.points`)
	if before, _, _ := strings.Cut(points, `["90"]`); strings.Contains(before, `["0"]`) {
		t.Errorf("the lag before the restart is drawn as zero: %s", points)
	}

	must(t, c.nodes[serving-1].Signal(syscall.SIGSTOP))
	silent := fmt.Sprintf("Node %d, which serves it, does not answer", serving)
	nodes.watch("Updates are paused: this page may be out of date", silent)
	nodes.screenshot("nodes-serving-node-paused")
	form.watch(silent)
	must(t, c.nodes[serving-1].Signal(syscall.SIGCONT))
	nodes.displaysNo("Updates are paused")
}
