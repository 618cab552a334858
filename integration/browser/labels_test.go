//go:build browser

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
)

func TestLagSaysWhatTheChartLeavesOut(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "half-read", 2, &kgo.Record{}, &kgo.Record{}, &kgo.Record{}, &kgo.Record{Partition: 1})
	var offsets kadm.Offsets
	offsets.AddOffset("half-read", 0, 1, -1)
	must(t, kadm.NewClient(open.client(t)).CommitAllOffsets(t.Context(), "half-reader", offsets))

	const note = "The lag of 3 includes 1 in partitions without a committed offset."
	b := open.visit(t)
	b.open("/console/group", "name", "half-reader")
	b.await("No members", "Lag in records 3", note, "and count 2.")
	b.screenshot("group-uncommitted")
	b.press("Charts")
	b.await(note, "In partitions with a commit 2")
	b.screenshot("group-charts-uncommitted")
	if out := open.run(t, "group", "explain", "half-reader"); !strings.Contains(out, note) {
		t.Errorf("group explain lacks the note:\n%s", out)
	}
}

func TestTopicsAreMarkedByKindAndADirectoryHasNoPrice(t *testing.T) {
	open.run(t, "topic", "create", "kind-a")
	open.run(t, "topic", "alter", "kind-a", "--set", "cleanup.policy=compact")
	open.run(t, "topic", "create", "kind-b", "--tiered", "--iceberg")
	open.run(t, "topic", "create", "kind-c", "--diskless")
	open.createTopic(t, "kind-d", 1, kgo.StringRecord("a"))

	b := open.visit(t)
	b.open("/console/topics", "q", "kind-")
	b.await("kind-a Compacted Healthy", "kind-b Tiered Table Healthy", "kind-c Diskless Healthy", "kind-d Healthy")
	b.screenshot("topics-kinds")

	eventually(t, func() error {
		if out, err := open.command("storage", "status", "-o", "json"); !strings.Contains(out, "diskless_usd") {
			return fmt.Errorf("there is no estimate to hide (%v): %s", err, out)
		}
		return nil
	})
	b.open("/console/storage")
	b.see("file://")
	b.seeNo("$", "cost of writes")
}

func TestADefaultNodeShowsNoPrice(t *testing.T) {
	t.Parallel()
	single := process.NewCluster(t, 1, process.Options{Patience: patience, Binary: binary, HTTP: true})
	single.Nodes[0].EndsWithParent = true
	single.Form()
	c := &cluster{name: "default", nodes: single.Nodes}
	c.run(t, "topic", "create", "free")
	c.produce(t, "free", filler(100)...)
	if out := c.run(t, "storage", "status", "-o", "json"); !strings.Contains(out, "diskless_usd") {
		t.Fatalf("there is no estimate to hide: %s", out)
	}
	b := c.visit(t)
	b.open("/console/storage")
	b.see("No object store in use")
	b.seeNo("$", "cost of writes")
}

func TestTheTopicListAsksOnlyForConfigsThatTheUserMayRead(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"marks-hidden", "marks-shown"} {
		secured.run(t, "topic", "create", topic)
		secured.run(t, "topic", "alter", topic, "--set", "cleanup.policy=compact")
	}
	b := secured.visitAs(t, "topic-lister", "describe topic/marks-*", "all topic/marks-shown")
	b.open("/console/topics")
	b.await("marks-hidden Healthy", "marks-shown Compacted Healthy")
	b.open("/console/topics", "q", "hidden")
	b.see("marks-hidden Healthy")
	for _, n := range secured.nodes {
		for line := range strings.Lines(n.Said()) {
			if strings.Contains(line, "audit=denied") && strings.Contains(line, "resource=marks-hidden") {
				t.Errorf("the list has caused a denial: %s", line)
			}
		}
	}
}
