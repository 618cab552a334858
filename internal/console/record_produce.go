package console

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/serde"
)

// producedPart is the key or the value in the form.
type producedPart struct {
	Part, EncodingField string
	Subject             string
	Registered          bool // Subject exists, so the form starts with its schema
}

func showProduce(r *request, t *topicLayout) error {
	registry, unanswered := impatient(r.registry()), false
	part := func(name, encodingField string) producedPart {
		_, err := registry.Versions(r.ctx, t.Name+"-"+name, false) // the form also works without a registry
		code := api.CodeOf(err)
		off := code == api.NoRoute && r.console.Registry == nil
		if err != nil && !off && code != api.SubjectNotFound && code != api.Forbidden {
			unanswered = true
		}
		return producedPart{name, encodingField, t.Name + "-" + name, err == nil}
	}
	key, value := part("key", "key-encoding"), part("value", "encoding")
	return r.render(topicFormPage(t, "produce", "Produce a record", "", struct {
		Name       string
		Key, Value producedPart
		Unanswered bool // the registry has not said whether the subjects exist
	}{t.Name, key, value, unanswered}))
}

func produceRecord(r *request, t *topicLayout) error {
	record, err := r.recordOfForm(t.Name)
	if err != nil {
		return err
	}
	options := []kgo.Opt{
		kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(2 * maxFormBytes), kgo.RecordDeliveryTimeout(requestTimeout / 2),
		kgo.AllowIdempotentProduceCancellation(), // or no timeout applies to a record in flight; it is never sent again
		// KafkaJS cannot read the default, Snappy.
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if text := strings.TrimSpace(r.field("partition")); text != "" {
		p, err := t.partition(text)
		if err != nil {
			return err
		}
		if r.outage().Stale() && r.outage().IsSilent(p.Leader) { // and no other leader can be elected
			return admin.ToWrite.Cannot(fmt.Sprintf("produce to partition %d, whose leader, node %d, does not answer",
				p.Partition, p.Leader), r.outage().Err(), "")
		}
		record.Partition, options = p.Partition, append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	var attempts produceAttempts
	producer, err := r.newClient(append(options, kgo.WithHooks(&attempts))...)
	if err != nil {
		return err
	}
	closeProducer := sync.OnceFunc(producer.Close)
	defer closeProducer()
	defer context.AfterFunc(r.ctx, closeProducer)() // nothing else fails a record whose leader is frozen
	if failure := producer.ProduceSync(r.ctx, record).FirstErr(); failure != nil {
		if err := r.explainRefused(t, record, failure, &attempts); err != nil {
			return err
		}
	}
	// Back to the form, which links to the record: a producer may lack the permission to read it.
	return r.done(link(topicPath+"/produce", "name", t.Name, "partition", record.Partition, "offset", record.Offset),
		"Wrote the record to partition %d at offset %d.", record.Partition, record.Offset)
}

func (r *request) recordOfForm(topic string) (record *kgo.Record, err error) {
	record = &kgo.Record{Topic: topic}
	if r.field("key") != "" {
		if record.Key, err = r.bytesOfField("key", cmp.Or(r.field("key-encoding"), r.field("encoding"))); err != nil {
			return nil, err
		}
	}
	if r.field("tombstone") == "" {
		record.Value, err = r.bytesOfField("value", r.field("encoding"))
	} else if r.field("value") != "" {
		err = badInput("A tombstone has no value: clear the value, or the check box.")
	}
	headers, headersErr := parseNameValueLines("Headers", r.field("headers"))
	for _, header := range headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: header[0], Value: []byte(header[1])})
	}
	return record, cmp.Or(err, headersErr)
}

// textArea returns a field with plain line breaks, for which browsers send CRLF.
func (r *request) textArea(name string) string {
	return strings.ReplaceAll(r.field(name), "\r\n", "\n")
}

// bytesOfField encodes the key or the value of the form. The result is not nil.
func (r *request) bytesOfField(part, encoding string) ([]byte, error) {
	text := r.textArea(part)
	switch encoding {
	case "schema":
		return r.encodeBySchema(part, text)
	case "int32":
		n, err := parseInt("The "+part, text, math.MinInt32, math.MaxInt32)
		return binary.BigEndian.AppendUint32(nil, uint32(n)), err
	case "int64":
		n, err := parseInt("The "+part, text, math.MinInt64, math.MaxInt64)
		return binary.BigEndian.AppendUint64(nil, uint64(n)), err
	case "uuid":
		var id schema.GUID
		if text = strings.TrimSpace(text); text == "" || id.UnmarshalText([]byte(text)) != nil {
			return nil, badInput("The %s must be a UUID, such as 123e4567-e89b-42d3-a456-426614174000.", part)
		}
		return id[:], nil
	case "hex":
		b, err := hex.AppendDecode([]byte{}, []byte(strings.Join(strings.Fields(text), "")))
		if err != nil {
			return nil, badInput("The %s must consist of pairs of hexadecimal digits.", part)
		}
		return b, nil
	}
	return []byte(text), nil
}

func (r *request) encodeBySchema(part, document string) ([]byte, error) {
	subject := cmp.Or(strings.TrimSpace(r.field(part+"-subject")), r.arg("name")+"-"+part)
	version, err := parseVersion(r.field(part+"-version"), api.Latest)
	if err != nil {
		return nil, err
	}
	end, err := r.beginScan() // a parsed schema takes as much memory here as in a scan
	if err != nil {
		return nil, err
	}
	defer end()
	encoder, err := serde.NewEncoder(r.ctx, r.registry(), subject, version, strings.TrimSpace(r.field(part+"-message")))
	if _, unknown := errors.AsType[serde.MessageError](err); unknown {
		return nil, badInput("Cannot encode the %s with %s: %v.", part, subject, err)
	} else if err != nil {
		return nil, registryError("read the schema of the "+part, err)
	}
	b, err := encoder.Encode([]byte(document))
	if err != nil {
		return nil, badInput("The %s does not fit version %d of %s: %v.", part, encoder.Schema.Version, subject, err)
	}
	return b, nil
}
