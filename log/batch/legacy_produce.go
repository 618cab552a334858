package batch

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/protocol"
)

// maxProducedMessages bounds a partition's messages, before and after decompression. The conversion holds them twice.
const maxProducedMessages = 64 << 20

// FromMessages converts what a Produce request before version 3 has for one partition: uncompressed messages of format
// 0 or 1, or one wrapper. The result is one batch with the same codec, which still has to be validated. The producer's
// offsets do not count, and records of format 0 get protocol.NoTimestamp.
//
// Data that does not begin like a message is returned as it is.
//
// Errors: CORRUPT_MESSAGE, INVALID_RECORD, UNSUPPORTED_COMPRESSION_TYPE and MESSAGE_TOO_LARGE.
func FromMessages(data []byte) ([]byte, error) {
	if len(data) <= magicAt || data[magicAt] >= magicV2 {
		return data, nil
	}
	first, rest, err := parseMessage(data)
	if err != nil {
		return nil, err
	}
	compressed := first.attributes.Codec() != None
	if compressed && len(rest) > 0 {
		return nil, protocol.InvalidRecordf("a compressed message must be the only one for its partition")
	}
	if first.attributes.Codec() == Zstd {
		return nil, protocol.InvalidRecordf("messages of format 0 or 1 cannot be compressed with zstd")
	}
	join := func(limit int) ([]byte, error) {
		switch {
		case len(data) > limit:
			return nil, protocol.Errorf(kerr.MessageTooLarge, "messages of format 0 or 1 exceed %d bytes", limit)
		case compressed:
			return joinWrapped(&first, limit)
		}
		return joinMessages(data, &first)
	}
	limit := int(mem.Share(16, maxProducedMessages))
	out, err := join(min(smallWhole, limit))
	if isLarge(err, limit) {
		slowly(turns, func() { out, err = join(limit) })
	}
	return out, err
}

func joinWrapped(wrapper *message, limit int) ([]byte, error) {
	buf := buffers.Get().(*[]byte)
	defer putBuffer(buf)
	inner, err := wrapper.inflate((*buf)[:0], limit)
	if err != nil {
		return nil, err
	}
	*buf = inner
	if len(inner) == 0 {
		return nil, protocol.InvalidRecordf("a compressed message has no messages in it")
	}
	return joinMessages(inner, wrapper)
}

// joinMessages makes one batch of uncompressed messages. outer is their wrapper, or else the first of them.
func joinMessages(messages []byte, outer *message) ([]byte, error) {
	records := sparseBuilder{records: make([]byte, 0, len(messages))}
	for offset := protocol.Offset(0); len(messages) > 0; offset++ {
		m, rest, err := parseMessage(messages)
		if err != nil {
			return nil, err
		}
		if m.magic != outer.magic || m.attributes.Codec() != None {
			return nil, protocol.InvalidRecordf(
				"message %d is compressed, or of another format than the others", offset)
		}
		if err := records.add(offset, m.timestamp, m.key, m.value); err != nil {
			return nil, err
		}
		messages = rest
	}
	return records.build(nil, outer.attributes)
}
