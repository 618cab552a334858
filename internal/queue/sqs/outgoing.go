package sqs

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/queueheader"
)

const (
	// encodingAttribute says that the body is the record's value in base64, which is its only value.
	encodingAttribute = "ottla.encoding"
	base64Encoding    = "base64"

	traceAttribute = "AWSTraceHeader"
	maxTraceBytes  = 1024
)

// outgoing is a message as its sender gives it.
type outgoing struct {
	entryID
	MessageBody             text
	MessageAttributes       attributes
	MessageSystemAttributes attributes
	DelaySeconds            *int64
	GroupID                 *string `json:"MessageGroupId"`
	DeduplicationID         *string `json:"MessageDeduplicationId"`

	value []byte // of the record; set by check
}

func (m *outgoing) size() int     { return len(m.MessageBody) + m.MessageAttributes.size() }
func (m *outgoing) delayed() bool { return m.DelaySeconds != nil && *m.DelaySeconds > 0 }

func (m *outgoing) checkRequiredIDs(q *api.Queue) error {
	switch {
	case q.FIFO && m.GroupID == nil:
		return api.Missing("MessageGroupId")
	case q.FIFO && m.DeduplicationID == nil && !q.ContentDeduplication:
		return api.InvalidParameterValue.Errorf("The queue should either have ContentBasedDeduplication enabled or " +
			"MessageDeduplicationId provided explicitly")
	}
	return nil
}

func (m *outgoing) check(q *api.Queue) error {
	const wrongType = "The request include parameter that is not valid for this queue type" // SQS's wording
	switch {
	case len(m.MessageBody) == 0:
		return api.Missing("MessageBody")
	case m.size() > q.MaxMessageBytes:
		return api.InvalidParameterValue.Errorf("One or more parameters are invalid. Reason: Message must be shorter "+
			"than %d bytes.", q.MaxMessageBytes)
	case !isText(m.MessageBody):
		return api.InvalidMessageContents.Errorf("The message body has an invalid character: %s.", textRule)
	case q.FIFO && m.delayed():
		return api.Invalid("DelaySeconds", *m.DelaySeconds, wrongType)
	case !q.FIFO && m.DeduplicationID != nil:
		return api.Invalid("MessageDeduplicationId", *m.DeduplicationID, wrongType)
	}
	_, err := seconds("DelaySeconds", m.DelaySeconds, 0, api.MaxDelay)
	return cmp.Or(err, checkToken("MessageGroupId", m.GroupID), checkToken("MessageDeduplicationId", m.DeduplicationID),
		m.MessageAttributes.check(), m.checkSystemAttributes(), m.decodeBody())
}

func (m *outgoing) checkSystemAttributes() error {
	for name, a := range m.MessageSystemAttributes {
		if name != traceAttribute || a.DataType != "String" || a.fault() != "" || len(a.StringValue) > maxTraceBytes {
			return api.InvalidParameterValue.Errorf("Message system attribute '%.256s' is invalid. The only one is %s, "+
				"a String of 1 to %d bytes.", name, traceAttribute, maxTraceBytes)
		}
	}
	return nil
}

func (m *outgoing) decodeBody() (err error) {
	encoding, encoded := m.MessageAttributes[encodingAttribute]
	switch {
	case !encoded:
		m.value = m.MessageBody
		return nil
	case string(encoding.StringValue) != base64Encoding:
		return api.InvalidParameterValue.Errorf("The attribute %s can only be %s.", encodingAttribute, base64Encoding)
	}
	if m.value, err = base64.StdEncoding.AppendDecode([]byte{}, m.MessageBody); err != nil {
		return api.InvalidMessageContents.Errorf("The message has the attribute %s, but: %v.", encodingAttribute, err)
	}
	return nil
}

// record converts a message that has passed check.
func (m *outgoing) record(c *api.Call, q *api.Queue, id string) api.Outgoing {
	r := api.Outgoing{Value: m.value}
	if m.GroupID != nil {
		r.Key = []byte(*m.GroupID)
	}
	add := func(name string, value []byte) { r.Headers = append(r.Headers, kmsg.Header{Key: name, Value: value}) }
	types := map[string]string{}
	for _, name := range m.MessageAttributes.names() {
		a := m.MessageAttributes[name]
		if add(name, a.value()); a.DataType != "String" {
			types[name] = a.DataType
		}
	}
	add(api.IDHeader, []byte(id))
	if len(types) > 0 {
		encoded, _ := json.Marshal(types) // strings always encode
		add(api.TypesHeader, encoded)
	}
	if c.User.Principal != protocol.Anonymous {
		add(api.SenderHeader, []byte(c.User.Principal.Name))
	}
	if trace, ok := m.MessageSystemAttributes[traceAttribute]; ok {
		add(api.TraceHeader, trace.StringValue)
	} else if c.Trace != "" && len(c.Trace) <= maxTraceBytes {
		add(api.TraceHeader, []byte(c.Trace))
	}
	switch {
	case m.DeduplicationID != nil:
		add(api.DeduplicationHeader, []byte(*m.DeduplicationID))
	case q.FIFO:
		sum := sha256.Sum256(m.MessageBody)
		add(api.DeduplicationHeader, hex.AppendEncode(nil, sum[:]))
	case m.DelaySeconds != nil: // 0 overrides the queue's delay, except in a FIFO queue
		add(queueheader.Delay, strconv.AppendInt(nil, *m.DelaySeconds*1000, 10))
	}
	return r
}
