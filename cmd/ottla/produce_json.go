package main

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/meta/partitioner"
)

// jsonGrowth bounds how much longer a line of JSON is than its record: a control character takes six bytes.
const jsonGrowth = 7

func (f *produceFlags) readsJSON() bool { return f.format == "json" }

func (f *produceFlags) checkFormat(c *cobra.Command) error {
	if !f.readsJSON() {
		if f.format != "lines" {
			return usageErrorf(c, "invalid --input %q: use lines or json", f.format)
		}
		return nil
	}
	for _, flag := range []string{"key", "key-separator", "tombstone", "raw", "schema", "key-schema"} {
		if c.Flags().Changed(flag) {
			return usageErrorf(c, "--%s does not go with --input json, whose lines have the exact keys and values",
				flag)
		}
	}
	f.keepsPlace = !c.Flags().Changed("partition")
	return nil
}

// jsonRecord is a line of "consume --output json".
type jsonRecord struct {
	Partition *int32   `json:"partition"`
	Timestamp *string  `json:"timestamp"`
	Key       jsonPart `json:"key"`
	Value     jsonPart `json:"value"`
	Headers   []struct {
		Key   jsonPart `json:"key"`
		Value jsonPart `json:"value"`
	} `json:"headers"`

	KeySchema   jsontext.Value `json:"key_schema"`
	ValueSchema jsontext.Value `json:"value_schema"`

	// These say where the record was, and how it was read.
	Topic         string `json:"topic"`
	Offset        *int64 `json:"offset"`
	DeliveryCount int32  `json:"delivery_count"`
	KeyError      string `json:"key_error"`
	ValueError    string `json:"value_error"`
	RecordType    string `json:"record_type"`
}

// jsonPart is a key or a value: null, a string, or {"base64":...}.
type jsonPart struct {
	bytes          []byte
	given, invalid bool
}

// UnmarshalJSON leaves the report of an invalid part to the caller, which knows whether --decode has made it.
func (p *jsonPart) UnmarshalJSON(text []byte) (err error) {
	p.given = true
	switch jsontext.Value(text).Kind() {
	case 'n':
	case '"':
		p.bytes, err = jsontext.AppendUnquote(make([]byte, 0, len(text)), text)
	default:
		var binary struct {
			Base64 []byte `json:"base64"`
		}
		p.invalid = json.Unmarshal(text, &binary, json.RejectUnknownMembers(true)) != nil || binary.Base64 == nil
		p.bytes = binary.Base64
	}
	return err
}

func (p *production) recordOfJSON(ctx context.Context, cl *kgo.Client, line []byte) (*kgo.Record, error) {
	r, err := parseRecord(line)
	if err != nil { // not wrapped: an io.EOF would pass for the end of the input
		return nil, fmt.Errorf("line %d is not a record as \"ottla consume --output json\" writes it: %s",
			p.input.lines, cell(err.Error()))
	}
	if !p.keepsPlace {
		r.Partition = p.partition
	}
	r.Headers = append(r.Headers, p.parsedHeaders...)
	source := r.Topic
	r.Topic = p.topic
	if p.keepsPlace && r.Key != nil && r.Partition >= 0 && source != "" && source != p.topic {
		r.Context, err = p.sourceContext(ctx, cl, source)
	}
	return r, err
}

// sourcePartitions is the key in a record's context for the number of partitions of the topic that its line names.
type sourcePartitions struct{}

// sourceContext returns the context for records from source. It has 0 partitions if the cluster lacks or hides that
// topic.
func (p *production) sourceContext(ctx context.Context, cl *kgo.Client, source string) (context.Context, error) {
	if p.sources[source] == nil {
		resp, err := admin.MetadataRequest(source).RequestWith(ctx, cl)
		if err != nil {
			return nil, fmt.Errorf("cannot look up the topic that line %d comes from: %w", p.input.lines, err)
		}
		partitions := 0
		for _, t := range resp.Topics {
			partitions = len(t.Partitions)
		}
		p.sources[source] = context.WithValue(context.Background(), sourcePartitions{}, partitions)
	}
	return p.sources[source], nil
}

