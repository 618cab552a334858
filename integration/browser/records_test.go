//go:build browser

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/schema"
)

// tap clicks an element that loads no page.
func (b *tab) tap(selector string) {
	b.t.Helper()
	b.do(script[chromedp.Void](`selector => document.querySelector(selector).click()`, selector))
}

// downloaded returns the file behind a link of the Download menu.
func (b *tab) downloaded(format string) string {
	b.t.Helper()
	return evaluate[string](b, `format => {
		const request = new XMLHttpRequest();
		request.open("GET", document.querySelector("#download a[href$=" + format + "]").href, false);
		request.send();
		return request.responseText;
	}`, format)
}

func TestRecordsOpenInPlaceGetColumnsAndAreDownloaded(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		id := c.register(t, "parcels-value", schema.Avro, saleSchema)
		records := []*kgo.Record{kgo.StringRecord(id + "\x08lost\x02")}
		for i := range 60 {
			r := kgo.KeyStringRecord(fmt.Sprint("p-", i), fmt.Sprintf(
				`{"id":9007199254740993,"status":"sent","to":{"city":"Zürich","zip":"00%d"},"grams":%d}`, i, i))
			r.Partition, r.Headers = int32(i%2), []kgo.RecordHeader{{Key: "trace", Value: []byte(markup)}}
			records = append(records, r)
		}
		c.createTopic(t, "parcels", 2, records...)
		b := c.visit(t)
		b.open("/console/topic/records", "name", "parcels")
		if lines := strings.Count(b.downloaded("jsonl"), "\n"); lines != len(records) {
			t.Errorf("downloaded %d of %d records", lines, len(records))
		}
		b.fill("where", "offset < 3")
		b.press("Show")
		b.watch("6 shown")
		b.tap(".record .value")
		b.watch(`"city": "Zürich"`, "trace "+markup)
		b.screenshot("records-opened")
		b.tap(".opened .segments a:last-child")
		b.watch("00000000 70 2d", "6 shown")
		b.tap(".record a")
		b.seeNo("00000000  70")

		b.reload()
		b.tap("#columns summary")
		b.tap(`#columns [value="value.status"]`)
		b.tap(`#columns [value="value.to.zip"]`)
		b.screenshot("records-choosing-columns")
		b.press("Apply")
		b.reload()
		b.watch("Key value.status value.to.zip Value", "p-1 sent 001", "null lost – Avro")
		b.tap("#download summary")
		b.screenshot("records-columns")
		if file := b.downloaded("csv"); strings.Count(file, "\n") != 7 ||
			!strings.Contains(file, `"sent","'001","p-1"`) || !strings.Contains(file, `"lost",,,"{""status""`) {
			t.Errorf("downloaded:\n%s", file)
		}
		b.open("/console/topic/records", "name", "parcels", "column", "status")
		b.see("is not a field")

		b.open("/console/topic/records", "name", "parcels", "from", "live", "column", "value.n")
		c.produce(t, "parcels", kgo.KeyStringRecord("late", `{"n":7,"m":8}`))
		b.watch("late 7")
		b.tap(`#columns [value="value.m"]`) // the tail offers the fields that it meets
		b.tap(".record")
		b.watch(`"n": 7`, "Resume")

		if c.secured {
			outsider := c.visitAs(t, "parcel-counter", "describe topic/parcels")
			outsider.open("/console/topics")
			outsider.await("parcels")
			outsider.open("/console/topic/records/download", "name", "parcels")
			outsider.see("Permission denied")
		}
	})
}

func TestARefusedRecordShowsTheCauseAndTheRemedy(t *testing.T) {
	t.Parallel()
	configs := map[string]*string{"cleanup.policy": new("compact"), "max.message.bytes": new("200")}
	_, err := kadm.NewClient(open.client(t)).CreateTopic(t.Context(), 2, 3, configs, "choosy")
	must(t, err)
	b := open.visit(t)
	b.open("/console/topic/produce", "name", "choosy")
	b.await("Produce a record")
	b.fill("partition", "1", "value", "v")
	b.press("Produce")
	b.see("without key", "choosy-1", "Correct the key")
	b.fill("key", "k", "value", strings.Repeat("v", 500)) // would fit if the console compressed it
	b.press("Produce")
	b.see("raise the topic's max.message.bytes")
}

func TestOnePartitionIsReset(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "uneven", 2, &kgo.Record{}, &kgo.Record{Partition: 1}, &kgo.Record{Partition: 1})
	var offsets kadm.Offsets
	offsets.AddOffset("uneven", 0, 0, -1)
	offsets.AddOffset("uneven", 1, 0, -1)
	must(t, kadm.NewClient(open.client(t)).CommitAllOffsets(t.Context(), "skipper", offsets))
	b := open.visit(t)
	b.open("/console/group/reset", "name", "skipper")
	b.fill("to", "offset", "value", "2", "partitions", "7") // offset 2 is past the end of partition 0
	b.press("Preview")
	b.see("has no partition 7")
	b.fill("partitions", "1")
	b.press("Preview")
	b.screenshot("group-reset-partition")
	b.press("Apply these offsets")
	b.see("Reset the offsets of 1 partition", "uneven 0 0 1 1", "uneven 1 2 2 0")
}
