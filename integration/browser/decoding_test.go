//go:build browser

package browser

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
)

const saleSchema = `{"type":"record","name":"Sale","fields":[{"name":"status","type":"string"},
	{"name":"total","type":"int"}]}`

// register returns the prefix of the records of a schema.
func (c *cluster) register(t *testing.T, subject string, format schema.Type, text string) string {
	t.Helper()
	s := api.Schema{Subject: subject, Content: api.Content{Type: format, Text: text}}
	s, err := client.OverKafka(c.client(t)).Register(t.Context(), s, false)
	must(t, err)
	return string(schema.AppendID(nil, *s.ID))
}

func TestRecordsAreProducedDecodedAndFoundByTheirSchema(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, c *cluster) {
		const uuid = "123e4567-e89b-42d3-a456-426614174000"
		id := c.register(t, "sales-value", schema.Avro, saleSchema)
		c.register(t, "sale.proto", schema.Protobuf,
			`syntax = "proto3"; message Other {} message Sale { string status = 1; int32 total = 2; }`)
		c.createTopic(t, "sales", 1, kgo.StringRecord(id+"\x7etruncated"), kgo.StringRecord("\x00\x00\x0f\x42\x3funknown"),
			kgo.StringRecord(`{"status": "refunded", "total": 5}`))
		b := c.visit(t)
		b.open("/console/topic/produce", "name", "sales")
		b.fill("key", "-42", "key-encoding", "int64", "value", `{"status": "refunded", "total": "many"}`)
		b.press("Produce")
		b.see("The value does not fit version 1 of sales-value", "total")
		b.screenshot("produce-by-schema")
		b.fill("value", `{"status": "refunded", "total": 1234}`)
		b.press("Produce")
		b.fill("key", uuid, "key-encoding", "uuid", "value", fmt.Sprintf(`{"status": %q}`, markup),
			"value-subject", "sale.proto", "value-message", "Sale")
		b.press("Produce")
		b.press("Show the record")
		b.see("Protobuf Sale sale.proto, version 1", "<img id=injected", uuid)

		const refund = `int64 -42 Avro Sale {"status":"refunded","total":1234}`
		b.open("/console/topic/records", "name", "sales")
		b.see(refund, "UUID "+uuid, "hex 00 00 0f 42 3f", "not decode with schema 999999")
		b.screenshot("records-decoded")
		b.search("1234")
		b.watch("1 shown", refund)
		b.fill("where", "value.status = ")
		b.search("")
		b.see("The condition has a mistake at position")
		b.fill("where", "value.status = 'refunded'")
		b.press("Show")
		b.watch("2 shown", "Matches may be missing")
		b.screenshot("records-by-field")
		b.fill("where", "value.total > 100 AND key = -42", "value", "schema")
		b.press("Show")
		b.watch("1 shown", refund)
		b.tap(".records a")
		b.press("Open on its own page")
		b.see(`"total": 1234`, "As JSON")
		b.screenshot("record-decoded")
		b.press("Hex")
		b.see("ff ff ff d6")
		b.press("sales-value, version 1")
		b.see(`"name": "Sale"`)
		b.open("/console/topic/record", "name", "sales", "partition", "0", "offset", "0")
		b.see("The value is shown as it is stored", "status", "truncated")
		b.screenshot("record-undecodable")

		b.open("/console/topic/records", "name", "sales", "from", "live", "key", "hex")
		c.produce(t, "sales", kgo.KeyStringRecord("k", id+"\x08live\x02"))
		b.watch(`hex 6b Avro Sale {"status":"live","total":1}`)
	})
}

func TestDeadLettersAreDecodedAsTheUser(t *testing.T) {
	t.Parallel()
	id := secured.register(t, "refunds-value", schema.Avro, saleSchema)
	secured.run(t, "queue", "create", "refunds", "-p", "1")
	secured.produce(t, "refunds", kgo.StringRecord(id+"\x08late\x02"))
	secured.reject(t, "refunds", "refunds", 1)
	b := secured.visit(t)
	b.open("/console/queue/dead-letters", "name", "refunds")
	b.await(`Avro Sale {"status":"late","total":1}`)

	b = secured.visitAs(t, "byte-reader", "read topic/dlq.refunds")
	b.open("/console/topic/records", "name", "dlq.refunds")
	b.await("6c 61 74 65", "needs the permission Describe")
	b.seeNo(`"total"`)
	b.open("/console/schemas")
	b.see("No schemas to show")
	b.open("/console/schema", "name", "refunds-value")
	b.see("Permission denied")
}

func TestGroupRecordsAreDecoded(t *testing.T) {
	t.Parallel()
	open.run(t, "queue", "create", "decoded-queue", "-p", "1")
	open.produce(t, "decoded-queue", kgo.StringRecord("a"))
	open.reject(t, "decoded-queue", "decoded-queue", 1)
	open.run(t, "consume", "decoded-queue", "--group", "decoded-group", "--count", "1")
	b := open.visit(t)
	b.open("/console/topic/records", "name", "__consumer_offsets", "q", "decoded-", "in", "key")
	b.watch(`{"group":"decoded-group","topic":"decoded-queue","partition":0,"type":"OffsetCommit"} {"offset":1,`,
		`"topics":["decoded-queue"]`, `"partitions":[0]`, "no more records")
	b.screenshot("records-consumer-offsets")
	if b.has(".reason") {
		t.Error(b.text("tr:has(.reason)"))
	}
}
