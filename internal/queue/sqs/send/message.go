package send

import (
	"github.com/google/uuid"

	"ottla/internal/queue/sqs/api"
	"ottla/log/batch"
	"ottla/protocol"
)

// request holds the messages of one call that go to one partition, in their order.
type request struct {
	to       protocol.TopicIDPartition
	messages []*message
}

// message is a message with the outcome of its latest attempt.
type message struct {
	api.Outgoing
	api.Sent
}

func newMessage(o api.Outgoing) *message { return &message{o, api.Sent{Offset: protocol.NoOffset}} }

func fail(messages []*message, err error) {
	for _, m := range messages {
		m.Offset, m.OriginalID, m.Err = protocol.NoOffset, "", err
	}
}

func (m *message) header(name string) []byte {
	for _, h := range m.Headers {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}

func sizeOf(messages []*message) (size int) {
	for _, m := range messages {
		size += len(m.Key) + len(m.Value)
		for _, h := range m.Headers {
			size += len(h.Key) + len(h.Value)
		}
	}
	return size
}

// batchOf encodes the messages as one record batch.
func batchOf(messages []*message, timestampMs int64) []byte {
	b, headers := batch.NewBuilder(), make([]batch.RecordHeader, 0, 16)
	for _, m := range messages {
		headers = headers[:0]
		for _, h := range m.Headers {
			headers = append(headers, batch.RecordHeader(h))
		}
		b.Add(timestampMs, m.Key, m.Value, headers...)
	}
	return b.Build(make([]byte, 0, b.Size()))
}

// messageID is the value of api.IDHeader. Zero stands for an id that is no UUID, and prints as "".
type messageID uuid.UUID

func parseMessageID(text []byte) messageID {
	id, err := uuid.ParseBytes(text)
	if err != nil {
		return messageID{}
	}
	return messageID(id)
}

func (id messageID) String() string {
	if id == (messageID{}) {
		return ""
	}
	return uuid.UUID(id).String()
}
