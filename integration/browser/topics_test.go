//go:build browser

package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOverviewShowsTheWholeClusterFromEveryNode(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "overviewed", 1) // without a topic, the overview shows the first steps
		b := c.visitNode(t, 2)
		b.open("/")
		b.await("Node 1", "Node 2", "Node 3", "Active controller", "Throughput", "Produce latency", "Consumer lag", "free")
		b.press("1 h")
		b.see("1 h ago")
		b.open("/console/health")
		b.await("The cluster is healthy.")

		background := func() string { return evaluate[string](b, `() => getComputedStyle(document.body).backgroundColor`) }
		light := background()
		b.do(script[chromedp.Void](`() => document.querySelector("[data-theme-switch]").click()`))
		if b.reload(); background() == light {
			t.Errorf("the background is still %s after switching the theme", light)
		}
	})
}

func TestTopicFromCreationToDeletion(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const name = "lifecycle.v1"
		b := c.visit(t)
		b.open("/console/topics", "q", name)
		b.see("No topic matches")
		b.press("Create topic")
		b.fill("name", markup, "partitions", "2", "replicas", "3", "retention.ms", "86400000", "configs", "flush.ms=5000")
		b.press("Create topic")
		b.see("INVALID_TOPIC_EXCEPTION")
		b.fill("name", name) // the other fields have kept their values
		b.press("Create topic")
		b.see("Created topic "+name, "Partitions 2", "Replication factor 3")

		b.fill("total", "3")
		b.press("Add partitions")
		b.confirm()
		b.see("Partitions 3")

		b.press("Configuration")
		b.see("86400000 (1 d) This topic", "5000 (5 s) This topic")
		b.pressInRow("86400000", "Edit")
		b.screenshot("topic-config-edit")
		b.fill("value", "soon")
		b.press("Save")
		b.confirm()
		b.see("INVALID_CONFIG")
		b.fill("value", "7200000")
		b.press("Save")
		b.confirm()
		b.see("7200000 (2 h) This topic")
		b.pressInRow("5000 (5 s)", "Reset")
		b.seeNo("(5 s)")

		readOnly := c.visitNode(t, readOnlyNode)
		readOnly.open("/console/topic", "name", name)
		readOnly.see("Read-only", "Partitions 3")
		readOnly.seeNo("Delete", "Add partitions")

		b.press("Delete")
		b.fill("confirmation", "another")
		b.click("#confirm button.danger")
		b.see("Type " + name + " to confirm.")
		b.confirm()
		b.see("Deleted topic " + name)
		b.open("/console/topic", "name", name)
		b.see("There is no topic")
	})
}

func TestTopicListsItsConsumers(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "consumed", 1, kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c"))
		b := c.visit(t)
		b.open("/console/topics", "q", "consumed")
		b.see("consumed Healthy 1 3 3")
		b.press("consumed")
		b.press("Consumers")
		b.see("No consumers")
		consumer := c.client(t, kgo.ConsumerGroup("reader"+markup), kgo.ConsumeTopics("consumed"), kgo.DisableAutoCommit())
		must(t, consumer.CommitRecords(t.Context(), consumer.PollRecords(t.Context(), 1).Records()...))
		b.await("reader"+markup, "Stable 1 2")
		b.screenshot("topic-consumers-listed")
	})
}

