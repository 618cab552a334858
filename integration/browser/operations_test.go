//go:build browser

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// filler returns n records for partition 0.
func filler(n int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, kgo.StringRecord(fmt.Sprint("record ", i)))
	}
	return records
}

// commitAt commits an offset in partition 0 of the topics.
func commitAt(t *testing.T, adm *kadm.Client, group string, offset int64, topics ...string) {
	t.Helper()
	var offsets kadm.Offsets
	for _, topic := range topics {
		offsets.AddOffset(topic, 0, offset, -1)
	}
	eventually(t, func() error { return adm.CommitAllOffsets(t.Context(), group, offsets) })
}

func (b *tab) seeFirstRow(prefix string) {
	b.t.Helper()
	if row := b.text("tbody tr:first-child"); !strings.HasPrefix(row, prefix) {
		b.t.Fatalf("the first row of %s is %q, want %q", b.location(), row, prefix)
	}
}

func TestListsSortOverAllPages(t *testing.T) {
	t.Parallel()
	c := open
	c.createTopic(t, "ranked-a", 1, filler(1)...)
	c.createTopic(t, "ranked-b", 1, filler(100)...)
	adm := kadm.NewClient(c.client(t))
	for n := range int64(55) {
		commitAt(t, adm, fmt.Sprintf("zz-ranked-%02d", n), 100-n, "ranked-b")
	}
	b := c.visit(t)
	b.open("/console/topics", "q", "ranked-")
	b.press("Size")
	b.seeFirstRow("ranked-b")
	b.press("Size")
	b.seeFirstRow("ranked-a")

	b.open("/console/groups", "q", "zz-ranked")
	b.press("Lag")
	b.seeFirstRow("zz-ranked-54")
	b.press("Next")
	b.seeFirstRow("zz-ranked-04")
	b.search("zz-ranked-1")
	b.seeFirstRow("zz-ranked-19")
}

func TestChartsOfATopicAGroupAndAQueue(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const group = "charted " + markup
		c.createTopic(t, "charted", 1)
		c.createTopic(t, "charted-hidden", 1, filler(500)...)
		c.run(t, "queue", "create", "charted-jobs", "--topic", "charted")
		c.produce(t, "charted", filler(40)...)
		commitAt(t, kadm.NewClient(c.client(t)), group, 0, "charted", "charted-hidden")
		b := c.visit(t)
		b.open("/console/queue", "name", "charted-jobs")
		b.press("Charts")
		b.await("Backlog Ready 40")
		b.screenshot("queue-charts-filled")
		b.open("/console/group", "name", group)
		b.press("Charts")
		b.await("Lag In partitions with a commit 540")

		b.open("/console/topics", "q", "charted", "sort", "-in")
		if c.secured {
			partial := c.visitAs(t, "chart-reader", "describe cluster", "describe group/charted*", "describe topic/charted")
			partial.open("/console/group/charts", "name", group)
			partial.await("Lag In partitions with a commit 40")
			outsider := c.visitAs(t, "chart-outsider", "describe topic/charted")
			outsider.open("/console/topic/charts", "name", "charted")
			outsider.await("No charts to show")
			outsider.open("/console/clients")
			outsider.see("Permission denied", "add an ACL")
		}
		c.produce(t, "charted", filler(1000)...)
		b.await("B/s")
		b.screenshot("topics-by-rate")
		b.press("charted")
		b.press("Charts")
		b.press("15 min")
		b.see("Throughput", "15 min ago")
	})
}

func TestBrokerConfigsAreSetAndUnsetInBothLayers(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		b := c.visit(t)
		set := func(value string) {
			b.press("Edit")
			b.fill("value", value)
			b.press("Save")
			b.confirm()
		}
		b.open("/console/configs")
		b.search("log.cleaner.delete.retention.ms")
		b.see("Not set")
		set("soon")
		b.see("The cluster refused the request")
		set("2d")
		b.press("Node 2")
		b.await("172800000 (2 d) Cluster")
		set("3d")
		b.see("259200000 (3 d) This node")

		readOnly := c.visitNode(t, readOnlyNode)
		readOnly.open("/console/configs", "id", "2")
		readOnly.see("This node", "Startup")
		readOnly.screenshot("configs-node")
		if readOnly.has(".row-actions .button") {
			t.Error("a read-only console offers changes")
		}
		for _, left := range []string{"(2 d) Cluster", "Not set"} {
			b.press("Unset")
			b.confirm()
			b.see(left)
			b.press("All brokers")
		}
		if c.secured {
			b.open("/console/configs", "id", "2", "sort", "source")
			b.see("Hidden")
		}
	})
}

func TestDeletingRecordsSparesThoseAfterThePreview(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "trimmed", 2, filler(10)...)
		b := c.visit(t)
		b.open("/console/topic", "name", "trimmed")
		b.press("Delete records")
		b.fill("value", "4")
		b.press("Preview")
		b.see("past the end of partition trimmed-1")
		b.fill("partitions", "0")
		b.press("Preview")
		b.see("4 records to delete, 6 to keep")
		b.fill("before", "end", "value", "", "partitions", "")
		b.press("Preview")
		b.screenshot("topic-trim-preview")
		c.produce(t, "trimmed", filler(3)...)
		b.press("Delete these records")
		b.confirm()
		b.see("Deleted 10 records.", "Records 3")
	})
}

func TestReplicationFactorGoesDownAndUp(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "refactored", 2, filler(10)...)
		c.run(t, "config", "set", "topic/refactored", "min.insync.replicas=2")
		b := c.visit(t)
		b.open("/console/topic/replication", "name", "refactored", "factor", "9")
		b.see("can have at most")
		b.press("Cancel")
		for _, step := range [][2]string{{"2", "set min.insync.replicas to 1"}, {"3", "It is 2 now"}} {
			b.press("Change replication factor")
			b.fill("factor", step[0])
			b.press("Preview")
			b.see(step[1])
			b.screenshot("topic-replication-preview")
			b.press("Apply")
			b.confirm()
			b.await("Replication factor "+step[0], "Healthy")
		}
	})
}

func TestClientsOfAllBrokersAreListed(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const id = "listed " + markup
		b := c.visit(t)
		cl := c.client(t, kgo.ClientID(id), kgo.SoftwareNameAndVersion("till", "4.2"))
		for node := 1; node <= 3; node++ {
			_, err := kmsg.NewPtrListGroupsRequest().RequestWith(t.Context(), cl.Broker(node))
			must(t, err)
		}
		b.open("/console/clients")
		b.search("TILL")
		b.press("Open")
		b.see(id, "till 4.2", "127.0.0.1")
		b.press("Addresses")
		b.see("127.0.0.1")
		b.search("no such client")
		b.see("Nothing matches")
	})
}
