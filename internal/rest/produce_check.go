package rest

// Many clients repeat a whole request after any status but 200. So this node looks for the refusals that it can
// foresee before it writes the first of several records. The leaders still check each batch themselves.

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/ingest"
	"ottla/internal/rest/kafka"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

// write gives each record an offset or an error.
func (r *request) write(t *image.Topic, records []*kafka.Record) {
	if r.foreseeRefusal(t, records) || !r.awaitPartitions(t, records) {
		kafka.Withhold(records)
		return
	}
	r.client.ProduceTogether(r.s.writing, t, records, operationTimeout)
}

// foreseeRefusal sets the error of each record that breaks a rule of its topic, and reports whether there is one.
func (r *request) foreseeRefusal(t *image.Topic, records []*kafka.Record) (found bool) {
	if len(records) == 1 {
		return false
	}
	kafka.AssignPartitions(t, records)
	rules := r.rulesOf(t)
	for _, record := range records {
		record.Err = rules.refusal(record)
		if record.Err != nil {
			found = true
			r.logRefusal(int64(rules.builder.Size()), record.Err)
		}
	}
	return found
}

// awaitPartitions ends when the client leaves. Otherwise each of its attempts would be written after an outage.
func (r *request) awaitPartitions(t *image.Topic, records []*kafka.Record) bool {
	waiting, cancel := context.WithCancel(r.ctx)
	defer cancel()
	defer context.AfterFunc(r.Context(), cancel)()
	return r.client.AwaitPartitions(r.ctx, waiting, t, records, r.s.cluster.Image().ConfiguredMinISR(t.Name))
}

// topicRules checks records as a leader would, each in a batch of its own.
type topicRules struct {
	topic     string
	overrides map[string]string
	config    log.Config
	schemas   ingest.Check // nil if the topic checks none, or the registry has not answered
	await     func(done <-chan struct{}) error
	builder   *batch.Builder
	built     []byte
}

func (r *request) rulesOf(t *image.Topic) *topicRules {
	values := r.s.Settings()
	values.Override = r.s.cluster.Image().Config(config.Topic, t.Name)
	rules := &topicRules{
		topic: t.Name, overrides: values.Override, config: log.ConfigFrom(values), builder: batch.NewBuilder(),
	}
	if config.ChecksSchemas(values.Override) {
		rules.schemas = r.s.Ingest.NewCheck()
		rules.await = func(done <-chan struct{}) error {
			select {
			case <-done:
				return nil
			case <-r.ctx.Done():
				return r.ctx.Err()
			}
		}
	}
	return rules
}

func (t *topicRules) refusal(record *kafka.Record) error {
	t.builder.Reset()
	t.builder.Add(record.TimestampMs, record.Key, record.Value, record.Headers...)
	if size, limit := t.builder.Size(), min(int64(t.config.MaxMessageBytes), t.config.SegmentBytes); int64(size) > limit {
		return protocol.Errorf(kerr.MessageTooLarge, "the record needs a batch of %d bytes, and the topic's "+
			"max.message.bytes and segment.bytes allow %d", size, limit)
	}
	t.built = t.builder.Build(t.built[:0])
	validate := func(checker batch.Checker) error {
		var header batch.Header
		if err := batch.ParseHeader(t.built, &header); err != nil {
			return err
		}
		return batch.Validate(t.built, &header, batch.ValidateOptions{
			Partition:    protocol.TopicPartition{Topic: t.topic, Partition: record.Partition},
			KeysRequired: t.config.Compact, Now: time.Now().UnixMilli(), Timestamps: t.config.Timestamps,
			MaxDecompressed: len(t.built), MaxRecordBytes: t.config.MaxRecordBytes, Checker: checker,
		})
	}
	var err error
	if t.schemas != nil {
		err = t.schemas.Append(t.topic, t.overrides, validate, t.await)
	}
	if kerr.IsRetriable(err) { // the leader asks the registry again
		t.schemas = nil
	}
	if t.schemas == nil {
		err = validate(nil)
	}
	if rejected, ok := errors.AsType[*batch.RecordErrors](err); ok {
		rejected.Err = protocol.Errorf(kerr.InvalidRecord, "%s", rejected.Records[0].Message)
		return rejected.RuleError
	}
	return err
}