// misplacesKey reports whether r comes from a topic with fewer partitions, so that the producers of this topic would put
// its key elsewhere.
func misplacesKey(r *kgo.Record, partitions int) bool {
	ofSource, _ := r.Context.Value(sourcePartitions{}).(int)
	return ofSource > 0 && ofSource < partitions
}

// parseRecord returns a record whose Topic is the one that the line comes from.
func parseRecord(line []byte) (_ *kgo.Record, err error) {
	var in jsonRecord
	if err := json.Unmarshal(line, &in, json.RejectUnknownMembers(true)); err != nil {
		if wrong, ok := errors.AsType[*json.SemanticError](err); ok {
			return nil, fmt.Errorf("the field %q is unknown or has the wrong type", wrong.JSONPointer.LastToken())
		}
		return nil, errors.New(strings.TrimPrefix(err.Error(), "jsontext: "))
	}
	if in.KeySchema != nil || in.ValueSchema != nil {
		return nil, errors.New("it lacks the bytes of its key or value; consume without --decode")
	}
	if in.Offset != nil && in.Topic == "" {
		return nil, errors.New(`it has an offset and no topic, like a download from the console, whose keys and ` +
			`values may be decoded; use the console's "Copy to a topic"`)
	}
	if !in.Value.given {
		return nil, errors.New(`it has no field "value"`)
	}
	r := &kgo.Record{Topic: in.Topic, Partition: -1, Key: in.Key.bytes, Value: in.Value.bytes}
	invalid := in.Key.invalid || in.Value.invalid
	for _, h := range in.Headers {
		if h.Key.bytes == nil && !h.Key.invalid {
			return nil, errors.New("a header has no key")
		}
		invalid = invalid || h.Key.invalid || h.Value.invalid
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: string(h.Key.bytes), Value: h.Value.bytes})
	}
	if invalid {
		return nil, errors.New(`each key and value must be null, a string, or {"base64":"..."} with valid base64`)
	}
	if in.Partition != nil {
		r.Partition = max(*in.Partition, -1)
	}
	if in.Timestamp != nil {
		r.Timestamp, err = parseTimestamp(*in.Timestamp)
	}
	return r, err
}

// parseTimestamp reads RFC 3339 with any number of digits in the year, as microseconds sent as milliseconds have.
func parseTimestamp(text string) (time.Time, error) {
	digits, rest, _ := strings.Cut(text, "-")
	year, yearErr := strconv.Atoi(digits)
	t, err := time.Parse(time.RFC3339Nano, fmt.Sprintf("%d-%s", 2000+year%400, rest)) // the calendar repeats
	if yearErr != nil || err != nil || len(digits) < 4 || len(digits) > 9 {
		return t, fmt.Errorf("the timestamp %.40q is not like 2026-01-02T15:04:05.678Z", text)
	}
	return t.AddDate(year-t.Year(), 0, 0), nil
}

// partitionerOfJSON places a record in the partition of its line, or else by its key.
func (p *production) partitionerOfJSON(string) func(*kgo.Record, int) int {
	return func(r *kgo.Record, partitions int) int {
		p.partitions.Store(int32(partitions))
		switch {
		case misplacesKey(r, partitions):
			return -1 // the client fails the record
		case r.Partition >= 0:
			return int(r.Partition)
		case r.Key != nil:
			return int(partitioner.Java.Partition(r.Key, partitions))
		}
		return rand.IntN(partitions)
	}
}

// checkPartition explains why the client has refused a line's partition.
func (p *production) checkPartition(r *kgo.Record, partition int32, line int64) error {
	switch n := p.partitions.Load(); {
	case misplacesKey(r, int(n)):
		return fmt.Errorf("line %d comes from a topic with fewer partitions, so its key belongs in another one here; "+
			`--partition -1 places each record by its key, and a line without "topic" and "offset" keeps its partition`,
			line)
	case n > 0 && partition >= n:
		return fmt.Errorf("line %d is for partition %d, but the topic has %s; --partition -1 places each record by "+
			"its key", line, partition, count(int64(n), "partition"))
	}
	return nil
}
