package rest

// This file has the produce requests of v2, and what the plain route shares with them.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"ottla/controller/image"
	"ottla/internal/registry/schema"
	"ottla/internal/rest/kafka"
	"ottla/protocol"
)

type produceRequest struct {
	KeySchema     string         `json:"key_schema"`
	KeySchemaID   *looseInt32    `json:"key_schema_id"`
	ValueSchema   string         `json:"value_schema"`
	ValueSchemaID *looseInt32    `json:"value_schema_id"`
	Records       []*givenRecord `json:"records"`
}

type givenRecord struct {
	Key       json.RawMessage `json:"key"`
	Value     json.RawMessage `json:"value"`
	Partition *looseInt32     `json:"partition"`
}

type produceResponse struct {
	*apiError                      // if a record has failed
	Offsets       []producedOffset `json:"offsets"`
	KeySchemaID   *int32           `json:"key_schema_id"`
	ValueSchemaID *int32           `json:"value_schema_id"`
}

type producedOffset struct {
	Partition *int32  `json:"partition"`
	Offset    *int64  `json:"offset"`
	ErrorCode *code   `json:"error_code"`
	Error     *string `json:"error"`
}

// produceV2 writes nothing unless all records can be encoded.
func produceV2(r *request) error {
	f, ok := formatOf(r.contentType())
	if !ok {
		return errorf(wrongMediaType, "This path needs a Content-Type such as %s. Post plain records to "+
			"%s/topics/TOPIC/records.", jsonFormat.mediaType(), prefix)
	}
	partition, err := parsePartition(r.PathValue("partition"))
	if err := cmp.Or(err, r.mayWrite()); err != nil {
		return err
	}
	body, err := r.readProduceRequest()
	if err != nil {
		return err
	}
	if len(body.Records) == 0 {
		return errorf(unprocessable, "The request has no records.")
	}
	defer r.beginOperation()()
	t, err := r.topicToWrite()
	if err != nil {
		return err
	}
	key, err := r.partV2("key", f, body.KeySchemaID, body.KeySchema)
	if err != nil {
		return err
	}
	value, err := r.partV2("value", f, body.ValueSchemaID, body.ValueSchema)
	if err != nil {
		return err
	}
	records := make([]*kafka.Record, len(body.Records))
	for i, given := range body.Records {
		if given == nil {
			return inRecord(i, errorf(unprocessable, "a record cannot be null"))
		}
		record, err := newRecord(t, cmp.Or((*int32)(given.Partition), partition))
		var keyErr, valueErr error
		record.Key, keyErr = r.encode(key, given.Key)
		record.Value, valueErr = r.encode(value, given.Value)
		if err := cmp.Or(err, keyErr, valueErr); err != nil {
			return inRecord(i, err)
		}
		records[i] = record
	}
	return r.produce(t, records, produceResponse{KeySchemaID: key.schemaID(), ValueSchemaID: value.schemaID()})
}

// readProduceRequest decodes an invalid body again, record by record, to name the one at fault.
func (r *request) readProduceRequest() (body produceRequest, _ error) {
	text, err := r.readText(r.maxBody())
	if err != nil || len(text) == 0 {
		return body, err
	}
	err = r.decode(text, &body)
	var split struct{ Records []json.RawMessage }
	if err == nil || len(body.Records) == 0 || json.Unmarshal(text, &split) != nil {
		return body, err
	}
	for i, record := range split.Records {
		if err := decodeStrictly(record, new(givenRecord)); err != nil {
			return body, inRecord(i, err)
		}
	}
	return body, err
}

// mayWrite is checked before a body takes memory.
func (r *request) mayWrite() error {
	return r.require(protocol.OpWrite, protocol.ResourceTopic, r.PathValue("topic"))
}

func (r *request) partV2(name string, f format, id *looseInt32, text string) (p part, err error) {
	p = part{name: name, format: cmp.Or(f, binaryFormat)}
	choice := schemaChoice{subject: r.PathValue("topic") + "-" + name}
	switch {
	case id == nil && text == "", !f.hasSchema():
		return p, nil
	case id != nil:
		choice.hasID, choice.id = true, int32(*id)
	default:
		choice.text, choice.textType = text, schemaTypes[f]
	}
	p.encoder, err = r.encoder(choice)
	if err == nil && cmp.Or(p.encoder.Schema.Type, schema.Avro) != schemaTypes[f] {
		err = errorf(invalidSchema, "The %s schema does not have the format %s.", name, f)
	}
	return p, err
}

// newRecord returns a record even with an error.
func newRecord(t *image.Topic, partition *int32) (record *kafka.Record, err error) {
	record = &kafka.Record{Partition: kafka.AnyPartition, TimestampMs: time.Now().UnixMilli()}
	if partition != nil {
		record.Partition = *partition
		_, err = partitionOf(t, *partition)
	}
	return record, err
}

// produce answers 200 only if all records are committed. Otherwise the status is that of the gravest failure.
func (r *request) produce(t *image.Topic, records []*kafka.Record, resp produceResponse) error {
	r.write(t, records)
	resp.Offsets = make([]producedOffset, len(records))
	status, written, inDoubt := http.StatusOK, 0, false
	for i, record := range records {
		if record.Err == nil {
			resp.Offsets[i] = producedOffset{Partition: &record.Partition, Offset: &record.Offset}
			written++
			continue
		}
		e := describe(fmt.Errorf("partition %d: %w", record.Partition, record.Err))
		resp.Offsets[i] = producedOffset{ErrorCode: &e.Code, Error: &e.Message}
		inDoubt = inDoubt || errors.Is(record.Err, kafka.ErrInDoubt)
		if e.Code.status() > status && !errors.Is(record.Err, kafka.ErrWithheld) {
			status, resp.apiError = e.Code.status(), describe(inRecord(i, e))
		}
	}
	switch {
	case resp.apiError == nil && written < len(records):
		return errorf(retriableError, "The wait for the partitions has ended, and no record was written.")
	case resp.apiError != nil && len(records) > 1 && (written > 0 || !inDoubt):
		resp.Message += fmt.Sprintf(" (%d of %d records were written; see the offsets)", written, len(records))
	}
	return r.reply(status, resp)
}
