package send

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/relay"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

var errMalformed = protocol.Errorf(kerr.UnknownServerError, "malformed SQS send between brokers")

// encode returns the payload of a call of peer.KeySend.
func (r *request) encode() []byte {
	b := kbin.AppendUuid(make([]byte, 0, sizeOf(r.messages)+64*(1+len(r.messages))), r.to.ID)
	b = kbin.AppendInt32(b, r.to.Partition)
	for _, m := range r.messages {
		b = kbin.AppendNullableBytes(kbin.AppendNullableBytes(b, m.Key), m.Value)
		b = kbin.AppendArrayLen(b, len(m.Headers))
		for _, h := range m.Headers {
			b = kbin.AppendCompactNullableBytes(kbin.AppendCompactBytes(b, []byte(h.Key)), h.Value)
		}
	}
	return b
}

// decodeRequest returns a request whose messages point into b.
func decodeRequest(b []byte) (*request, error) {
	in := &kbin.Reader{Src: b}
	r := &request{to: protocol.TopicIDPartition{ID: in.Uuid(), Partition: in.Int32()}}
	for len(in.Src) > 0 && in.Ok() {
		m := newMessage(api.Outgoing{Key: in.NullableBytes(), Value: in.NullableBytes()})
		for n := in.ArrayLen(); n > 0 && in.Ok(); n-- {
			m.Headers = append(m.Headers, kmsg.Header{Key: in.CompactString(), Value: in.CompactNullableBytes()})
		}
		r.messages = append(r.messages, m)
	}
	if !in.Ok() {
		return nil, errMalformed
	}
	return r, nil
}

func encodeOutcomes(messages []*message) (b []byte) {
	for _, m := range messages {
		b = kbin.AppendCompactString(kbin.AppendInt64(b, int64(m.Offset)), m.OriginalID)
		b = relay.AppendError(b, m.Err)
	}
	return b
}

func decodeOutcomes(b []byte, messages []*message) error {
	in := &kbin.Reader{Src: b}
	for _, m := range messages {
		m.Offset, m.OriginalID, m.Err = protocol.Offset(in.Int64()), in.CompactString(), relay.ReadError(in)
	}
	if !in.Ok() {
		return errMalformed
	}
	return nil
}