func TestRecordsAreBrowsedSearchedAndTailed(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		var records []*kgo.Record
		first := time.Now().Add(-time.Hour).Truncate(time.Minute).Add(20 * time.Second) // key-100 begins a minute
		for i := range 120 {
			records = append(records, &kgo.Record{
				Partition: int32(i % 3), Timestamp: first.Add(time.Duration(i) * time.Second),
				Key: fmt.Appendf(nil, "key-%03d", i), Value: fmt.Appendf(nil, `{"n":"value-%03d"}`, i),
				Headers: []kgo.RecordHeader{{Key: "trace", Value: fmt.Appendf(nil, "t%03d", i)}},
			})
		}
		c.createTopic(t, "browsed", 3, records...)
		b := c.visit(t)
		shows := func(first, last int) {
			t.Helper()
			keys := strings.Fields(b.text(".records td:nth-child(4)"))
			if len(keys) != max(first-last, last-first)+1 || keys[0] != string(records[first].Key) ||
				keys[len(keys)-1] != string(records[last].Key) {
				t.Fatalf("%s shows %v, want %d to %d", b.location(), keys, first, last)
			}
		}
		show := func(fields ...string) {
			t.Helper()
			b.open("/console/topic/records", "name", "browsed")
			b.fill(fields...)
			b.press("Show")
		}
		b.open("/console/topic/records", "name", "browsed")
		shows(119, 70)
		b.press("Older records")
		shows(69, 20)
		show("from", "offset", "offset", "30", "uncommitted", "1")
		shows(90, 119)
		show("from", "time", "time", first.Add(100 * time.Second).UTC().Format(time.RFC3339)[:16])
		b.see("key-100", "key-119")
		b.seeNo("key-040")
		show("q", "VALUE-00", "in", "value")
		b.watch("key-000")
		shows(9, 0)
		show("q", "trace=t077", "in", "header")
		b.watch("key-077", "no more records")
		shows(77, 77)
		show("q", "value-00", "in", "key")
		b.watch("No record matches")

		b.open("/console/topic/records", "name", "browsed")
		b.press("Live tail")
		b.see("Waiting for records", "Pause")
		c.produce(t, "browsed", &kgo.Record{Partition: 2, Value: []byte("fresh " + markup)})
		b.watch("fresh " + markup)
		b.screenshot("topic-records-live")
		b.do(script[chromedp.Void](`() => document.getElementById("follow").click()`))
		b.see("Resume")
		if b.seeNo("key-119"); b.has("#injected") {
			t.Error("the tail shows markup as HTML")
		}
	})
}

func TestProducedMarkupStaysText(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.createTopic(t, "written", 2)
		b := c.visit(t)
		b.open("/console/topic/records", "name", "written")
		b.see("No records")
		b.screenshot("topic-records-empty")
		b.press("Produce")
		b.fill("key", "k"+markup, "value", fmt.Sprintf(`{"v":%q,"n":[1,null]}`, markup), "headers", "<b>=h"+markup, "partition", "1")
		b.press("Produce")
		b.see("partition 1 at offset 0")
		b.press("Show the record")
		b.see("k"+markup, "<b> h"+markup, `"n": [ 1, null ]`)
		b.click("#value .segments a:last-child")
		b.see("7b 22 76 22")
		download := evaluate[string](b, `() => {
			const request = new XMLHttpRequest();
			request.open("GET", document.querySelector("#key a.button").href, false);
			request.send();
			return request.getResponseHeader("Content-Type") + " " + request.responseText;
		}`)
		if download != "application/octet-stream k"+markup {
			t.Errorf("downloaded %q", download)
		}
		b.open("/console/topic/produce", "name", "written")
		b.fill("value", "ff 00 3c", "encoding", "hex")
		b.press("Produce")
		b.press("Back to the records")
		b.see("k"+markup, "null hex ff 00 3c")
	})
}

func TestRecordsNeedThePermissionRead(t *testing.T) {
	t.Parallel()
	secured.createTopic(t, "confidential", 1, kgo.StringRecord("top secret"))
	b := secured.visitAs(t, "onlooker", "describe topic/confidential")
	b.open("/console/topics")
	b.await("confidential")
	b.press("Browse")
	b.see("Permission denied")
	b.seeNo("top secret")
	b.open("/console/topic/record", "name", "confidential", "partition", "0", "offset", "0")
	b.see("Permission denied")
	b.seeNo("top secret")
	b.click("#logout")
	b.open("/console/topics")
	b.see("Log in")
}
