package sqs

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

// incoming is a message as its receiver gets it. Any Kafka record makes one, so no header is trusted to be valid.
type incoming struct {
	MessageID              string `json:"MessageId"`
	ReceiptHandle          string
	Body                   text
	MD5OfBody              string
	Attributes             map[string]string `json:",omitempty"`
	MessageAttributes      attributes        `json:",omitempty"`
	MD5OfMessageAttributes string            `json:",omitempty"`
}

func newIncoming(c *api.Call, q *api.Queue, asked *receiveRequest, r *lease.Record) incoming {
	m := incoming{
		MessageID: messageID(r), ReceiptHandle: newHandle(r.Receipt), Body: r.Value,
		MessageAttributes: messageAttributes(r, asked.MessageAttributeNames),
	}
	if !isText(r.Value) || header(r, encodingAttribute) == base64Encoding {
		m.Body = base64.StdEncoding.AppendEncode(nil, r.Value)
		// It is sent unasked, because the body cannot be understood without it.
		m.MessageAttributes[encodingAttribute] = attribute{DataType: "String", StringValue: text(base64Encoding)}
	}
	m.MD5OfBody, m.MD5OfMessageAttributes = digest(m.Body), m.MessageAttributes.digest()
	if names := slices.Concat(asked.AttributeNames, asked.MessageSystemAttributeNames); len(names) > 0 {
		m.Attributes = systemAttributes(c, q, r)
		maps.DeleteFunc(m.Attributes, func(name, value string) bool { return value == "" || !selects(names, name) })
	}
	return m
}

// header returns the last header with this name that is text, or "".
func header(r *lease.Record, name string) string {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name && isText(h.Value) {
			return string(h.Value)
		}
	}
	return ""
}

func newID() string { return uuid.NewString() }

// messageID is the id that the sender was given. A Kafka producer's record gets one from its position and timestamp.
func messageID(r *lease.Record) string {
	if id, err := uuid.Parse(header(r, api.IDHeader)); err == nil {
		return id.String()
	}
	position := fmt.Appendf(nil, "%d %d %d", r.Partition.Partition, r.Offset, r.TimestampMs)
	return uuid.NewSHA1(uuid.UUID(r.Partition.ID), position).String()
}

// sequenceNumber rises within a message group, as a number and as text.
func sequenceNumber(partition int32, offset protocol.Offset) string {
	return fmt.Sprintf("%d%019d", partition+1, offset)
}

func messageAttributes(r *lease.Record, patterns []string) attributes {
	as := attributes{}
	if len(patterns) == 0 {
		return as
	}
	var types map[string]string
	if encoded := header(r, api.TypesHeader); encoded != "" && json.Unmarshal([]byte(encoded), &types) != nil {
		types = nil
	}
	for _, h := range r.Headers {
		hidden := isOwnHeader(h.Key) || queueheader.IsTiming(h.Key) || h.Key == "" || !isText([]byte(h.Key))
		if !hidden && selects(patterns, h.Key) {
			as[h.Key] = attributeOf(h.Value, types[h.Key])
		}
	}
	return as
}

// attributeOf converts a header's value. If it does not fit dataType, it is a String if it can be, and else Binary.
func attributeOf(value []byte, dataType string) attribute {
	a := attribute{DataType: dataType, StringValue: value}
	if a.binary() {
		a.StringValue, a.BinaryValue = nil, value
	}
	switch {
	case a.fault() == "":
		return a
	case isText(value):
		return attribute{DataType: "String", StringValue: append(text{}, value...)} // a null value is empty
	}
	return attribute{DataType: "Binary", BinaryValue: value}
}

// systemAttributes has "" for those that the message lacks.
func systemAttributes(c *api.Call, q *api.Queue, r *lease.Record) map[string]string {
	receives := uint64(r.DeliveryCount)
	if earlier, err := strconv.ParseUint(header(r, queueheader.DeadLetterDeliveryCount), 10, 16); err == nil {
		receives += earlier
	}
	all := map[string]string{
		"SenderId":                         cmp.Or(header(r, api.SenderHeader), api.Account),
		"SentTimestamp":                    strconv.FormatInt(max(r.TimestampMs, 0), 10),
		"ApproximateReceiveCount":          strconv.FormatUint(receives, 10),
		"ApproximateFirstReceiveTimestamp": strconv.FormatInt(r.FirstLeasedMs, 10),
		"MessageGroupId":                   string(r.Key),
		traceAttribute:                     header(r, api.TraceHeader),
	}
	if !isText(r.Key) {
		all["MessageGroupId"] = base64.StdEncoding.EncodeToString(r.Key)
	}
	if source := header(r, queueheader.DeadLetterGroup); source != "" {
		all["DeadLetterQueueSourceArn"] = c.QueueARN(source)
	}
	if q.FIFO {
		all["SequenceNumber"] = sequenceNumber(r.Partition.Partition, r.Offset)
		all["MessageDeduplicationId"] = header(r, api.DeduplicationHeader)
	}
	return all
}
