//go:build tables

package tables

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func rowsEqualTheCommittedRecords(t *testing.T, c *cluster) {
	c.form(1)
	c.create("t", 3, keyValueMode, keepForever)
	c.flush("t")
	c.expect(c.query("ottla.t"), nil)

	for i, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(),
		kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		acrossMidnight := batch("t", 3, 20, "plain", day(i).Add(-30*time.Millisecond))
		c.produce(c.client(kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(time.Second)), acrossMidnight...)
	}
	c.produce(c.client(), oddRecords("t")...)
	abort := c.begin("a", batch("t", 3, 10, "aborted", day(1)))
	c.begin("b", batch("t", 3, 10, "committed", day(2)))(kgo.TryCommit)
	abort(kgo.TryAbort)
	c.awaitEnd(lastStable, "t")
	commit := c.begin("c", batch("t", 2, 10, "open", day(3)))
	c.produce(c.client(), batch("t", 3, 10, "behind", day(3))...)
	before := c.expectTopic("t")

	commit(kgo.TryCommit)
	c.awaitEnd(lastStable, "t")
	records := c.expectTopic("t")
	need(t, atLeast("records that waited for the open transaction", len(records)-len(before), 40))
	c.expectFiltersToSkipFiles("t", records)
}

func oddRecords(topic string) []*kgo.Record {
	records := []*kgo.Record{
		{},
		{Key: []byte{}, Value: []byte{}},
		{Key: bytes.Repeat([]byte{0xff}, 40), Value: bytes.Repeat([]byte{0, 0xff, 0x80}, 300_000)},
		{Headers: []kgo.RecordHeader{
			{Key: "twice", Value: []byte("1")}, {Key: "twice", Value: []byte{0xff}},
			{Key: "ohne Maß"}, {Value: []byte{}},
		}},
		{Timestamp: time.UnixMilli(0)},
		{Timestamp: time.UnixMilli(-1), Partition: 1}, // no timestamp
	}
	for _, r := range records {
		r.Topic = topic
	}
	return records
}

// expectTopic compares a table in the mode key_value with a consumer's records, and returns those.
func (c *cluster) expectTopic(topic string) []*kgo.Record {
	c.t.Helper()
	c.flush(topic)
	records := c.consume(topic)
	c.expect(c.query("ottla."+topic), rowsOf(records))
	return records
}

func (c *cluster) expectFiltersToSkipFiles(topic string, records []*kgo.Record) {
	q := c.query("ottla." + topic)
	all := c.plan(q).Files
	const leapDay = `"timestamp" >= '2024-02-29T00:00:00+00:00' AND "timestamp" <= '2024-03-01T00:00:00+00:00'`
	for filter, matches := range map[string]func(*kgo.Record) bool{
		leapDay: func(r *kgo.Record) bool {
			return !r.Timestamp.Before(day(1)) && !r.Timestamp.After(day(2))
		},
		`"timestamp" IS NULL`:                func(r *kgo.Record) bool { return r.Timestamp.UnixMilli() == -1 },
		`"partition" = 2 AND "offset" <= 10`: func(r *kgo.Record) bool { return r.Partition == 2 && r.Offset <= 10 },
		`"offset" >= 99`:                     func(r *kgo.Record) bool { return r.Offset >= 99 },
		`"value" IS NULL`:                    func(r *kgo.Record) bool { return r.Value == nil },
	} {
		q.Filter = filter
		want := slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool { return !matches(r) })
		need(c.t, atLeast("records with "+filter, len(want), 1))
		c.expect(q, rowsOf(want))
		need(c.t, atMost("files read for "+filter, c.plan(q).Files, all-1))
	}
}

func backfillReadsTheBucket(t *testing.T, c *cluster) {
	c.form(1)
	c.create("t", 2, keepForever, "remote.storage.enable=true", "local.retention.ms=1000")
	for i := range 3 {
		abort := c.begin("a", batch("t", 2, 50, "aborted", day(i)))
		c.begin("b", batch("t", 2, 50, "committed", day(i)))(kgo.TryCommit)
		abort(kgo.TryAbort)
		c.awaitEnd(lastStable, "t")
		c.flush("t")
	}
	c.awaitEnd(earliestLocal, "t")
	producer := c.client()
	c.produce(producer, batch("t", 2, 50, "local", time.Now())...)
	altered, err := kadm.NewClient(producer).AlterTopicConfigs(patient(t),
		[]kadm.AlterConfig{{Name: "ottla.iceberg.mode", Value: new("key_value")}}, "t")
	need(t, err)
	need(t, altered[0].Err)
	c.awaitRows(catalogOf(c.Nodes[0]), "ottla.t", 400)
	c.expectTopic("t")
}
