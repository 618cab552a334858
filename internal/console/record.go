package console

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/log/batch"
)

const maxShownHeaders = 200

// shownHeader is a header of a record.
type shownHeader struct{ Name, Value preview }

// wholeRecord is a record with its own copy of its bytes.
type wholeRecord struct {
	partition   *partitionLayout
	Offset      int64
	Time        time.Time
	Outcome     admin.Outcome
	stored      *kgo.Record
	Headers     []shownHeader
	HeaderCount int
}

// readLinkedTopic is readTopic for a link from a list of records, which has the parameter topic-id.
func (r *request) readLinkedTopic() (*topicLayout, error) {
	t, err := r.readTopic()
	if err != nil || r.arg("topic-id") == "" {
		return t, err
	}
	return t, t.checkSame(r.arg("topic-id"), "Load the list of records again.")
}

// readRecord returns the record that the parameters name, partition and offset name.
func (r *request) readRecord() (*wholeRecord, error) {
	t, err := r.readLinkedTopic()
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
	r.fetchRecords([]wantedRecords{{p, offset, 1, func(f admin.Fetched, failure error) {
		if err = failure; err != nil {
			return
		}
		_, err = f.WalkOutcomes(offset, offset+1, true, func(record *batch.Record, outcome admin.Outcome) bool {
			found = copyRecord(p, record)
			found.Outcome = outcome
			return false
		})
	}}}, readUncommitted)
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
		stored: new(clientRecord(p, record)), HeaderCount: record.Headers.Len(),
	}
	w.stored.Key, w.stored.Value = bytes.Clone(record.Key), bytes.Clone(record.Value)
	for i, h := range w.stored.Headers {
		w.stored.Headers[i].Value = bytes.Clone(h.Value)
	}
	for name, value := range record.Headers.All() {
		if len(w.Headers) == maxShownHeaders {
			break
		}
		share := maxTextBytes / min(w.HeaderCount, maxShownHeaders)
		w.Headers = append(w.Headers, shownHeader{previewOf(name, previewBytes), previewOf(value, share)})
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
	stored, topic, d := record.stored, record.stored.Topic, r.newRecordDecoder()
	return r.render(page{
		Template: "record", Section: "topics",
		Title: fmt.Sprintf("Partition %d, offset %d", record.partition.Partition, record.Offset),
		Crumbs: []crumb{
			{"Topics", topicsPath}, {topic, link(topicPath, "name", topic)},
			{"Records", link(recordsPath, "name", topic)},
		},
		Data: struct {
			*wholeRecord
			Parts []shownPart
		}{record, []shownPart{
			partOf("key", d.keyFormat, d.key(stored), d.decode(stored, "key", stored.Key, "")),
			partOf("value", d.valueFormat, d.value(stored), d.decode(stored, "value", stored.Value, "")),
		}},
	})
}

// downloadRecord sends the value or, with part=key, the key; with decoded, as the record's page has it.
// No browser displays the response.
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
	part, data, extension := "value", record.stored.Value, "bin"
	if r.arg("part") == "key" {
		part, data = "key", record.stored.Key
	}
	if r.arg("decoded") != "" {
		d := r.newRecordDecoder().decode(record.stored, part, data, "")
		if d.text == nil {
			return badInput("The %s cannot be decoded: %s", part, cmp.Or(d.Reason(), "it has no schema"))
		}
		data, extension = d.text, "json"
	}
	r.w.Header().Set("Content-Type", "application/octet-stream")
	r.w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s-%d-%d-%s.%s"`,
		record.partition.topic.Name, record.partition.Partition, record.Offset, part, extension))
	http.ServeContent(r.w, r.http, "", time.Time{}, bytes.NewReader(data))
	return nil
}
