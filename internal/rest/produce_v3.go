package rest

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"ottla/controller/image"
	"ottla/internal/registry/schema"
	"ottla/internal/rest/kafka"
	"ottla/log/batch"
)

type recordV3 struct {
	Partition *int32 `json:"partition_id"`
	Headers   []struct {
		Name  *string `json:"name"`
		Value []byte  `json:"value"`
	} `json:"headers"`
	Key       *dataV3    `json:"key"`
	Value     *dataV3    `json:"value"`
	Timestamp *time.Time `json:"timestamp"`
}

type dataV3 struct {
	Type     string          `json:"type"`
	Subject  string          `json:"subject"`
	Strategy string          `json:"subject_name_strategy"`
	ID       *int32          `json:"schema_id"`
	Version  int32           `json:"schema_version"`
	Schema   string          `json:"schema"`
	Data     json.RawMessage `json:"data"`
}

type reportV3 struct {
	Code      code          `json:"error_code"`
	Cluster   string        `json:"cluster_id"`
	Topic     string        `json:"topic_name"`
	Partition int32         `json:"partition_id"`
	Offset    int64         `json:"offset"`
	Timestamp string        `json:"timestamp"`
	Key       *dataReportV3 `json:"key,omitempty"`
	Value     *dataReportV3 `json:"value,omitempty"`
}

type dataReportV3 struct {
	Type    string `json:"type"`
	Subject string `json:"subject,omitempty"`
	ID      *int32 `json:"schema_id,omitempty"`
	Version int32  `json:"schema_version,omitempty"`
	Size    int    `json:"size"`
}

// writeV3 produces records independently of each other, and returns a line for each. first is the index of the first in
// the request. The status is that of the gravest failure.
func (r *request) writeV3(first int, texts []json.RawMessage) (out []byte, status int) {
	defer r.beginOperation()()
	t, topicErr := r.topicToWrite()
	records, reports := make([]*kafka.Record, len(texts)), make([]reportV3, len(texts))
	var valid []*kafka.Record
	for i, text := range texts {
		err := topicErr
		if err == nil {
			records[i], err = r.parseV3(t, text, &reports[i])
		}
		if err != nil {
			records[i] = &kafka.Record{Err: err}
			r.logRefusal(int64(len(text)), err)
			continue
		}
		valid = append(valid, records[i])
	}
	if len(valid) > 0 {
		r.client.Produce(r.ctx, t, valid)
	}
	status = http.StatusOK
	for i, record := range records {
		if record.Err != nil {
			e := describe(inRecord(first+i, record.Err))
			out, status = appendReport(out, e), max(status, e.Code.status())
			continue
		}
		report := &reports[i]
		report.Code, report.Cluster, report.Topic = http.StatusOK, r.s.ClusterID, t.Name
		report.Partition, report.Offset, report.Timestamp = record.Partition, record.Offset, formatTime(record.TimestampMs)
		out = appendReport(out, report)
	}
	return out, status
}

// appendReport ends a line as Confluent does, for clients that split there.
func appendReport(out []byte, v any) []byte { return append(appendJSON(out, v), "\r\n"...) }

func (r *request) parseV3(t *image.Topic, text []byte, report *reportV3) (*kafka.Record, error) {
	var given *recordV3
	if err := r.decode(text, &given); err != nil {
		if codeOf(err) == unprocessable {
			err = errorf(badRequest, "%v", err)
		}
		return nil, err
	}
	if given == nil {
		return nil, errorf(badRequest, "a record cannot be null")
	}
	record, err := newRecord(t, given.Partition)
	if err != nil {
		return nil, err
	}
	if given.Timestamp != nil {
		record.TimestampMs = given.Timestamp.UnixMilli()
	}
	if record.TimestampMs < 0 {
		return nil, errorf(badRequest, "a timestamp cannot be before 1970")
	}
	for _, h := range given.Headers {
		if h.Name == nil {
			return nil, errorf(badRequest, "a header needs a name")
		}
		record.Headers = append(record.Headers, batch.RecordHeader{Key: *h.Name, Value: h.Value})
	}
	if record.Key, report.Key, err = r.encodeV3("key", given.Key); err != nil {
		return nil, err
	}
	record.Value, report.Value, err = r.encodeV3("value", given.Value)
	return record, err
}

func (r *request) encodeV3(name string, d *dataV3) ([]byte, *dataReportV3, error) {
	if d == nil || (d.Type == "" && isNull(d.Data) && !d.namesSchema()) {
		return nil, nil, nil
	}
	p, err := r.partV3(name, d)
	if err != nil {
		return nil, nil, err
	}
	encoded, err := r.encode(p, d.Data)
	report := &dataReportV3{Type: strings.ToUpper(string(p.format)), ID: p.schemaID(), Size: len(encoded)}
	if p.encoder != nil {
		report.Subject, report.Version = p.encoder.Schema.Subject, p.encoder.Schema.Version
	}
	return encoded, report, err
}

func (d *dataV3) namesSchema() bool {
	return d.Subject != "" || d.Strategy != "" || d.ID != nil || d.Version != 0 || d.Schema != ""
}

// conflict says why the fields do not fit together, or returns "".
func (d *dataV3) conflict(f format) string {
	switch {
	case f != "" && f != stringFormat && !f.isOfV2():
		return "type must be BINARY, JSON, STRING, AVRO, JSONSCHEMA or PROTOBUF"
	case f != "" && !f.hasSchema() && d.namesSchema():
		return "this type takes no subject and no schema"
	case f.hasSchema() != (d.Schema != ""):
		return "the types AVRO, JSONSCHEMA and PROTOBUF go together with schema; leave both out for a registered schema"
	case d.ID != nil && d.Version != 0, d.Schema != "" && (d.ID != nil || d.Version != 0):
		return "give only one of schema_id, schema_version and schema"
	case d.Strategy != "" && (d.Strategy != "TOPIC_NAME" || d.Subject != ""):
		return "subject_name_strategy can only be TOPIC_NAME; for another subject, give subject in its place"
	}
	return ""
}

func (r *request) partV3(name string, d *dataV3) (p part, err error) {
	p = part{name: name, format: format(strings.ToLower(d.Type))}
	if conflict := d.conflict(p.format); conflict != "" {
		return p, errorf(badRequest, "%s: %s", name, conflict)
	}
	if p.format != "" && !p.format.hasSchema() {
		return p, nil
	}
	choice := schemaChoice{
		subject: cmp.Or(d.Subject, r.PathValue("topic")+"-"+name),
		version: d.Version, text: d.Schema, textType: schemaTypes[p.format],
	}
	if d.ID != nil {
		choice.hasID, choice.id = true, *d.ID
	}
	if p.encoder, err = r.encoder(choice); err != nil {
		return p, err
	}
	for f, schemaType := range schemaTypes {
		if schemaType == cmp.Or(p.encoder.Schema.Type, schema.Avro) {
			p.format = f
		}
	}
	return p, nil
}
