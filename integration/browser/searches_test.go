//go:build browser

package browser

import (
	varint "encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/schema"
)

// find fills in the form of a topic's records, and waits for the end of the search.
func (b *tab) find(topic string, fields ...string) {
	b.t.Helper()
	b.open("/console/topic/records", "name", topic)
	b.fill(fields...)
	b.press("Show")
	eventually(b.t, func() error {
		if b.has(`#records:not([data-next=""])`) {
			return fmt.Errorf("the search goes on: %s", b.text("main"))
		}
		return nil
	})
}

func (b *tab) seeOffsets(want string) {
	b.t.Helper()
	if got := b.text(".record td:nth-child(3)"); got != want {
		b.t.Errorf("%s shows the offsets %q, want %q", b.location(), got, want)
	}
}

func TestASearchFindsJSONAsThePageShowsIt(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "cities", 1, kgo.StringRecord(`{"city":"Osaka"}`), kgo.StringRecord(`{"city": "Malm\u00f6"}`))
	b := open.visit(t)
	b.find("cities", "q", `"city": "Osaka"`)
	b.seeOffsets("0")
	b.find("cities", "q", "Malmö")
	b.seeOffsets("1")
}

func TestASearchByTimeHasTheRightRows(t *testing.T) {
	t.Parallel()
	id := open.register(t, "visits-value", schema.Avro, `{"type":"record","name":"Visit","fields":[
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}]}`)
	first := time.Now().UTC().Add(-time.Hour).Truncate(time.Minute)
	minute := func(n int) string { return first.Add(time.Duration(n) * time.Minute).Format("2006-01-02 15:04") }
	var records []*kgo.Record
	for _, n := range []int{0, 1, 9, 2, 0} { // producers' clocks differ
		at := first.Add(time.Duration(n) * time.Minute)
		records = append(records, &kgo.Record{Timestamp: at, Value: varint.AppendVarint([]byte(id), at.UnixMilli())})
	}
	undecodable := &kgo.Record{Timestamp: first.Add(20 * time.Minute), Value: []byte(id + "\xff")}
	open.createTopic(t, "visits", 1, append(records, undecodable)...)
	b := open.visit(t)
	b.find("visits", "where", "value.at > '"+minute(1)+"'")
	b.seeOffsets("3 2")
	b.see("Matches may be missing")
	for _, fields := range [][]string{
		{"where", fmt.Sprintf("value.at >= '%s' AND timestamp <= '%s'", minute(1), minute(2)), "from", "oldest"},
		{"from", "time", "time", minute(1), "until", minute(2)},
	} {
		b.find("visits", fields...)
		b.seeOffsets("1 3")
		b.seeNo("Matches may be missing")
		if file := b.downloaded("jsonl"); strings.Count(file, "\n") != 2 {
			t.Errorf("downloaded with %q:\n%s", fields, file)
		}
	}
	b.screenshot("records-time-range")
	b.find("visits", "from", "time", "time", minute(2), "until", minute(1))
	b.see("is before the start")
}

func TestUncommittedRecordsAreLeftOutOrMarked(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "undone", 1)
	cl := open.client(t, kgo.TransactionalID("undoer"), kgo.DefaultProduceTopic("undone"),
		kgo.TransactionTimeout(5*time.Minute))
	for _, value := range []string{"regretted", "kept", "pending"} {
		must(t, cl.BeginTransaction())
		must(t, cl.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		if value != "pending" {
			must(t, cl.EndTransaction(t.Context(), value == "kept"))
		}
	}
	open.produce(t, "undone", kgo.StringRecord("plain"))
	b := open.visit(t)
	b.open("/console/topic/records", "name", "undone")
	b.see("kept", "An open transaction holds back")
	b.seeOffsets("2")
	if file := b.downloaded("jsonl"); strings.Count(file, "\n") != 1 {
		t.Errorf("downloaded:\n%s", file)
	}
	b.press("Show uncommitted records")
	b.seeOffsets("5 4 2 0")
	b.see("null Aborted regretted", "null kept", "null Undecided pending", "null plain")
	b.screenshot("records-uncommitted")
	if file := b.downloaded("jsonl"); strings.Count(file, "its transaction is") != 2 {
		t.Errorf("downloaded:\n%s", file)
	}
	b.open("/console/topic/record", "name", "undone", "partition", "0", "offset", "0")
	b.see("Aborted", "regretted")
	must(t, cl.EndTransaction(t.Context(), kgo.TryAbort))
}

func TestATopicsConsumersHaveTheLagOfTheirGroups(t *testing.T) {
	t.Parallel()
	records := filler(100)
	for _, r := range records[50:] {
		r.Partition = 1
	}
	open.createTopic(t, "half-consumed", 2, records...)
	commitAt(t, kadm.NewClient(open.client(t)), "half-consumer", 10, "half-consumed")
	b := open.visit(t)
	b.open("/console/topic/consumers", "name", "half-consumed")
	b.await("half-consumer classic No members 2 90")
}

func TestAnIncompatibleSchemaNamesTheField(t *testing.T) {
	t.Parallel()
	open.register(t, "retyped", schema.Avro, saleSchema)
	b := open.visit(t)
	b.open("/console/schemas/new", "name", "retyped")
	b.fill("schema", strings.Replace(saleSchema, `"int"`, `"string"`, 1))
	b.press("Check compatibility")
	b.see("Field 'total': The type string")
	b.seeNo("/fields/")
}

func TestNoticesAreTrueAndLinkToPages(t *testing.T) {
	t.Parallel()
	b := secured.visitAs(t, "sees-nothing")
	for path, want := range map[string]string{
		"groups": "No groups to show", "queues": "No queues to show", "transactions": "No transactional ids to show",
	} {
		b.open("/console/" + path)
		b.see(want, "no ACL allows you")
	}

	open.createTopic(t, "schemaless", 1)
	b = open.visit(t)
	b.open("/console/topic/table", "name", "schemaless")
	b.seeNo("ottla topic alter")
	b.press("set ottla.iceberg.mode")
	open.run(t, "topic", "alter", "schemaless", "--set", "ottla.iceberg.mode=json")
	b.open("/console/topic/table", "name", "schemaless")
	b.await("Mode json")
	b.seeNo("has no schema")
}
