package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/log/batch"
)

const (
	maxShownHeaders    = 200
	headerPreviewBytes = 1024
)

// shownHeader is a header of a record.
type shownHeader struct{ Name, Value preview }

// wholeRecord is a record with its own copy of the key and the value.
type wholeRecord struct {
	partition   *partitionLayout
	Offset      int64
	Time        time.Time
	key, value  []byte
	Headers     []shownHeader
	HeaderCount int
}

// readRecord returns the record that the parameters name, partition and offset name.
func (r *request) readRecord() (*wholeRecord, error) {
	t, err := r.readTopic()
	if err != nil {
		return nil, err
	}
	p, partitionErr := t.partition(r.arg("partition"))
	offset, offsetErr := parseInt("The offset", r.arg("offset"), 0, math.MaxInt64-1)
	if err := cmp.Or(partitionErr, offsetErr); err != nil {
		return nil, err
	}
	if p.Leader < 0 {
		return nil, cannotRead(t, kerr.LeaderNotAvailable)
	}
	var found *wholeRecord
	r.fetchRecords([]wantedRecords{{p, offset, 1, func(f fetched, failure error) {
		if err = failure; err != nil {
			return
		}
		_, err = f.walk(offset, offset+1, func(record *batch.Record) bool {
			found = copyRecord(p, record)
			return false
		})
	}}}, 0)
	switch {
	case err != nil && err != kerr.OffsetOutOfRange:
		return nil, cannotRead(t, cmp.Or(r.ctx.Err(), err))
	case found == nil:
		return nil, notFound("Partition %d of topic %s has no record at offset %d. It may not be written yet, or "+
			"have been deleted or compacted, or the offset is that of a transaction marker.", p.Partition, t.Name, offset)
	}
	return found, nil
}

func copyRecord(p *partitionLayout, record *batch.Record) *wholeRecord {
	w := &wholeRecord{
		partition: p, Offset: int64(record.Offset), Time: time.UnixMilli(record.Timestamp),
		key: bytes.Clone(record.Key), value: bytes.Clone(record.Value), HeaderCount: record.Headers.Len(),
	}
	for name, value := range record.Headers.All() {
		if len(w.Headers) == maxShownHeaders {
			break
		}
		w.Headers = append(w.Headers, shownHeader{previewOf(name, previewBytes), previewOf(value, headerPreviewBytes)})
	}
	return w
}

func showRecord(r *request) error {
	end, err := r.beginScan()
	if err != nil {
		return err
	}
	defer end()
	record, err := r.readRecord()
	if err != nil {
		return err
	}
	topic := record.partition.topic.Name
	return r.render(page{
		Template: "record", Section: "topics",
		Title: fmt.Sprintf("Partition %d, offset %d", record.partition.Partition, record.Offset),
		Crumbs: []crumb{
			{"Topics", topicsPath}, {topic, link(topicPath, "name", topic)},
			{"Records", link(recordsPath, "name", topic)},
		},
		Data: struct {
			*wholeRecord
			Parts []content
		}{record, []content{
			contentOf("key", record.key, r.arg("key")), contentOf("value", record.value, r.arg("value")),
		}},
	})
}

// downloadRecord sends the value or, with part=key, the key. No browser displays the response.
func downloadRecord(r *request) error {
	end, err := r.beginScan()
	if err != nil {
		return err
	}
	defer end()
	record, err := r.readRecord()
	if err != nil {
		return err
	}
	part, data := "value", record.value
	if r.arg("part") == "key" {
		part, data = "key", record.key
	}
	r.w.Header().Set("Content-Type", "application/octet-stream")
	r.w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s-%d-%d-%s.bin"`,
		record.partition.topic.Name, record.partition.Partition, record.Offset, part))
	http.ServeContent(r.w, r.http, "", time.Time{}, bytes.NewReader(data))
	return nil
}

func showProduce(r *request) error {
	t, err := r.readTopic()
	if err != nil {
		return err
	}
	return r.render(page{
		Template: "produce", Section: "topics", Title: "Produce a record", Data: t,
		Crumbs: []crumb{{"Topics", topicsPath}, {t.Name, link(topicPath, "name", t.Name)}},
	})
}

func produceRecord(r *request) error {
	t, err := r.readTopic()
	if err != nil {
		return err
	}
	record, err := r.recordOfForm(t.Name)
	if err != nil {
		return err
	}
	options := []kgo.Opt{
		kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(2 * maxFormBytes), kgo.RecordDeliveryTimeout(requestTimeout / 2),
		kgo.AllowIdempotentProduceCancellation(), // or no timeout applies to a record in flight; it is never sent again
	}
	if text := strings.TrimSpace(r.field("partition")); text != "" {
		p, err := t.partition(text)
		if err != nil {
			return err
		}
		if r.outage().Stale() && r.outage().IsSilent(p.Leader) { // and no other leader can be elected
			return admin.Cannot(fmt.Sprintf("produce to partition %d, whose leader, node %d, does not answer",
				p.Partition, p.Leader), r.outage().Err(), "")
		}
		record.Partition, options = p.Partition, append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	producer, err := r.newClient(options...)
	if err != nil {
		return err
	}
	closeProducer := sync.OnceFunc(producer.Close)
	defer closeProducer()
	defer context.AfterFunc(r.ctx, closeProducer)() // nothing else fails a record whose leader is frozen
	if err := producer.ProduceSync(r.ctx, record).FirstErr(); err != nil {
		return admin.Cannot("produce to topic "+t.Name, err, "")
	}
	// Back to the form, which links to the record: a producer may lack the permission to read it.
	return r.done(link(topicPath+"/produce", "name", t.Name, "partition", record.Partition, "offset", record.Offset),
		"Wrote the record to partition %d at offset %d.", record.Partition, record.Offset)
}

func (r *request) recordOfForm(topic string) (*kgo.Record, error) {
	key, keyErr := r.bytesOfField("key")
	value, valueErr := r.bytesOfField("value")
	headers, headersErr := parseNameValueLines("Headers", r.field("headers"))
	record := &kgo.Record{Topic: topic, Value: value}
	if len(key) > 0 {
		record.Key = key
	}
	if r.field("tombstone") != "" {
		if record.Value = nil; len(value) > 0 {
			return nil, badInput("A tombstone has no value: clear the value, or the check box.")
		}
	}
	for _, header := range headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: header[0], Value: []byte(header[1])})
	}
	return record, cmp.Or(keyErr, valueErr, headersErr)
}

// bytesOfField decodes the key or the value of the form. The result is not nil.
func (r *request) bytesOfField(name string) ([]byte, error) {
	if r.field("encoding") != "hex" {
		return []byte(strings.ReplaceAll(r.field(name), "\r\n", "\n")), nil // browsers send CRLF for a line break
	}
	decoded, err := hex.AppendDecode([]byte{}, []byte(strings.Join(strings.Fields(r.field(name)), "")))
	if err != nil {
		return nil, badInput("The %s must consist of pairs of hexadecimal digits.", name)
	}
	return decoded, nil
}
